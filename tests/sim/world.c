/* SPDX-License-Identifier: Apache-2.0
 *
 * world: hosts and their lives. It plays process, kernel and disk around the core: what the core
 * asks to be kept is kept before anything is sent, a stopped process finds at its return what the
 * kernel has held for it, a killed one's lines are closed.
 */
#include "sim.h"

#include "core/base/must.h"
#include "core/base/obj.h"

enum { FALL_BACK_MS = 20000 };
#define START_NS INT64_C(1000000000000)

static void on_act(void *arg, const struct swim_actions *actions);

/* A region's edges follow each other. */
static void host_init(struct world *world, size_t i)
{
	struct host *host = &world->hosts[i];
	uint64_t lot = hash_fixed(span_of(&i, sizeof(i)), world->seed);
	uint8_t ip[4] = { 10, (uint8_t)((i + 1) >> 16), (uint8_t)((i + 1) >> 8), (uint8_t)(i + 1) };
	bool has_mates = world->n_regions > 0 && i >= N_GTMS;

	memcpy(host->id.bytes, &lot, MEMBER_ID_BYTES);
	host->id.bytes[MEMBER_ID_BYTES - 2] = (uint8_t)(i >> 8);
	host->id.bytes[MEMBER_ID_BYTES - 1] = (uint8_t)i;
	host->world = world;
	host->region =
		has_mates ? N_GTMS + (i - N_GTMS) * world->n_regions / (world->n_hosts - N_GTMS)
			  : i;
	host->place = (host->region + world->seed) % N_PLACES;
	host->clock_rate = 1;
	host->addr = addr_from_ip(span_of(ip, 4), 7946);
	host->troubled_at = world->now;
	host->conf = (struct groups_conf){ .act = on_act,
					   .arg = host,
					   .role = world->n_regions > 0 && !has_mates ? ROLE_GTM
										      : ROLE_EDGE };
	host->seen = calloc(world->n_hosts, sizeof(struct seen));
	host->pairs = calloc(world->n_hosts, sizeof(struct pair));
	host->held = calloc(MAX_HELD, sizeof(struct held));
	MUST(host->seen && host->pairs && host->held);
	forge_identity(host);
}

void world_init(struct world *world, uint64_t seed, size_t n_hosts, size_t n_regions,
		enum breakage breakage)
{
	*world = (struct world){
		.seed = seed,
		.conf = swim_conf_lan,
		.breakage = breakage,
		.n_hosts = n_hosts,
		.n_regions = n_regions,
		.n_seeds = MIN(n_hosts, (size_t)2),
		.lossless = true,
		.now = { START_NS },
	};
	MUST(n_hosts >= 2 && n_hosts <= MAX_HOSTS);
	rng_seed(&world->rng, seed);
	pb_decoder_init(&world->door, SWIM_MAX_STREAM_BYTES);
	world->hosts = calloc(n_hosts, sizeof(struct host));
	MUST(world->hosts);
	for (size_t i = 0; i < n_hosts; i++)
		host_init(world, i);
}

static void end_life(struct world *world, size_t i)
{
	struct host *host = &world->hosts[i];

	groups_free(TAKE(host->groups));
	view_unref(TAKE(host->view));
	for (size_t h = 0; h < host->n_held; h++)
		free(host->held[h].message);
	host->n_held = 0;
	host->n_kept = 0;
	host->running = host->stopped = false;
}

void world_fini(struct world *world)
{
	for (size_t i = 0; i < world->n_hosts; i++) {
		end_life(world, i);
		free(world->hosts[i].seen);
		free(world->hosts[i].pairs);
		free(world->hosts[i].held);
	}
	for (size_t i = 0; i < world->n_heap; i++)
		free(world->heap[i].message);
	free(world->heap);
	for (size_t i = 0; i < N_RECORDED; i++)
		free(world->recorded[i].message);
	free(world->hosts);
	pb_decoder_fini(&world->door);
}

