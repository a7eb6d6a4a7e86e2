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

#include "cluster/records/region_probe_record.h"
#include "core/base/error.h"
#include "core/base/hash_table.h"
#include "core/base/rng.h"
#include "core/log/log.h"
#include "core/metrics/metrics.h"
#include "daemon/probe/address_prober.h"
#include "daemon/probe/http_probe.h"
#include "daemon/probe/vantage_points.h"

#define PROBER_KIND  OBJ_KIND('p', 'r', 'b', 'r')
#define MONITOR_KIND OBJ_KIND('p', 'w', 't', 'c')

enum {
	MAX_MONITORS = 1024,
	MAX_PROBES_PER_S = 50, /* a handshake takes milliseconds, and the thread has other work */
	ARENA_BYTES = 16 * 1024 * 1024,
	STALE_PROBES = 3, /* a result expires after this many probes fail to refresh it */
	BATCH_MS = 50,    /* results that change together are published together */
	RETRY_MS = 10000,
};

enum {
	METRIC_PROBES,
	METRIC_FAILED,
	METRIC_INCONCLUSIVE,
	METRIC_DELAYED,
	METRIC_TARGETS,
	METRIC_FAILING,
	N_METRICS
};
/* clang-format off */
static const struct metric_def metric_defs[N_METRICS] = {
	[METRIC_PROBES]   = { "meridian_probe_looks_total",         METRIC_COUNTER, "Counts the probes (looks) that this member sent to a service in another region." },
	[METRIC_FAILED]  = { "meridian_probe_looks_failed_total",  METRIC_COUNTER, "Counts probes (looks) of a service in another region that failed." },
	[METRIC_INCONCLUSIVE]   = { "meridian_probe_looks_blind_total",   METRIC_COUNTER, "Counts probes (looks) that were inconclusive because of a problem on this host. They do not count against the probed region." },
	[METRIC_DELAYED] = { "meridian_probe_looks_delayed_total", METRIC_COUNTER, "Counts probes (looks) that started late because too many were in flight." },
	[METRIC_TARGETS] = { "meridian_probe_targets",             METRIC_GAUGE,   "Reports the number of service and region pairs that this member probes as a vantage point." },
	[METRIC_FAILING] = { "meridian_probe_targets_failing",     METRIC_GAUGE,   "Reports the number of service and region pairs that have failed three consecutive probes from this member." },
};
/* clang-format on */

struct inflight_probe {
	struct site_monitor *mon;
	struct http_probe *probe; /* NULL: the slot is free */
	mono_t began_at;
	size_t n_addresses;
	bool probes_all;
};

struct site_monitor {
	uint32_t kind;
	UT_hash_handle hh;
	uint64_t key;
	struct prober *prober;
	const struct probe_request *request; /* in the prober's arena, like `target` */
	const struct probe_target *target;
	struct loop_timer due, stale;
	TAILQ_ENTRY(site_monitor) link;
	bool is_queued;
	struct inflight_probe inflight[PROBE_MAX_FAILED];
	size_t n_inflight;
	struct http_probe_result last; /* zeroed: none yet */
	uint32_t n_failed;             /* consecutive */
	bool has_result;
	uint32_t n_failed_sent;
};

struct prober {
	uint32_t kind;
	struct loop *loop;
	prober_fn fn;
	void *arg;
	struct http_client *fetcher;
	struct address_prober *addresses;
	struct metric_block *metrics;
	struct rng rng;
	uint64_t inputs_hash; /* of the inputs that selected the monitors */
	struct arena arena;
	struct site_monitor *monitors;
	TAILQ_HEAD(, site_monitor) waiting;
	size_t n_connections;
	struct loop_timer publish;
};

static int64_t monitor_interval_ms(const struct site_monitor *mon)
{
	return MAX(mon->request->interval_ms,
		   TABLE_COUNT(mon->prober->monitors) * MS_PER_S / MAX_PROBES_PER_S);
}

static void publish_within(struct prober *prober, int64_t ms)
{
	loop_timer_set(&prober->publish,
		       mono_min(prober->publish.at, mono_add_ms(loop_now(prober->loop), ms)));
}

/* Drops results that exceed the record's size, so that the others do not go stale. */
static int pack_site_results(const struct probe_result *results, size_t n, struct buf *record)
{
	size_t n_packed = n;
	int r;

	while ((r = probe_results_pack(results, n_packed, record)) == -EMSGSIZE)
		n_packed -= 1 + n_packed / 8;
	if (n_packed < n)
		LOG_WARN("probe.too_many", kv_uint("left_out", n - n_packed));
	return err_pass(r);
}

