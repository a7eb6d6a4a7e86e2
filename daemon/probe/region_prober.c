/* SPDX-License-Identifier: Apache-2.0
 *
 * region_prober: keeps a monitor for each service and region assigned to this member.
 *
 * A healthy monitor probes only the address that answered last. After a failure it probes all, and
 * only that can publish a failure: one edge is not the region. Probes start on schedule even while
 * earlier ones are pending, so silence is detected after one timeout instead of three. At the
 * connection limit, monitors wait in a queue.
 */
#include "daemon/probe/region_prober.h"

#include "cluster/records/probe_result.h"
#include "core/base/error.h"
#include "core/base/hash_table.h"
#include "core/base/rng.h"
#include "core/log/log.h"
#include "core/metrics/metrics.h"
#include "daemon/probe/address_prober.h"
#include "daemon/probe/http_probe.h"
#include "daemon/probe/vantage_points.h"

#define PROBER_KIND OBJ_KIND('p', 'r', 'b', 'r')
#define WATCH_KIND  OBJ_KIND('p', 'w', 't', 'c')

enum {
	MAX_WATCHES = 1024,
	MAX_LOOKS_PER_S = 50, /* a handshake takes milliseconds, and the thread has other work */
	ASKS_BYTES = 16 * 1024 * 1024,
	STALE_LOOKS = 3, /* a result expires after this many probes fail to refresh it */
	GATHER_MS = 50,  /* results that change together are published together */
	RETRY_MS = 10000,
};

enum {
	METRIC_LOOKS,
	METRIC_FAILED,
	METRIC_BLIND,
	METRIC_DELAYED,
	METRIC_TARGETS,
	METRIC_FAILING,
	N_METRICS
};
/* clang-format off */
static const struct metric_def metric_defs[N_METRICS] = {
	[METRIC_LOOKS]   = { "meridian_probe_looks_total",         METRIC_COUNTER, "Counts the probes (looks) that this member sent to a service in another region." },
	[METRIC_FAILED]  = { "meridian_probe_looks_failed_total",  METRIC_COUNTER, "Counts probes (looks) of a service in another region that failed." },
	[METRIC_BLIND]   = { "meridian_probe_looks_blind_total",   METRIC_COUNTER, "Counts probes (looks) that were inconclusive because of a problem on this host. They do not count against the probed region." },
	[METRIC_DELAYED] = { "meridian_probe_looks_delayed_total", METRIC_COUNTER, "Counts probes (looks) that started late because too many were in flight." },
	[METRIC_TARGETS] = { "meridian_probe_targets",             METRIC_GAUGE,   "Reports the number of service and region pairs that this member probes as a vantage point." },
	[METRIC_FAILING] = { "meridian_probe_targets_failing",     METRIC_GAUGE,   "Reports the number of service and region pairs that have failed three consecutive probes from this member." },
};
/* clang-format on */

struct flight {
	struct watch *watch;
	struct look *look; /* NULL: the slot is free */
	mono_t began_at;
	size_t n_addresses;
	bool asks_all;
};

struct watch {
	uint32_t kind;
	UT_hash_handle hh;
	uint64_t key;
	struct prober *prober;
	const struct ask *ask; /* in the prober's arena, like `target` */
	const struct ask_target *target;
	struct loop_timer due, stale;
	TAILQ_ENTRY(watch) link;
	bool waits;
	struct flight flights[SIGHT_MOST_FAILED];
	size_t n_flights;
	struct look_result last; /* zeroed: none yet */
	uint32_t n_failed;       /* consecutive */
	bool has_sight;
	uint32_t n_failed_said;
};

struct prober {
	uint32_t kind;
	struct loop *loop;
	prober_fn fn;
	void *arg;
	struct fetcher *fetcher;
	struct address_prober *addresses;
	struct metric_block *metrics;
	struct rng rng;
	uint64_t stamp; /* of the inputs that selected the monitors */
	struct arena asks;
	struct watch *watches;
	TAILQ_HEAD(, watch) waiting;
	size_t n_connections;
	struct loop_timer say;
};

static int64_t interval_ms(const struct watch *watch)
{
	return MAX(watch->ask->interval_ms,
		   TABLE_COUNT(watch->prober->watches) * MS_PER_S / MAX_LOOKS_PER_S);
}

static void say_within(struct prober *prober, int64_t ms)
{
	loop_timer_set(&prober->say,
		       mono_min(prober->say.at, mono_add_ms(loop_now(prober->loop), ms)));
}