/* An id ends with its host's number. */
size_t world_host_of(const struct world *world, const struct member_id *id)
{
	size_t i = (size_t)id->bytes[MEMBER_ID_BYTES - 2] << 8 | id->bytes[MEMBER_ID_BYTES - 1];

	MUST(i < world->n_hosts);
	return i;
}

void world_count_anew(struct world *world)
{
	world->n_datagrams = world->n_streams = world->n_bytes = world->n_false_deaths = 0;
	world->n_refutations = 0;
	world->counted_from = world->now;
	for (size_t i = 0; i < world->n_hosts; i++)
		world->hosts[i].n_bytes = 0;
}

static void keep_lines(struct world *world, size_t i, const struct swim_actions *actions)
{
	struct host *host = &world->hosts[i];
	size_t n_old = host->n_kept;
	struct swim_watched old[GROUPS_MAX_WATCHED];

	memcpy(old, host->kept, sizeof(old));
	memcpy(host->kept, actions->watched, actions->n_watched * sizeof(old[0]));
	host->n_kept = actions->n_watched;
	for (size_t k = 0; k < host->n_kept; k++) {
		bool had = false;

		for (size_t o = 0; o < n_old; o++)
			had |= memcmp(old[o].id.bytes, host->kept[k].id.bytes, MEMBER_ID_BYTES) ==
			       0;
		if (!had)
			net_dial(world, i, &host->kept[k]);
	}
}

/* What its clock says, and when it will say something. */
static mono_t clock_of(const struct world *world, const struct host *host)
{
	return (mono_t){ (int64_t)((double)(world->now.ns - START_NS) * host->clock_rate) +
			 START_NS + host->clock_ns };
}

static mono_t when_it_says(const struct world *world, const struct host *host, mono_t at)
{
	double away_ns = (double)(at.ns - clock_of(world, host).ns) / host->clock_rate;

	if (away_ns > 1e17)
		return MONO_NEVER;
	return (mono_t){ world->now.ns + (int64_t)MAX(away_ns, 0.0) + 1 };
}

static void set_timer(struct world *world, size_t i)
{
	struct host *host = &world->hosts[i];
	struct coming timer = { .at = when_it_says(world, host, host->due_at),
				.kind = COMING_TIMER,
				.host = i,
				.life = host->life };

	host->timer_at = timer.at;
	net_push(world, &timer);
}

static void on_act(void *arg, const struct swim_actions *actions)
{
	struct host *host = arg;
	struct world *world = host->world;
	size_t i = (size_t)(host - world->hosts);

	world->n_refutations += actions->incarnation_raised;
	if (actions->incarnation_raised)
		host->top_incarnation = MAX(host->top_incarnation, actions->incarnation);
	if (actions->view_changed)
		view_unref(TAKE(host->view));
	if (actions->view_changed && world->view_changed)
		world->view_changed(world, i);
	check_step(world, i, actions);
	for (size_t s = 0; s < actions->n_sends; s++)
		net_send(world, i, &actions->sends[s]);
	if (actions->watched_changed)
		keep_lines(world, i, actions);
}

void world_step(struct world *world, size_t i, const struct swim_event *event)
{
	struct host *host = &world->hosts[i];
	mono_t next_at = groups_step(host->groups, clock_of(world, host), event);

	world->n_steps++;
	if (host->due_at.ns != next_at.ns) {
		host->due_at = next_at;
		set_timer(world, i);
	}
}

static void begin_life(struct world *world, size_t i, uint64_t incarnation)
{
	struct host *host = &world->hosts[i];
	struct swim_self self = {
		.id = host->id,
		.addr = host->addr,
		.certificate = span_of(host->certificate, sizeof(host->certificate)),
		.incarnation = incarnation,
	};

	host->conf.timing[LEVEL_WAN] = world->conf;
	host->conf.timing[LEVEL_REGION] = swim_conf_lan;
	int r = groups_new(&host->conf, &self, rng_u64(&world->rng), &host->groups);
	MUST(r == 0);
	host->running = true;
	host->life++;
	host->timer_at = host->due_at = MONO_ZERO;
}