static void on_site_publish(void *arg)
{
	struct prober *prober = OBJ_CAST(struct prober, arg, PROBER_KIND);
	struct probe_result results[MAX_MONITORS];
	CLEANUP(buf_fini) struct buf record;
	struct site_monitor *mon, *next;
	int64_t n_failing = 0;
	size_t n = 0;

	buf_init(&record, GOSSIP_RECORD_MAX_BYTES);
	TABLE_FOREACH (prober->monitors, mon, next) {
		if (!mon->has_result)
			continue;
		results[n++] = (struct probe_result){ mon->request->service, mon->target->region,
						      mon->n_failed_sent };
		n_failing += mon->n_failed_sent == PROBE_MAX_FAILED;
	}
	metric_set(prober->metrics, METRIC_FAILING, n_failing);
	int r = pack_site_results(results, n, &record);
	if (r == 0)
		r = prober->fn(RECORD_PROBE_RESULTS, buf_span(&record), prober->arg);
	if (r < 0) {
		LOG_WARN("probe.report", kv_err(r));
		publish_within(prober, RETRY_MS);
	}
}

#define KV_MONITOR(watch)                                                                          \
	kv_str("service", (watch)->request->service), kv_str("region", (watch)->target->region),   \
		kv_addr("address", &(watch)->last.addr)

static void refresh_site_result(struct site_monitor *mon)
{
	int64_t ttl_ms = STALE_PROBES * (monitor_interval_ms(mon) + mon->request->timeout_ms);

	loop_timer_set(&mon->stale, mono_add_ms(loop_now(mon->prober->loop), ttl_ms));
	if (mon->has_result && mon->n_failed_sent == mon->n_failed)
		return;
	if (mon->n_failed == PROBE_MAX_FAILED)
		LOG_WARN("probe.fails", KV_MONITOR(mon), kv_str("reason", mon->last.reason));
	else if (mon->n_failed == 0 && mon->n_failed_sent == PROBE_MAX_FAILED)
		LOG_INFO("probe.works", KV_MONITOR(mon));
	mon->has_result = true;
	mon->n_failed_sent = mon->n_failed;
	publish_within(mon->prober, BATCH_MS);
}

static void on_site_result_stale(void *arg)
{
	struct site_monitor *mon = OBJ_CAST(struct site_monitor, arg, MONITOR_KIND);

	mon->has_result = false;
	mon->n_failed = 0;
	publish_within(mon->prober, BATCH_MS);
}

static void end_site_probe(struct inflight_probe *slot)
{
	http_probe_free(TAKE(slot->probe));
	slot->mon->n_inflight--;
	slot->mon->prober->n_connections -= slot->n_addresses;
}

static void end_probes_before(struct site_monitor *mon, mono_t at)
{
	for (size_t i = 0; i < ARRAY_LEN(mon->inflight); i++) {
		if (mon->inflight[i].probe && mono_before(mon->inflight[i].began_at, at))
			end_site_probe(&mon->inflight[i]);
	}
}

static void start_queued_probes(struct prober *prober);

static void on_site_probe_done(const struct http_probe_result *result, void *arg)
{
	struct inflight_probe *slot = arg;
	struct site_monitor *mon = OBJ_CAST(struct site_monitor, slot->mon, MONITOR_KIND);
	struct prober *prober = mon->prober;
	bool was_inconclusive = mon->last.outcome == PROBE_INCONCLUSIVE;

	end_site_probe(slot);
	mon->last = *result;
	metric_add(prober->metrics, METRIC_PROBES, 1);
	switch (result->outcome) {
	case PROBE_PASSED:
		end_probes_before(mon, slot->began_at);
		mon->n_failed = 0;
		refresh_site_result(mon);
		break;
	case PROBE_FAILED:
		metric_add(prober->metrics, METRIC_FAILED, 1);
		mon->n_failed += mon->n_failed < PROBE_MAX_FAILED;
		if (slot->probes_all)
			refresh_site_result(mon);
		break;
	case PROBE_INCONCLUSIVE:
		metric_add(prober->metrics, METRIC_INCONCLUSIVE, 1);
		if (!was_inconclusive)
			LOG_WARN("probe.blind", KV_MONITOR(mon), kv_str("reason", result->reason));
		break;
	}
	start_queued_probes(prober);
}