/* Drops results that exceed the record's size, so that the others do not go stale. */
static int pack(const struct sight *sights, size_t n, struct buf *note)
{
	size_t n_said = n;
	int r;

	while ((r = sights_pack(sights, n_said, note)) == -EMSGSIZE)
		n_said -= 1 + n_said / 8;
	if (n_said < n)
		LOG_WARN("probe.too_many", kv_uint("left_out", n - n_said));
	return err_pass(r);
}

static void on_say(void *arg)
{
	struct prober *prober = OBJ_CAST(struct prober, arg, PROBER_KIND);
	struct sight sights[MAX_WATCHES];
	CLEANUP(buf_fini) struct buf note;
	struct watch *watch, *next;
	int64_t n_failing = 0;
	size_t n = 0;

	buf_init(&note, NOTE_MAX_BYTES);
	TABLE_FOREACH (prober->watches, watch, next) {
		if (!watch->has_sight)
			continue;
		sights[n++] = (struct sight){ watch->ask->service, watch->target->region,
					      watch->n_failed_said };
		n_failing += watch->n_failed_said == SIGHT_MOST_FAILED;
	}
	metric_set(prober->metrics, METRIC_FAILING, n_failing);
	int r = pack(sights, n, &note);
	if (r == 0)
		r = prober->fn(NOTE_SIGHTS, buf_span(&note), prober->arg);
	if (r < 0) {
		LOG_WARN("probe.report", kv_err(r));
		say_within(prober, RETRY_MS);
	}
}

#define KV_WATCH(watch)                                                                            \
	kv_str("service", (watch)->ask->service), kv_str("region", (watch)->target->region),       \
		kv_addr("address", &(watch)->last.addr)

static void renew_sight(struct watch *watch)
{
	int64_t life_ms = STALE_LOOKS * (interval_ms(watch) + watch->ask->timeout_ms);

	loop_timer_set(&watch->stale, mono_add_ms(loop_now(watch->prober->loop), life_ms));
	if (watch->has_sight && watch->n_failed_said == watch->n_failed)
		return;
	if (watch->n_failed == SIGHT_MOST_FAILED)
		LOG_WARN("probe.fails", KV_WATCH(watch), kv_str("reason", watch->last.reason));
	else if (watch->n_failed == 0 && watch->n_failed_said == SIGHT_MOST_FAILED)
		LOG_INFO("probe.works", KV_WATCH(watch));
	watch->has_sight = true;
	watch->n_failed_said = watch->n_failed;
	say_within(watch->prober, GATHER_MS);
}

static void on_stale(void *arg)
{
	struct watch *watch = OBJ_CAST(struct watch, arg, WATCH_KIND);

	watch->has_sight = false;
	watch->n_failed = 0;
	say_within(watch->prober, GATHER_MS);
}

static void land(struct flight *flight)
{
	look_free(TAKE(flight->look));
	flight->watch->n_flights--;
	flight->watch->prober->n_connections -= flight->n_addresses;
}

static void land_before(struct watch *watch, mono_t at)
{
	for (size_t i = 0; i < ARRAY_LEN(watch->flights); i++) {
		if (watch->flights[i].look && mono_before(watch->flights[i].began_at, at))
			land(&watch->flights[i]);
	}
}

static void start_waiting(struct prober *prober);

static void on_look(const struct look_result *result, void *arg)
{
	struct flight *flight = arg;
	struct watch *watch = OBJ_CAST(struct watch, flight->watch, WATCH_KIND);
	struct prober *prober = watch->prober;
	bool was_blind = watch->last.outcome == LOOK_BLIND;

	land(flight);
	watch->last = *result;
	metric_add(prober->metrics, METRIC_LOOKS, 1);
	switch (result->outcome) {
	case LOOK_WORKS:
		land_before(watch, flight->began_at);
		watch->n_failed = 0;
		renew_sight(watch);
		break;
	case LOOK_FAILS:
		metric_add(prober->metrics, METRIC_FAILED, 1);
		watch->n_failed += watch->n_failed < SIGHT_MOST_FAILED;
		if (flight->asks_all)
			renew_sight(watch);
		break;
	case LOOK_BLIND:
		metric_add(prober->metrics, METRIC_BLIND, 1);
		if (!was_blind)
			LOG_WARN("probe.blind", KV_WATCH(watch), kv_str("reason", result->reason));
		break;
	}
	start_waiting(prober);
}

static struct ask_target whom_to_ask(const struct watch *watch)
{
	const struct ask_target *all = watch->target;
	bool is_well = watch->last.outcome == LOOK_WORKS && watch->n_flights == 0;