static void look_for_seeds(struct world *world, size_t i)
{
	struct addr seeds[2];
	struct swim_event event = { .kind = SWIM_SEEDS, .seeds = seeds, .n_seeds = world->n_seeds };

	for (size_t s = 0; s < world->n_seeds; s++)
		seeds[s] = world->hosts[s].addr;
	world_step(world, i, &event);
}

static void publish(struct world *world, size_t i, uint32_t key, struct span bytes)
{
	world_step(world, i,
		   &(struct swim_event){ .kind = SWIM_PUBLISH, .key = key, .bytes = bytes });
}

/* So that rosters and loads have their weight. */
static const char *const service_names[] = { "account",  "admin",  "api",    "assets", "auth",
					     "billing",  "blog",   "cart",   "chat",   "docs",
					     "download", "images", "mail",   "maps",   "search",
					     "shop",     "status", "upload", "video",  "web" };

static void report_services(struct world *world, size_t i)
{
	struct view_service services[ARRAY_LEN(service_names)];
	uint8_t bytes[FACT_MAX_BYTES];

	for (size_t k = 0; k < ARRAY_LEN(services); k++)
		services[k] =
			(struct view_service){ .name = service_names[k], .health = HEALTH_UP };
	publish(world, i, FACT_DRAIN, span_of(bytes, fact_pack_drain(false, REPORT_FRESH, bytes)));
	publish(world, i, FACT_SERVICES,
		span_of(bytes, fact_pack_services(services, ARRAY_LEN(services), bytes)));
}

void world_report_load(struct world *world, size_t i)
{
	uint32_t rps = 200 + (uint32_t)rng_below(&world->rng, 200);
	struct load_fact load = { .open_connections = 5000 };
	uint8_t bytes[FACT_MAX_BYTES];

	for (size_t k = 0; k < ARRAY_LEN(service_names); k++) {
		load_fact_add_service(&load, service_names[k], rps);
		load.requests_per_second += rps;
	}
	publish(world, i, FACT_LOAD, span_of(bytes, fact_pack_load(&load, bytes)));
}

void world_start(struct world *world, size_t i, uint64_t incarnation)
{
	struct host *host = &world->hosts[i];

	MUST(!host->running);
	begin_life(world, i, incarnation);
	host->lost_disk |= incarnation <= host->top_incarnation;
	host->disk_incarnation = incarnation;
	host->top_incarnation = MAX(host->top_incarnation, incarnation);
	host->troubled_at = host->began_at = world->now;
	if (host->life > 1)
		memset(host->seen, 0, world->n_hosts * sizeof(struct seen));
	look_for_seeds(world, i);
	for (uint32_t key = 0; key < N_KEYS; key++)
		world_publish(world, i, key);
	if (world->n_regions > 0 && !is_gtm(host))
		report_services(world, i);
}

void world_kill(struct world *world, size_t i)
{
	struct host *host = &world->hosts[i];

	end_life(world, i);
	host->troubled_at = world->now;
	for (size_t o = 0; o < world->n_hosts; o++)
		net_line_lost(world, o, i);
}

void world_unplug(struct world *world, size_t i)
{
	world->hosts[i].unplugged = true;
	world->hosts[i].troubled_at = world->now;
}

void world_replug(struct world *world, size_t i)
{
	world->hosts[i].unplugged = false;
	world->hosts[i].troubled_at = world->now;
}

void world_stop(struct world *world, size_t i)
{
	world->hosts[i].stopped = true;
	world->hosts[i].troubled_at = world->now;
}

static void take_event(struct world *world, size_t i, const struct swim_event *event,
		       struct swim_message *message)
{
	struct swim_event step = *event;
	struct swim_piece_cursor rest = { 0 };
	struct swim_message piece;

	step.message = message;
	if (message && message->kind == SWIM_SYNC_DATA) { /* as cluster/agent/agent.c does it */
		step.message = &piece;
		do {
			step.more = swim_message_piece(message, &rest, &piece);
			world_step(world, i, &step);
		} while (step.more);
	} else {
		world_step(world, i, &step);
	}
	free(message);
}