static struct probe_target select_probe_target(const struct site_monitor *mon)
{
	const struct probe_target *all = mon->target;
	bool is_healthy = mon->last.outcome == PROBE_PASSED && mon->n_inflight == 0;

	for (size_t i = 0; is_healthy && i < all->n_addresses; i++) {
		if (addr_ip_eq(&all->addresses[i], &mon->last.addr))
			return (struct probe_target){ all->region, { all->addresses[i] }, 1 };
	}
	return *all;
}

static void start_site_probe(struct site_monitor *mon)
{
	struct prober *prober = mon->prober;
	const struct probe_target target = select_probe_target(mon);
	struct inflight_probe *slot = mon->inflight;

	MUST(mon->n_inflight < ARRAY_LEN(mon->inflight));
	while (slot->probe)
		slot++;
	*slot = (struct inflight_probe){ .mon = mon,
					 .began_at = loop_now(prober->loop),
					 .n_addresses = target.n_addresses,
					 .probes_all =
						 target.n_addresses == mon->target->n_addresses };
	int r = http_probe_new(prober->fetcher, mon->request, &target, on_site_probe_done, slot,
			       &slot->probe);
	if (r < 0) {
		LOG_WARN("probe.blind", KV_MONITOR(mon), kv_err(r));
		return;
	}
	mon->n_inflight++;
	prober->n_connections += slot->n_addresses;
}

static void start_queued_probes(struct prober *prober)
{
	while (!TAILQ_EMPTY(&prober->waiting) &&
	       prober->n_connections + PROBE_MAX_ADDRESSES <= PROBER_MAX_CONNECTIONS) {
		struct site_monitor *mon = TAILQ_FIRST(&prober->waiting);

		TAILQ_REMOVE(&prober->waiting, mon, link);
		mon->is_queued = false;
		start_site_probe(mon);
	}
}

/* Runs only as many probes at once as can confirm a failure; then one, to detect recovery. */
static void on_monitor_due(void *arg)
{
	struct site_monitor *mon = OBJ_CAST(struct site_monitor, arg, MONITOR_KIND);
	struct prober *prober = mon->prober;

	loop_timer_set(&mon->due, mono_add_ms(loop_now(prober->loop), monitor_interval_ms(mon)));
	if (mon->is_queued ||
	    (mon->n_inflight > 0 && mon->n_inflight + mon->n_failed >= PROBE_MAX_FAILED))
		return;
	mon->is_queued = true;
	TAILQ_INSERT_TAIL(&prober->waiting, mon, link);
	start_queued_probes(prober);
	metric_add(prober->metrics, METRIC_DELAYED, mon->is_queued);
}

/* Returns NULL at MAX_MONITORS or without memory. */
static struct site_monitor *monitor_new(struct prober *prober, uint64_t key)
{
	struct site_monitor *mon = TABLE_COUNT(prober->monitors) < MAX_MONITORS
					   ? OBJ_NEW(struct site_monitor, MONITOR_KIND)
					   : NULL;

	if (!mon)
		return NULL;
	mon->key = key;
	mon->prober = prober;
	if (!TABLE_ADD(prober->monitors, span_of(&mon->key, sizeof(key)), mon)) {
		OBJ_FREE(mon);
		return NULL;
	}
	loop_timer_init(&mon->stale, prober->loop, on_site_result_stale, mon);
	loop_timer_init(&mon->due, prober->loop, on_monitor_due, mon);
	return mon;
}

/* A new monitor, or one whose interval shrank, starts at a random point of its interval. */
static void monitor_schedule(struct prober *prober, struct site_monitor *mon)
{
	mono_t now = loop_now(prober->loop);
	int64_t ms = monitor_interval_ms(mon);

	if (mono_before(mono_add_ms(now, ms), mon->due.at))
		loop_timer_set(&mon->due,
			       mono_add_ms(now, (int64_t)rng_below(&prober->rng, (uint64_t)ms)));
}

static void monitor_free(struct prober *prober, struct site_monitor *mon)
{
	if (mon->has_result)
		publish_within(prober, BATCH_MS);
	if (mon->is_queued)
		TAILQ_REMOVE(&prober->waiting, mon, link);
	end_probes_before(mon, MONO_NEVER);
	loop_timer_stop(&mon->due);
	loop_timer_stop(&mon->stale);
	/* The analyzer assumes that a non-empty table may have no first item. */
	TABLE_DELETE(prober->monitors, mon); /* NOLINT(clang-analyzer-core.NullDereference) */
	OBJ_FREE(mon);
}