	for (size_t i = 0; is_well && i < all->n_addresses; i++) {
		if (addr_ip_eq(&all->addresses[i], &watch->last.addr))
			return (struct ask_target){ all->region, { all->addresses[i] }, 1 };
	}
	return *all;
}

static void start(struct watch *watch)
{
	struct prober *prober = watch->prober;
	const struct ask_target target = whom_to_ask(watch);
	struct flight *flight = watch->flights;

	MUST(watch->n_flights < ARRAY_LEN(watch->flights));
	while (flight->look)
		flight++;
	*flight = (struct flight){ .watch = watch,
				   .began_at = loop_now(prober->loop),
				   .n_addresses = target.n_addresses,
				   .asks_all = target.n_addresses == watch->target->n_addresses };
	int r = look_new(prober->fetcher, watch->ask, &target, on_look, flight, &flight->look);
	if (r < 0) {
		LOG_WARN("probe.blind", KV_WATCH(watch), kv_err(r));
		return;
	}
	watch->n_flights++;
	prober->n_connections += flight->n_addresses;
}

static void start_waiting(struct prober *prober)
{
	while (!TAILQ_EMPTY(&prober->waiting) &&
	       prober->n_connections + ASK_MAX_ADDRESSES <= PROBER_MAX_CONNECTIONS) {
		struct watch *watch = TAILQ_FIRST(&prober->waiting);

		TAILQ_REMOVE(&prober->waiting, watch, link);
		watch->waits = false;
		start(watch);
	}
}

/* Runs only as many probes at once as can confirm a failure; then one, to detect recovery. */
static void on_due(void *arg)
{
	struct watch *watch = OBJ_CAST(struct watch, arg, WATCH_KIND);
	struct prober *prober = watch->prober;

	loop_timer_set(&watch->due, mono_add_ms(loop_now(prober->loop), interval_ms(watch)));
	if (watch->waits ||
	    (watch->n_flights > 0 && watch->n_flights + watch->n_failed >= SIGHT_MOST_FAILED))
		return;
	watch->waits = true;
	TAILQ_INSERT_TAIL(&prober->waiting, watch, link);
	start_waiting(prober);
	metric_add(prober->metrics, METRIC_DELAYED, watch->waits);
}

/* Returns NULL at MAX_MONITORS or without memory. */
static struct watch *watch_new(struct prober *prober, uint64_t key)
{
	struct watch *watch = TABLE_COUNT(prober->watches) < MAX_WATCHES
				      ? OBJ_NEW(struct watch, WATCH_KIND)
				      : NULL;

	if (!watch)
		return NULL;
	watch->key = key;
	watch->prober = prober;
	if (!TABLE_ADD(prober->watches, span_of(&watch->key, sizeof(key)), watch)) {
		OBJ_FREE(watch);
		return NULL;
	}
	loop_timer_init(&watch->stale, prober->loop, on_stale, watch);
	loop_timer_init(&watch->due, prober->loop, on_due, watch);
	return watch;
}

/* A new monitor, or one whose interval shrank, starts at a random point of its interval. */
static void watch_schedule(struct prober *prober, struct watch *watch)
{
	mono_t now = loop_now(prober->loop);
	int64_t ms = interval_ms(watch);

	if (mono_before(mono_add_ms(now, ms), watch->due.at))
		loop_timer_set(&watch->due,
			       mono_add_ms(now, (int64_t)rng_below(&prober->rng, (uint64_t)ms)));
}

static void watch_free(struct prober *prober, struct watch *watch)
{
	if (watch->has_sight)
		say_within(prober, GATHER_MS);
	if (watch->waits)
		TAILQ_REMOVE(&prober->waiting, watch, link);
	land_before(watch, MONO_NEVER);
	loop_timer_stop(&watch->due);
	loop_timer_stop(&watch->stale);
	/* The analyzer assumes that a non-empty table may have no first item. */
	TABLE_DELETE(prober->watches, watch); /* NOLINT(clang-analyzer-core.NullDereference) */
	OBJ_FREE(watch);
}

struct choosing {
	struct prober *prober;
	struct vantage *vantage;
	size_t n_left_out;
};

static void on_ask(const struct ask *ask, void *arg)
{
	struct choosing *choosing = arg;

	for (size_t i = 0; i < ask->n_targets; i++) {
		const char *region = ask->targets[i]->region;
		uint64_t key = hash_fixed(span_str(region), hash_keyed(span_str(ask->service)));
		struct watch *watch;

		TABLE_FIND(choosing->prober->watches, span_of(&key, sizeof(key)), watch);
		if ((watch && watch->ask) || !vantage_is_ours(choosing->vantage, ask->service,
							      region, ask->n_vantage_points))
			continue;
		if (!watch)
			watch = watch_new(choosing->prober, key);
		if (!watch) {
			choosing->n_left_out++;
			continue;
		}
		watch->ask = ask;
		watch->target = ask->targets[i];
	}
}

