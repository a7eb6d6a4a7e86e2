/* SPDX-License-Identifier: Apache-2.0
 *
 * traffic: one step of time. Requests are rates, not events; questions and samples are single ones.
 */
#include "traffic.h"

#include <math.h>

#include "edge/log/request_rate.h"

enum {
	REQUESTS_A_CONNECTION = 10,
	KEEN_S = 120,     /* after a change its connections are sampled; then, to save our time, */
	SELDOM_S = 600,   /* one in so long */
	WARM_STEP_S = 10, /* in the first hour */
	BEGINS_S = 18 * HOUR_S, /* UTC: an hour before Europe's evening peak */
	PEAK_HOUR = 20,
};
#define MOST_SAMPLES_PER_S 0.5

double region_capacity_rps(const struct region *region)
{
	return region->is_dark ? 0 : region->capacity_rps * fmin(1, region->works_pct / 72.0);
}

void region_forget(struct world_traffic *traffic, struct region *region)
{
	rtt_table_free(region->rtts);
	MUST(rtt_table_new(RTT_TABLE_MIN_BYTES + traffic->n_providers * 1024, 1, &region->rtts) ==
	     0);
}

/* The answer holds for all of the provider's clients that its scope covers. */
static void resolve(struct world_traffic *traffic, struct provider *provider,
		    const struct client *asker)
{
	uint32_t ip = provider->resolver_ip ? provider->resolver_ip : client_ip(provider, asker);
	uint64_t lot = rng_u64(&traffic->rng);
	/* Round robin is equal weights, and another lot for each question. */
	const struct steer_answer answer =
		gtms_ask(traffic->gtms[lot % N_GTMS].table,
			 traffic->method == METHOD_ROUND_ROBIN ? (uint32_t)(lot >> 32) : ip,
			 !provider->resolver_ip);
	size_t n = provider->resolver_ip || answer.scope_bits <= 20
			   ? 16
			   : 1u << (24 - MIN(answer.scope_bits, 24));
	size_t first = (size_t)(asker - provider->clients) / n * n;
	int keeps_s = MAX((int)rrset_ttl_s(answer.records[0]), provider->keeps_s);

	if (asker->answer < 0) /* it has asked at some time before we began */
		keeps_s = 1 + (int)rng_below(&traffic->rng, (uint64_t)keeps_s);
	int expires_s = (asker->answer < 0 ? traffic->now_s : asker->expires_s) + keeps_s;
	for (size_t i = first; i < MIN(first + n, PROVIDER_NETS); i++) {
		struct client *client = &provider->clients[i];

		client->answer = answer.region;
		client->expires_s = expires_s;
	}
}

static void follow_answer(struct world_traffic *traffic, struct client *client)
{
	if (client->region != client->answer) {
		client->moved_s = traffic->now_s;
		traffic->score.changes += traffic->now_s >= HOUR_S;
	}
	client->region = client->answer;
}

static void sample(struct world_traffic *traffic, const struct provider *provider,
		   struct client *client, double rps)
{
	bool is_keen = traffic->now_s < client->moved_s + KEEN_S || traffic->scenario->has_jams;
	uint32_t ip = htonl(client_ip(provider, client));

	if (!is_keen && traffic->now_s < client->sampled_s + SELDOM_S)
		return;
	double n = fmin(rps / REQUESTS_A_CONNECTION, MOST_SAMPLES_PER_S) * traffic->step_s;
	for (int left = MIN((int)(n + rng_unit(&traffic->rng)), is_keen ? INT_MAX : 1); left > 0;
	     left--) {
		/* Households differ by a few ms, and one in twenty is on a bad radio. */
		double more_ms = -2 * log(1 - rng_unit(&traffic->rng));
		more_ms += rng_below(&traffic->rng, 20) ? 0 : 100;

		rtt_table_add(traffic->regions[client->region].rtts, net_of_ip(span_of(&ip, 4)),
			      (uint32_t)(1000 *
					 (people_rtt_ms(traffic, provider, client, client->region) +
					  more_ms)),
			      traffic_now(traffic));
		client->sampled_s = traffic->now_s;
	}
}

static void send_requests(struct world_traffic *traffic, const struct provider *provider,
			  struct client *client)
{
	double rps = client->weight * traffic->regions[provider->hub].demand;
	struct region *region = &traffic->regions[client->region];
	struct score *score = &traffic->score;

	region->load_rps += rps;
	region->honest_rps += provider->keeps_s ? 0 : rps;
	if (region->is_dark)
		return;
	if (traffic->method == METHOD_MERIDIAN)
		sample(traffic, provider, client, rps);
	if (traffic->now_s < HOUR_S)
		return;
	double rtt_ms = people_rtt_ms(traffic, provider, client, client->region);
	score->served += rps;
	score->rtt_sum_ms += rps * rtt_ms;
	score->by_rtt_ms[MIN((int)rtt_ms, MAX_RTT_MS - 1)] += rps;
}

/* As an edge does. One that is dark says nothing more. */
static void report_load(const struct world_traffic *traffic, struct region *region)
{
	size_t n = ARRAY_LEN(region->told_rps);

	for (size_t at = (size_t)traffic->now_s;
	     at < (size_t)traffic->now_s + (size_t)traffic->step_s; at++)
		region->told_rps[(at + 1) % n] =
			region->is_dark
				? region->told_rps[at % n]
				: request_rate_smooth(region->told_rps[at % n], region->load_rps);
}

static void step(struct world_traffic *traffic)
{
	if (traffic->now_s >= HOUR_S && traffic->scenario->befall)
		traffic->scenario->befall(traffic, traffic->now_s - HOUR_S);
	gtms_step(traffic);
	connections_ask_gtms(traffic);
	for (size_t i = 0; i < N_PLACES; i++) {
		struct region *region = &traffic->regions[i];
		double hour = (double)(BEGINS_S + traffic->now_s) / HOUR_S +
			      places[i].where.longitude / 15;

		region->demand =
			region->surge * (1 + DAILY_SWING * cos(2 * M_PI * (hour - PEAK_HOUR) / 24));
		region->load_rps = region->honest_rps = 0;
	}
	for (struct provider *provider = traffic->providers;
	     provider < traffic->providers + traffic->n_providers; provider++) {
		for (struct client *client = provider->clients;
		     client < provider->clients + PROVIDER_NETS; client++) {
			if (client->expires_s <= traffic->now_s)
				resolve(traffic, provider, client);
			MUST(client->answer >= 0); /* there is never an empty answer */
			if (!connection_is_kept(traffic, provider, client))
				follow_answer(traffic, client);
			send_requests(traffic, provider, client);
		}
	}
	for (size_t i = 0; i < N_PLACES; i++)
		report_load(traffic, &traffic->regions[i]);
	if (traffic->method == METHOD_MERIDIAN)
		errors_step(traffic);
	score_step(traffic);
}

void traffic_run(struct world_traffic *traffic)
{
	for (; traffic->now_s < HOUR_S + traffic->scenario->lasts_s;
	     traffic->now_s += traffic->step_s) {
		traffic->step_s = traffic->now_s < HOUR_S ? WARM_STEP_S : traffic->scenario->step_s;
		step(traffic);
	}
	errors_stop(traffic);
}