struct monitor_selection {
	struct prober *prober;
	struct vantage *vantage;
	size_t n_left_out;
};

static void on_site_probe_request(const struct probe_request *request, void *arg)
{
	struct monitor_selection *selection = arg;

	for (size_t i = 0; i < request->n_targets; i++) {
		const char *region = request->targets[i]->region;
		uint64_t key = hash_fixed(span_str(region), hash_keyed(span_str(request->service)));
		struct site_monitor *mon;

		TABLE_FIND(selection->prober->monitors, span_of(&key, sizeof(key)), mon);
		if ((mon && mon->request) ||
		    !vantage_is_selected(selection->vantage, request->service, region,
					 request->n_vantage_points))
			continue;
		if (!mon)
			mon = monitor_new(selection->prober, key);
		if (!mon) {
			selection->n_left_out++;
			continue;
		}
		mon->request = request;
		mon->target = request->targets[i];
	}
}

static uint64_t hash_probe_requests(const struct view *view)
{
	uint64_t hash = 0;

	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		if (vantage_is_eligible(view, member))
			hash = hash_fixed(
				member->records[RECORD_PROBE_REQUESTS],
				hash_fixed(span_of(member->id.bytes, MEMBER_ID_BYTES), hash));
	}
	return hash;
}

/* If GTMs differ on a site, the first by id wins. A monitor that stays keeps its history. */
void prober_set_view(struct prober *prober, const struct view *view)
{
	struct monitor_selection selection = { .prober = prober };
	uint64_t hash = hash_probe_requests(view);
	struct span before = SPAN_NONE;
	struct site_monitor *mon, *next;

	MUST(prober->kind == PROBER_KIND);
	address_prober_set_view(prober->addresses, view);
	if (hash == prober->inputs_hash || vantage_new(view, &selection.vantage) < 0)
		return;
	prober->inputs_hash = hash;
	TABLE_FOREACH (prober->monitors, mon, next)
		mon->request = NULL;
	arena_reset(&prober->arena);
	for (size_t i = 0; i < view->n_members; i++) {
		struct span record = view->members[i].records[RECORD_PROBE_REQUESTS];

		if (record.len == 0 || !vantage_is_eligible(view, &view->members[i]) ||
		    span_eq(record, before))
			continue;
		probe_requests_read(record, &prober->arena, on_site_probe_request, &selection);
		before = record;
	}
	vantage_free(selection.vantage);
	TABLE_FOREACH (prober->monitors, mon, next) {
		if (!mon->request)
			monitor_free(prober, mon);
	}
	TABLE_FOREACH (prober->monitors, mon, next)
		monitor_schedule(prober, mon);
	if (selection.n_left_out > 0)
		LOG_WARN("probe.too_many", kv_uint("left_out", selection.n_left_out));
	metric_set(prober->metrics, METRIC_TARGETS, TABLE_COUNT(prober->monitors));
	start_queued_probes(prober);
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
	arena_init(&prober->arena, ARENA_BYTES);
	TAILQ_INIT(&prober->waiting);
	loop_timer_init(&prober->publish, loop, on_site_publish, prober);
	int r = http_client_new(loop, &prober->fetcher);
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
	struct site_monitor *mon, *next;

	if (!prober)
		return;
	TABLE_FOREACH (prober->monitors, mon, next)
		monitor_free(prober, mon);
	MUST(prober->n_connections == 0);
	loop_timer_stop(&prober->publish);
	address_prober_free(prober->addresses);
	http_client_free(prober->fetcher);
	metric_block_free(prober->metrics);
	arena_fini(&prober->arena);
	OBJ_FREE(prober);
}

json_t *prober_to_json(const struct prober *prober)
{
	json_t *list = json_array();
	struct site_monitor *mon, *next;
	char text[ADDR_TEXT_MAX];

	if (!prober)
		return list;
	TABLE_FOREACH (prober->monitors, mon, next) {
		json_t *failed = mon->has_result ? json_integer(mon->n_failed_sent) : json_null();

		json_array_append_new(list, json_pack("{s:s, s:s, s:o, s:s, s:s}", "service",
						      mon->request->service, "region",
						      mon->target->region, "failed", failed,
						      "address", addr_text(&mon->last.addr, text),
						      "reason", mon->last.reason));
	}
	return list;
}
