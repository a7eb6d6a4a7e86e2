/* SPDX-License-Identifier: Apache-2.0
 *
 * people: providers lie around the regions. Their packets enter the backbone at one of the regions
 * near them, by a detour of their own; one in seven has a bad way to the nearest. So geography is
 * right about the place, and yet not always about the time.
 */
#include "traffic.h"

#include <math.h>

/* clang-format off */
const struct place places[N_PLACES] = {
	{ "us-west",      {  47.23, -119.85, true }, AMERICA, 6 },
	{ "us-central",   {  41.59,  -93.62, true }, AMERICA, 5 },
	{ "us-east",      {  37.37,  -79.82, true }, AMERICA, 9 },
	{ "canada",       {  43.65,  -79.38, true }, AMERICA, 4 },
	{ "mexico",       {  20.59, -100.39, true }, AMERICA, 4 },
	{ "brazil",       { -23.55,  -46.63, true }, SOUTH_AMERICA, 5 },
	{ "uk",           {  51.51,   -0.13, true }, EUROPE, 6 },
	{ "france",       {  48.86,    2.35, true }, EUROPE, 6 },
	{ "germany",      {  50.11,    8.68, true }, EUROPE, 9 },
	{ "sweden",       {  60.67,   17.14, true }, EUROPE, 4 },
	{ "israel",       {  32.08,   34.78, true }, ASIA, 3 },
	{ "emirates",     {  25.27,   55.30, true }, ASIA, 3 },
	{ "south-africa", { -26.20,   28.05, true }, AFRICA, 3 },
	{ "india",        {  18.52,   73.86, true }, ASIA, 8 },
	{ "singapore",    {   1.35,  103.82, true }, ASIA, 6 },
	{ "hong-kong",    {  22.32,  114.17, true }, ASIA, 5 },
	{ "japan",        {  35.68,  139.69, true }, ASIA, 5 },
	{ "korea",        {  37.57,  126.98, true }, ASIA, 4 },
	{ "australia",    { -33.87,  151.21, true }, OCEANIA, 3 },
	{ "new-zealand",  { -36.85,  174.76, true }, OCEANIA, 2 },
};
/* clang-format on */

/* Each has a /20 from 16.0.0.0 on: first the public resolvers at the regions, then providers. */
enum { FIRST_IP = 16 << 24, BLOCK_BITS = 12, ON_RAMP_KM = 2500, JAM_MS = 40 };
#define PEAK_FULL    0.70 /* of a region's capacity, by the clients that are nearest to it */
#define GOSSIP_ERROR 0.10

static uint32_t block_ip(size_t number)
{
	return FIRST_IP + ((uint32_t)number << BLOCK_BITS);
}

static double between(struct rng *rng, double least, double most)
{
	return least + (most - least) * rng_unit(rng);
}

static double log_normal(struct rng *rng, double sigma)
{
	double radius = sqrt(-2 * log(1 - rng_unit(rng)));

	return exp(sigma * radius * cos(2 * M_PI * rng_unit(rng)));
}

static size_t draw_hub(struct rng *rng)
{
	double left_pct = between(rng, 0, 100);
	size_t hub = 0;

	while (hub + 1 < N_PLACES && left_pct >= places[hub].people_pct)
		left_pct -= places[hub++].people_pct;
	return hub;
}

static struct geo_place around(struct rng *rng, size_t hub)
{
	struct geo_place place = places[hub].where;

	place.latitude += between(rng, -5, 5);
	place.longitude = remainder(place.longitude + between(rng, -8, 8), 360);
	return place;
}

/* Returns the nearest. */
static size_t lay_paths(struct rng *rng, struct provider *provider, struct geo_place place)
{
	double bad_way_ms = rng_below(rng, 7) == 0 ? between(rng, 10, 40) : 0;
	size_t best = 0;

	for (size_t to = 0; to < N_PLACES; to++)
		provider->rtt_ms[to] = MAX_RTT_MS;
	for (size_t by = 0; by < N_PLACES; by++) {
		double km = place_distance_km(place, places[by].where);
		double ramp_ms =
			km / 100 * between(rng, 1.2, 2.2) + (by == provider->hub ? bad_way_ms : 0);

		for (size_t to = 0; km < ON_RAMP_KM && to < N_PLACES; to++)
			provider->rtt_ms[to] =
				fminf(provider->rtt_ms[to],
				      (float)(ramp_ms + (double)rtt_us(by, to) / 1000));
	}
	for (size_t to = 0; to < N_PLACES; to++)
		best = provider->rtt_ms[to] < provider->rtt_ms[best] ? to : best;
	return best;
}

static void choose_resolver(struct rng *rng, struct provider *provider)
{
	uint64_t kind = rng_below(rng, 100), habit = rng_below(rng, 100);

	if (kind < 45)
		provider->resolver_ip = provider->ip + (1 << BLOCK_BITS) - 256;
	else if (kind < 50)
		provider->resolver_ip = block_ip(provider->hub);
	provider->keeps_s = habit == 0 ? HOUR_S : habit < 6 ? 300 : 0;
}

static void make_provider(struct world_traffic *traffic, struct provider *provider)
{
	struct rng *rng = &traffic->weather;
	double size = log_normal(rng, 0.4);

	provider->hub = draw_hub(rng);
	provider->said = around(rng, provider->hub);
	struct region *nearest = &traffic->regions[lay_paths(rng, provider, provider->said)];
	if (rng_unit(rng) < traffic->scenario->misplaced) {
		size_t other = provider->hub;
		while (places[other].continent == places[provider->hub].continent)
			other = draw_hub(rng);
		provider->said = around(rng, other);
	}
	choose_resolver(rng, provider);
	for (struct client *client = provider->clients; client < provider->clients + PROVIDER_NETS;
	     client++) {
		client->weight = 5 * size * log_normal(rng, 0.8);
		client->access_ms = (float)between(rng, 2, 20);
		client->answer = client->region = -1;
		client->keeps_alive = rng_below(&traffic->pacing, 100) < traffic->keep_alive_pct;
		nearest->capacity_rps += client->weight * (1 + DAILY_SWING) / PEAK_FULL;
	}
}