void world_continue(struct world *world, size_t i)
{
	struct host *host = &world->hosts[i];
	struct swim_event tick = { .kind = SWIM_TICK };

	host->stopped = false;
	host->troubled_at = world->now;
	world_step(world, i, &tick);
	for (size_t h = 0; h < host->n_held; h++)
		take_event(world, i, &host->held[h].event, host->held[h].message);
	host->n_held = 0;
}

void world_jump(struct world *world, size_t i, int64_t ms)
{
	struct host *host = &world->hosts[i];

	host->clock_ns += ms * NS_PER_MS;
	host->troubled_at = world->now;
	if (host->running)
		set_timer(world, i);
}

void world_split(struct world *world)
{
	world->cut = true;
	for (size_t i = 0; i < world->n_hosts; i++) {
		world->hosts[i].side = (int)rng_below(&world->rng, 2);
		world->hosts[i].troubled_at = world->now;
	}
	world->hosts[0].side = 0;
	world->hosts[1].side = 1;
}

void world_move(struct world *world, size_t i, int side)
{
	world->cut = true;
	world->hosts[i].side = side;
	world->hosts[i].troubled_at = world->now;
}

void world_heal(struct world *world)
{
	world->cut = false;
	for (size_t i = 0; i < world->n_hosts; i++)
		world->hosts[i].troubled_at = world->now;
}

void world_publish(struct world *world, size_t i, uint32_t key)
{
	struct host *host = &world->hosts[i];
	uint8_t content[64];

	host->sequence[key]++;
	publish(world, i, key,
		span_of(content, fact_content(i, key, host->sequence[key], content)));
}

void world_leave(struct world *world, size_t i)
{
	struct swim_event event = { .kind = SWIM_LEAVE };

	world->hosts[i].troubled_at = world->now;
	world_step(world, i, &event);
}

/* BREAK_STORE: the process runs on with the memory that it had at its start; check.c is not told.
 */
static void fall_back(struct world *world, size_t i)
{
	struct host *host = &world->hosts[i];

	end_life(world, i);
	host->troubled_at = world->now;
	begin_life(world, i, host->disk_incarnation);
	look_for_seeds(world, i);
	for (uint32_t key = 0; key < N_KEYS; key++) {
		uint64_t sequence = host->sequence[key];

		host->sequence[key] = 0;
		world_publish(world, i, key);
		host->sequence[key] = MAX(sequence, host->sequence[key]);
	}
}

static void arrive(struct world *world, struct coming *coming)
{
	struct host *host = &world->hosts[coming->host];
	bool ended = coming->life && coming->life != host->life;

	if (!host->running || ended) {
		free(coming->message);
		return;
	}
	if (coming->kind == COMING_SCRIPT) {
		if (host_up(host))
			coming->script.fn(world, coming->host, &coming->script);
		return;
	}
	if (coming->kind == COMING_TIMER) {
		struct swim_event tick = { .kind = SWIM_TICK };

		if (!host->stopped && host->timer_at.ns == coming->at.ns)
			world_step(world, coming->host, &tick);
		return;
	}
	if (!host->stopped) {
		take_event(world, coming->host, &coming->event, coming->message);
	} else if (host->n_held < MAX_HELD) {
		host->held[host->n_held++] = (struct held){ coming->event, coming->message };
	} else {
		free(coming->message); /* the kernel's buffer is full */
	}
}

void world_run(struct world *world, int64_t ms)
{
	mono_t until = mono_add_ms(world->now, ms);
	struct coming coming;

	while (world->violated == KEPT && net_pop(world, until, &coming)) {
		world->now = coming.at;
		arrive(world, &coming);
	}
	world->now = until;
	if (world->breakage == BREAK_STORE && world->violated == KEPT &&
	    mono_diff_ms(world->now, world->hosts[0].troubled_at) > FALL_BACK_MS)
		fall_back(world, 0);
}