static uint64_t stamp_of(const struct view *view)
{
	uint64_t stamp = 0;

	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		if (vantage_may_look(view, member))
			stamp = hash_fixed(
				member->notes[NOTE_ASKS],
				hash_fixed(span_of(member->id.bytes, MEMBER_ID_BYTES), stamp));
	}
	return stamp;
}

/* If GTMs differ on a site, the first by id wins. A monitor that stays keeps its history. */
void prober_take_view(struct prober *prober, const struct view *view)
{
	struct choosing choosing = { .prober = prober };
	uint64_t stamp = stamp_of(view);
	struct span before = SPAN_NONE;
	struct watch *watch, *next;

	MUST(prober->kind == PROBER_KIND);
	address_prober_take_view(prober->addresses, view);
	if (stamp == prober->stamp || vantage_new(view, &choosing.vantage) < 0)
		return;
	prober->stamp = stamp;
	TABLE_FOREACH (prober->watches, watch, next)
		watch->ask = NULL;
	arena_empty(&prober->asks);
	for (size_t i = 0; i < view->n_members; i++) {
		struct span note = view->members[i].notes[NOTE_ASKS];

		if (note.len == 0 || !vantage_may_look(view, &view->members[i]) ||
		    span_eq(note, before))
			continue;
		asks_read(note, &prober->asks, on_ask, &choosing);
		before = note;
	}
	vantage_free(choosing.vantage);
	TABLE_FOREACH (prober->watches, watch, next) {
		if (!watch->ask)
			watch_free(prober, watch);
	}
	TABLE_FOREACH (prober->watches, watch, next)
		watch_schedule(prober, watch);
	if (choosing.n_left_out > 0)
		LOG_WARN("probe.too_many", kv_uint("left_out", choosing.n_left_out));
	metric_set(prober->metrics, METRIC_TARGETS, TABLE_COUNT(prober->watches));
	start_waiting(prober);
}

int prober_set_request(struct prober *prober, struct span request)
{
	return err_pass(address_prober_set_request(prober->addresses, request));
}

int prober_new(struct loop *loop, prober_fn fn, void *arg, struct prober **ret_prober)
{
	struct prober *prober = OBJ_NEW(struct prober, PROBER_KIND);

	if (!prober)
		return err_new(-ENOMEM);
	prober->loop = loop;
	prober->fn = fn;
	prober->arg = arg;
	rng_seed_os(&prober->rng);
	arena_init(&prober->asks, ASKS_BYTES);
	TAILQ_INIT(&prober->waiting);
	loop_timer_init(&prober->say, loop, on_say, prober);
	int r = fetcher_new(loop, &prober->fetcher);
	if (r == 0)
		r = address_prober_new(loop, prober->fetcher, fn, arg, &prober->addresses);
	if (r == 0)
		r = metric_block_new(metric_defs, N_METRICS, NULL, &prober->metrics);
	if (r < 0) {
		prober_free(prober);
		return err_pass(r);
	}
	*ret_prober = prober;
	return 0;
}

void prober_free(struct prober *prober)
{
	struct watch *watch, *next;

	if (!prober)
		return;
	TABLE_FOREACH (prober->watches, watch, next)
		watch_free(prober, watch);
	MUST(prober->n_connections == 0);
	loop_timer_stop(&prober->say);
	address_prober_free(prober->addresses);
	fetcher_free(prober->fetcher);
	metric_block_free(prober->metrics);
	arena_fini(&prober->asks);
	OBJ_FREE(prober);
}

json_t *prober_to_json(const struct prober *prober)
{
	json_t *list = json_array();
	struct watch *watch, *next;
	char text[ADDR_TEXT_MAX];

	if (!prober)
		return list;
	TABLE_FOREACH (prober->watches, watch, next) {
		json_t *failed =
			watch->has_sight ? json_integer(watch->n_failed_said) : json_null();

		json_array_append_new(list, json_pack("{s:s, s:s, s:o, s:s, s:s}", "service",
						      watch->ask->service, "region",
						      watch->target->region, "failed", failed,
						      "address", addr_text(&watch->last.addr, text),
						      "reason", watch->last.reason));
	}
	return list;
}