/* Gossip does not take the same paths as clients, so its RTTs are only similar. */
static void lay_gossip_paths(struct world_traffic *traffic)
{
	struct rng rng = traffic->rng;

	for (size_t from = 0; from < N_PLACES; from++) {
		for (size_t to = 0; to < from; to++)
			traffic->regions[from].gossip_rtt_ms[to] =
				traffic->regions[to].gossip_rtt_ms[from] =
					(uint16_t)((double)rtt_us(from, to) / 1000 *
						   between(&rng, 1 - GOSSIP_ERROR,
							   1 + GOSSIP_ERROR));
	}
}

void people_make(struct world_traffic *traffic, size_t n_nets)
{
	traffic->n_providers = n_nets / PROVIDER_NETS;
	traffic->providers = calloc(traffic->n_providers, sizeof(struct provider));
	MUST(traffic->providers);
	lay_gossip_paths(traffic);
	for (size_t i = 0; i < traffic->n_providers; i++) {
		traffic->providers[i].ip = block_ip(N_PLACES + i);
		make_provider(traffic, &traffic->providers[i]);
	}
	for (struct region *region = traffic->regions; region < traffic->regions + N_PLACES;
	     region++) {
		region->said_rps = region->capacity_rps =
			ceil(fmax(region->capacity_rps, 0.3 * (double)n_nets));
		region->surge = 1;
		region->works_pct = 100;
		region_forget(traffic, region);
	}
}

double people_rtt_ms(const struct world_traffic *traffic, const struct provider *provider,
		     const struct client *client, int region)
{
	bool is_jammed = traffic->now_s < provider->jam_ends_s && region == provider->jam_region;

	return (double)(provider->rtt_ms[region] + client->access_ms) + (is_jammed ? JAM_MS : 0);
}

/* ---- the database (maxmind.github.io/MaxMind-DB) --------------------------------------------- */

enum {
	TEXT = 0x40,
	DOUBLE = 0x68,
	UINT16 = 0xa2,
	UINT32 = 0xc4,
	MAP = 0xe0,
	RECORD_BYTES = 48,
	GAP = 16
};

static void put_number(FILE *to, uint64_t number, int n_bytes)
{
	while (n_bytes-- > 0)
		fputc((int)(number >> 8 * n_bytes & 0xff), to);
}

/* A key, and a value whose type has its length. */
static void put_pair(FILE *to, const char *key, int type, uint64_t value)
{
	fprintf(to, "%c%s%c", TEXT + (int)strlen(key), key, type);
	put_number(to, value, type >= MAP ? 0 : type & 0x1f);
}

static void put_place(FILE *to, struct geo_place place)
{
	uint64_t bits[2];

	memcpy(bits, (double[]){ place.latitude, place.longitude }, sizeof(bits));
	fputc(MAP + 1, to);
	put_pair(to, "location", MAP + 2, 0);
	put_pair(to, "latitude", DOUBLE, bits[0]);
	put_pair(to, "longitude", DOUBLE, bits[1]);
}

static void put_metadata(FILE *to, size_t n_nodes)
{
	enum { UINT64 = 2, ARRAY = 4 }; /* behind their length */

	fprintf(to, "\xab\xcd\xefMaxMind.com%c", MAP + 9);
	put_pair(to, "node_count", UINT32, n_nodes);
	put_pair(to, "record_size", UINT16, 32);
	put_pair(to, "ip_version", UINT16, 4);
	put_pair(to, "binary_format_major_version", UINT16, 2);
	put_pair(to, "binary_format_minor_version", UINT16, 0);
	put_pair(to, "database_type", TEXT + 1, 'x');
	put_pair(to, "description", MAP, 0);
	put_pair(to, "languages", 0, 0);
	fputc(ARRAY, to);
	put_pair(to, "build_epoch", 1, UINT64);
	fputc(1, to);
}

/* A line of nodes to 16.0.0.0/4, and below it a whole tree, numbered as a heap is. */
void people_write_places(const struct world_traffic *traffic, FILE *to)
{
	enum {
		N_LINE = 4,
		N_BLOCKS = 1 << (32 - N_LINE - BLOCK_BITS),
		N_NODES = N_LINE + N_BLOCKS - 1
	};
	size_t n_used = N_PLACES + traffic->n_providers;

	MUST(n_used <= N_BLOCKS);
	for (unsigned i = 0; i < 2 * N_LINE; i++)
		put_number(to, (FIRST_IP >> (31 - i / 2) & 1) == i % 2 ? i / 2 + 1 : N_NODES, 4);
	for (size_t child = 2; child < N_BLOCKS; child++)
		put_number(to, N_LINE + child - 1, 4);
	for (size_t block = 0; block < N_BLOCKS; block++)
		put_number(to, N_NODES + (block < n_used ? GAP + block * RECORD_BYTES : 0), 4);
	for (size_t i = 0; i < GAP; i++)
		fputc(0, to);
	for (size_t i = 0; i < n_used; i++)
		put_place(to,
			  i < N_PLACES ? places[i].where : traffic->providers[i - N_PLACES].said);
	put_metadata(to, N_NODES);
}
