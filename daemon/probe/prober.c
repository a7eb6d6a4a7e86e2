/* SPDX-License-Identifier: Apache-2.0
 *
 * prober: keeps a monitor for each assigned address. A monitor that is due waits in a
 * queue, which is limited in rate and in open connections, and then starts a run. Each kind of
 * probe has its own queue, so that none starves another. A record changes only when a result does.
 *
 * The runs of an HTTP probe or a configured local probe start on schedule even while earlier ones
 * are pending, so silence is detected after one timeout instead of three. Other probes have one run
 * at a time.
 */
#include "daemon/probe/prober_priv.h"

#include "cluster/model/thresholds.h"

/* clang-format off */
static const struct metric_def metric_defs[N_METRICS] = {
	[HTTP_PROBES]         = { "meridian_probe_looks_total",         METRIC_COUNTER, "Counts the HTTP probes (looks) that this member has sent." },
	[HTTP_FAILED]         = { "meridian_probe_looks_failed_total",  METRIC_COUNTER, "Counts HTTP probes (looks) that failed." },
	[HTTP_INCONCLUSIVE]   = { "meridian_probe_looks_blind_total",   METRIC_COUNTER, "Counts HTTP probes (looks) that were inconclusive because of a problem on this host. They do not count against the probed address." },
	[HTTP_DELAYED]        = { "meridian_probe_looks_delayed_total", METRIC_COUNTER, "Counts HTTP probes (looks) that started late because too many were in flight." },
	[HTTP_TARGETS]        = { "meridian_probe_targets",             METRIC_GAUGE,   "Reports the number of service and address pairs to which this member sends HTTP probes." },
	[HTTP_FAILING]        = { "meridian_probe_targets_failing",     METRIC_GAUGE,   "Reports the number of service and address pairs that fail the HTTP probes of this member." },
	[ADDRESS_PROBES]      = { "meridian_probe_address_checks_total",        METRIC_COUNTER, "Counts the probes of individual edge addresses that this member has run." },
	[ADDRESS_FAILED]      = { "meridian_probe_address_checks_failed_total", METRIC_COUNTER, "Counts this member's probes of individual edge addresses that failed." },
	[ADDRESS_TARGETS]     = { "meridian_probe_address_targets",             METRIC_GAUGE,   "Reports the number of address and port pairs that this member probes." },
	[ADDRESS_LEFT_OUT]    = { "meridian_probe_address_targets_left_out",    METRIC_GAUGE,   "Reports the number of address and port pairs that are assigned to this member but not probed, because the member already probes as many as it may." },
};
/* clang-format on */

static const struct queue_limits queue_limits[N_QUEUES] = {
	[QUEUE_TCP] = { PROBER_MAX_CONNECTIONS, PROBER_MAX_TCP_PER_S },
	[QUEUE_HTTP] = { PROBER_MAX_CONNECTIONS, PROBER_MAX_HTTP_PER_S },
	[QUEUE_CLIENT] = { 64, PROBER_MAX_CLIENT_PER_S },
	[QUEUE_FOLLOW_UP] = { 64, PROBER_MAX_CLIENT_PER_S },
	[QUEUE_LOCAL] = { PROBER_MAX_LOCAL_CONNECTIONS, PROBER_MAX_LOCAL_PER_S },
	[QUEUE_LOCAL_DEFAULT] = { PROBER_MAX_LOCAL_CONNECTIONS, PROBER_MAX_LOCAL_PER_S },
};

struct monitor *monitor_find(const struct monitor_set *set, uint64_t key)
{
	struct monitor *mon;

	TABLE_FIND(set->monitors, span_of(&key, sizeof(key)), mon);
	return mon;
}

/* ---- publishing ---- */

/* A large record is published less often: at most one result per millisecond on average, or eight
 * for local probes, which only the few GTMs publish. */
void monitor_set_publish_soon(struct monitor_set *set)
{
	struct prober *prober = set->prober;
	size_t ms = TABLE_COUNT(set->monitors);

	if (set == &prober->local) /* listing the unpublished results takes time too */
		ms = MAX(ms / 32,
			 (prober->n_local_published + TABLE_COUNT(prober->addresses.monitors)) / 8);
	mono_t at = prober_in_ms(prober, MAX(BATCH_MS, (int64_t)ms));

	loop_timer_set(&set->publish, mono_min(set->publish.at, at));
}

/* Not all local results fit in gossip. A vote matters only once some GTM sees a failure, so the
 * passes that contradict one come first, and then the failures. Returns their number. */
static size_t list_local_results(struct prober *prober, struct reach_result *results)
{
	enum { OBJECTION, FAILURE, UNDISPUTED };
	struct monitor *mon, *next;
	size_t n = 0;

	buf_reset(&prober->local_results);
	for (int rank = OBJECTION; rank <= UNDISPUTED; rank++) {
		TABLE_FOREACH (prober->local.monitors, mon, next) {
			const struct reach_result *result = &mon->history.result;
			int if_passing = mon->is_disputed ? OBJECTION : UNDISPUTED;

			if (!mon->history.has_result ||
			    rank != (result->outcome == REACH_OK ? if_passing : FAILURE))
				continue;
			buf_add(&prober->local_results, span_of(result, sizeof(*result)));
			if (rank != UNDISPUTED || n < MAX_UNDISPUTED)
				results[n++] = *result;
		}
	}
	return n;
}

struct reach_results prober_local_results(const struct prober *prober)
{
	return (struct reach_results){ (void *)prober->local_results.at,
				       prober->local_results.len / sizeof(struct reach_result) };
}

static int pack_address_results(struct prober *prober, struct buf *record)
{
	CLEANUP(free_drop)
	struct reach_result *results = calloc(TABLE_COUNT(prober->addresses.monitors) +
						      TABLE_COUNT(prober->local.monitors) + 1,
					      sizeof(*results));
	struct monitor *mon, *next;
	size_t n = 0;
	int r = 0;

	if (!results)
		return err_new(-ENOMEM);
	TABLE_FOREACH (prober->addresses.monitors, mon, next) {
		if (mon->history.has_result)
			results[n++] = mon->history.result;
	}
	size_t n_local = list_local_results(prober, results + n);
	if (prober->local_results.failed)
		return err_new(-ENOMEM);
	if (prober->assignment.is_requested || prober->request.len || n_local)
		r = reach_record_pack(prober->has_ipv6, buf_span(&prober->request), results,
				      n + n_local, record);
	if (r < 0)
		return err_pass(r);
	size_t n_unshared = MIN((size_t)r, n_local);
	prober->n_local_published = n_local - n_unshared;
	metric_set(prober->metrics, ADDRESS_LEFT_OUT,
		   (int64_t)(prober->assignment.n_left_out + (size_t)r - n_unshared));
	return 0;
}

static void on_results_publish(void *arg)
{
	struct monitor_set *set = arg;
	struct prober *prober = OBJ_CAST(struct prober, set->prober, PROBER_KIND);
	CLEANUP(buf_fini) struct buf record;

	buf_init(&record, GOSSIP_RECORD_MAX_BYTES);
	int r = pack_address_results(prober, &record);
	if (r == 0)
		r = prober->fn(RECORD_REACH, buf_span(&record), prober->arg);
	if (r < 0) {
		LOG_WARN("probe.report", kv_err(r));
		loop_timer_set(&set->publish, prober_in_ms(prober, RETRY_MS));
	}
}

#define KV_MONITOR(mon)                                                                            \
	kv_str("service", (mon)->request->service), kv_str("region", (mon)->region),               \
		kv_addr("address", &(mon)->addr)

/* Logs and counts a change in the result of an HTTP probe. */
static void report_http_result(struct monitor *mon)
{
	bool fails = mon->history.has_result && mon->history.result.outcome != REACH_OK;

	if (fails == mon->is_failing)
		return;
	mon->is_failing = fails;
	metric_move(mon->prober->metrics, HTTP_FAILING, fails ? 1 : -1);
	if (fails)
		LOG_WARN("probe.fails", KV_MONITOR(mon), kv_str("reason", mon->reason));
	else if (mon->history.has_result)
		LOG_INFO("probe.works", KV_MONITOR(mon));
}

static void withdraw_result(struct monitor *mon)
{
	if (mon->history.has_result)
		monitor_set_publish_soon(mon->set);
	mon->history.has_result = false;
	report_http_result(mon);
}

/* ---- the end of a run ---- */

static bool probe_queue_can_start(const struct probe_queue *queue)
{
	return !TAILQ_EMPTY(&queue->waiting) && queue->n_open < queue->limits.max_open;
}

static void probe_queue_wake(struct probe_queue *queue)
{
	if (probe_queue_can_start(queue))
		loop_timer_set(&queue->timer, queue->next_at);
}

static void probe_run_free(struct probe_run *run)
{
	loop_timer_stop(&run->halfway);
	http_probe_free(run->http);
	tcp_probe_stop(&run->tcp);
	client_probe_stop(&run->client);
	LIST_REMOVE(run, link);
	run->mon->n_runs--;
	run->queue->n_open--;
	probe_queue_wake(run->queue);
	OBJ_FREE(run);
}

static void end_runs_before(struct monitor *mon, mono_t at)
{
	struct probe_run *run, *next;

	LIST_FOREACH_SAFE (run, &mon->runs, link, next) {
		if (mono_before(run->began_at, at))
			probe_run_free(run);
	}
}

static bool monitor_overlaps_runs(const struct monitor *mon)
{
	return mon->history.fall > 0;
}

static int64_t monitor_interval_ms(const struct monitor *mon)
{
	return mon->history.layer == LAYER_BASIC ? mon->interval_ms
						 : probe_history_interval_ms(&mon->history);
}

/* Schedules a new monitor, or one whose interval shrank. A certificate has no runs of its own. */
static void monitor_schedule(struct monitor *mon)
{
	struct prober *prober = mon->prober;
	int64_t ms = monitor_interval_ms(mon);

	if (mon->history.layer == LAYER_CERTIFICATE ||
	    (!monitor_overlaps_runs(mon) && (mon->waits_in || mon->n_runs)) ||
	    !mono_before(prober_in_ms(prober, ms), mon->due.at))
		return;
	uint64_t delay_ms = rng_below(&prober->rng, BURST_MS);
	loop_timer_set(&mon->due, prober_in_ms(prober, (int64_t)delay_ms));
}

/* A TLS handshake has also shown the certificate. */
static void add_certificate_sample(const struct probe_run *run, struct probe_sample sample)
{
	struct monitor *mon =
		monitor_find(run->mon->set,
			     reach_layer_key(&run->mon->addr, LAYER_CERTIFICATE, run->client.host));

	sample.outcome = run->client.certificate;
	if (mon && mon->is_assigned && probe_history_add(&mon->history, &sample))
		monitor_set_publish_soon(mon->set);
}

/* `outcome` is an enum reach_outcome, or negative if the run was inconclusive. */
static void end_address_run(int outcome, void *arg)
{
	struct probe_run *run = OBJ_CAST(struct probe_run, arg, RUN_KIND);
	struct monitor *mon = run->mon;

	if (outcome == REACH_RESET && mon->may_refuse)
		outcome = -EACCES;
	if (mon->is_inverted && outcome >= 0)
		outcome = outcome == REACH_OK ? REACH_INVERTED : REACH_OK;
	const struct probe_sample sample = { outcome, run->began_at, loop_now(mon->prober->loop),
					     run->client.elapsed_ms };

	metric_add(mon->prober->metrics, ADDRESS_PROBES, 1);
	metric_add(mon->prober->metrics, ADDRESS_FAILED, outcome > 0);
	if (probe_history_add(&mon->history, &sample))
		monitor_set_publish_soon(mon->set);
	if (mon->request)
		report_http_result(mon);
	if (run->client.layer == LAYER_TLS && (run->client.certificate >= 0 || outcome < 0))
		add_certificate_sample(run, sample);
	probe_run_free(run);
	if (!monitor_overlaps_runs(mon)) {
		loop_timer_set(&mon->due, mono_add_ms(sample.began_at, monitor_interval_ms(mon)));
		return;
	}
	if (outcome == (mon->is_inverted ? REACH_INVERTED : REACH_OK))
		end_runs_before(mon, sample.began_at);
	bool is_blind = !mon->history.has_result &&
			(outcome < 0 || mon->history.n_failed >= mon->history.fall);
	if (is_blind && !mon->is_blind)
		LOG_WARN("probe.blind", kv_addr("address", &mon->addr),
			 kv_str("reason", outcome < 0 ? "this host lacks file descriptors, ports, "
							"CA certificates or CPU time"
						      : "this host has no route to the address"));
	mon->is_blind = is_blind;
}

static void end_http_run(const struct http_probe_result *result, void *arg)
{
	struct probe_run *run = OBJ_CAST(struct probe_run, arg, RUN_KIND);
	struct monitor *mon = run->mon;
	const struct http_probe_result stalled = { PROBE_INCONCLUSIVE,
						   .reason = "the probing process was stalled" };

	if (run->has_stalled && reach_is_timeout(result->detail))
		result = &stalled;
	memcpy(mon->reason, result->reason, sizeof(mon->reason));
	metric_add(mon->prober->metrics, HTTP_PROBES, 1);
	metric_add(mon->prober->metrics, HTTP_FAILED, result->outcome == PROBE_FAILED);
	metric_add(mon->prober->metrics, HTTP_INCONCLUSIVE, result->outcome == PROBE_INCONCLUSIVE);
	if (result->outcome == PROBE_INCONCLUSIVE && result->detail != REACH_NO_ROUTE)
		end_address_run(-EIO, run);
	else
		end_address_run((int)result->detail, run);
}

/* ---- the start of a run ---- */

/* After a stall, libcurl reports a timeout even if the response has arrived. */
static void on_probe_run_halfway(void *arg)
{
	struct probe_run *run = OBJ_CAST(struct probe_run, arg, RUN_KIND);

	run->has_stalled = mono_diff_ms(mono_read(), run->began_at) >= run->mon->timeout_ms;
}

static void probe_run_start(struct monitor *mon, struct probe_queue *queue)
{
	static const struct http_probe_result no_memory = { PROBE_INCONCLUSIVE,
							    .reason = "out of memory" };
	struct prober *prober = mon->prober;
	const struct probe_target target = { mon->region, { mon->addr }, 1 };
	struct probe_run *run = OBJ_NEW(struct probe_run, RUN_KIND);

	if (!run) {
		withdraw_result(mon);
		monitor_schedule(mon);
		return;
	}
	run->mon = mon;
	run->queue = queue;
	run->began_at = loop_now(prober->loop);
	LIST_INSERT_HEAD(&mon->runs, run, link);
	mon->n_runs++;
	queue->n_open++;
	if (mon->history.layer != LAYER_BASIC) {
		run->client = (struct client_probe){ .layer = mon->history.layer,
						     .timeout_ms = probe_history_timeout_ms(
							     &mon->history),
						     .fn = end_address_run,
						     .arg = run };
		memcpy(run->client.host, mon->host, sizeof(mon->host));
		client_probe_start(&run->client, prober->loop, &mon->addr, prober->tls);
	} else if (!mon->request) {
		tcp_probe_start(&run->tcp, prober->loop, &mon->addr, mon->timeout_ms,
				end_address_run, run);
	} else if (http_probe_new(&prober->sender, mon->request, &target, end_http_run, run,
				  &run->http) < 0) {
		end_http_run(&no_memory, run);
	} else {
		loop_timer_init(&run->halfway, prober->loop, on_probe_run_halfway, run);
		loop_timer_set(&run->halfway, prober_in_ms(prober, mon->timeout_ms / 2));
	}
}

static void monitor_dequeue(struct monitor *mon)
{
	struct probe_queue *queue = TAKE(mon->waits_in);

	if (queue)
		TAILQ_REMOVE(&queue->waiting, mon, link);
}

/* The CPU may not sustain the local rate. Catching up would then make probes in flight time out. */
static int64_t probe_queue_burst_ms(const struct probe_queue *queue)
{
	if (queue != &queue->prober->queues[QUEUE_LOCAL])
		return BURST_MS;
	return loop_lag_us(queue->prober->loop) / 1000 > LOCAL_BURST_MS ? 0 : LOCAL_BURST_MS;
}

static void on_probe_queue_timer(void *arg)
{
	struct probe_queue *queue = arg;
	mono_t now = loop_now(queue->prober->loop);

	queue->next_at = mono_max(queue->next_at, mono_add_ms(now, -probe_queue_burst_ms(queue)));
	while (probe_queue_can_start(queue) && !mono_before(now, queue->next_at)) {
		struct monitor *mon = TAILQ_FIRST(&queue->waiting);
		int64_t cost =
			mon->set == &queue->prober->local && mon->request && mon->request->tls
				? PROBER_TLS_COST
				: 1;

		queue->next_at =
			mono_add_us(queue->next_at, cost * 1000000 / queue->limits.max_per_s);
		if (monitor_overlaps_runs(mon)) /* keeps the spacing that the queue has given it */
			loop_timer_set(&mon->due, mono_add_ms(now, monitor_interval_ms(mon)));
		monitor_dequeue(mon);
		probe_run_start(mon, queue);
	}
	probe_queue_wake(queue);
}

static enum queue_kind monitor_queue_kind(const struct monitor *mon)
{
	if (mon->set == &mon->prober->local)
		return mon->history.fall ? QUEUE_LOCAL : QUEUE_LOCAL_DEFAULT;
	if (mon->history.layer == LAYER_BASIC)
		return mon->request ? QUEUE_HTTP : QUEUE_TCP;
	return probe_history_is_unsettled(&mon->history) ? QUEUE_FOLLOW_UP : QUEUE_CLIENT;
}

static void on_monitor_due(void *arg)
{
	struct monitor *mon = OBJ_CAST(struct monitor, arg, MONITOR_KIND);
	struct prober *prober = mon->prober;
	struct probe_queue *queue = &prober->queues[monitor_queue_kind(mon)];
	uint32_t n_failed = mon->history.n_failed;

	if (monitor_overlaps_runs(mon)) {
		loop_timer_set(&mon->due, prober_in_ms(prober, monitor_interval_ms(mon)));
		/* Only as many runs as can confirm a failure; then one, to detect recovery. */
		if (mon->waits_in ||
		    (mon->n_runs > 0 && mon->n_runs + n_failed >= mon->history.fall))
			return;
		metric_add(prober->metrics, HTTP_DELAYED,
			   mon->request && queue->n_open >= queue->limits.max_open);
	}
	mon->waits_in = queue;
	/* An address that is about to fail does not wait behind the others. */
	if (n_failed > 0 && probe_history_is_unsettled(&mon->history))
		TAILQ_INSERT_HEAD(&queue->waiting, mon, link);
	else
		TAILQ_INSERT_TAIL(&queue->waiting, mon, link);
	on_probe_queue_timer(queue);
}

/* ---- monitors ---- */

static void monitor_stop(struct monitor *mon)
{
	withdraw_result(mon);
	monitor_dequeue(mon);
	end_runs_before(mon, MONO_NEVER);
	loop_timer_stop(&mon->due);
}

void monitor_free(struct monitor_set *set, struct monitor *mon)
{
	monitor_stop(mon);
	loop_timer_stop(&mon->expiry);
	/* The analyzer assumes that a non-empty table may have no first item. */
	TABLE_DELETE(set->monitors, mon); /* NOLINT(clang-analyzer-core.NullDereference) */
	OBJ_FREE(mon);
}

/* It has not been assigned again. */
static void on_monitor_expiry(void *arg)
{
	struct monitor *mon = OBJ_CAST(struct monitor, arg, MONITOR_KIND);

	MUST(!mon->is_assigned);
	monitor_free(mon->set, mon);
}

/* Returns NULL without memory. */
struct monitor *monitor_new(struct monitor_set *set, uint64_t key)
{
	struct monitor *mon = OBJ_NEW(struct monitor, MONITOR_KIND);

	if (!mon)
		return NULL;
	mon->key = mon->history.result.key = key;
	mon->prober = set->prober;
	mon->set = set;
	if (!TABLE_ADD(set->monitors, span_of(&mon->key, sizeof(key)), mon)) {
		OBJ_FREE(mon);
		return NULL;
	}
	loop_timer_init(&mon->expiry, set->prober->loop, on_monitor_expiry, mon);
	loop_timer_init(&mon->due, set->prober->loop, on_monitor_due, mon);
	return mon;
}

void monitor_set_begin_update(struct monitor_set *set, uint64_t inputs_hash)
{
	struct monitor *mon, *next;

	set->inputs_hash = inputs_hash;
	arena_reset(&set->arena);
	TABLE_FOREACH (set->monitors, mon, next)
		mon->is_assigned = false;
}

/* A monitor that stays keeps its history, and so does a failing client probe while its edge
 * restarts. */
void monitor_set_end_update(struct monitor_set *set)
{
	mono_t expires_at = prober_in_ms(set->prober, NO_EVIDENCE_MS);
	struct monitor *mon, *next;
	int64_t n_kept = 0;

	set->n_assigned = set->n_http = 0;
	TABLE_FOREACH (set->monitors, mon, next) {
		if (mon->is_assigned) {
			monitor_schedule(mon);
			set->n_assigned++;
			set->n_http += mon->request != NULL;
		} else if (mon->history.state == CLIENT_PROBE_FAILING &&
			   n_kept++ < ASSIGNMENT_MAX_CLIENT) {
			monitor_stop(mon);
			loop_timer_set(&mon->expiry, mono_min(mon->expiry.at, expires_at));
		} else {
			monitor_free(set, mon);
		}
	}
}

/* ---- the prober ---- */

int prober_set_request(struct prober *prober, struct span request)
{
	if (span_eq(request, buf_span(&prober->request)))
		return 0;
	buf_reset(&prober->request);
	buf_add(&prober->request, request);
	monitor_set_publish_soon(&prober->addresses);
	return prober->request.failed ? err_new(-ENOMEM) : 0;
}

static void monitor_set_init(struct monitor_set *set, struct prober *prober)
{
	*set = (struct monitor_set){ .prober = prober };
	arena_init(&set->arena, ARENA_BYTES);
	loop_timer_init(&set->publish, prober->loop, on_results_publish, set);
}

static void monitor_set_fini(struct monitor_set *set)
{
	struct monitor *mon, *next;

	TABLE_FOREACH (set->monitors, mon, next)
		monitor_free(set, mon);
	loop_timer_stop(&set->publish);
	arena_fini(&set->arena);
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
	buf_init(&prober->request, REACH_MAX_REQUEST_BYTES);
	monitor_set_init(&prober->addresses, prober);
	monitor_set_init(&prober->local, prober);
	buf_init(&prober->local_results, ARENA_BYTES);
	for (size_t i = 0; i < N_QUEUES; i++) {
		struct probe_queue *queue = &prober->queues[i];

		*queue = (struct probe_queue){ .prober = prober, .limits = queue_limits[i] };
		TAILQ_INIT(&queue->waiting);
		loop_timer_init(&queue->timer, loop, on_probe_queue_timer, queue);
	}
	loop_timer_init(&prober->route_check, loop, prober_check_route, prober);
	int r = http_client_new(loop, &prober->sender.client);
	if (r == 0)
		r = client_probe_tls_new(&prober->tls);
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
	if (!prober)
		return;
	monitor_set_fini(&prober->addresses);
	monitor_set_fini(&prober->local);
	buf_fini(&prober->local_results);
	for (size_t i = 0; i < N_QUEUES; i++) {
		MUST(prober->queues[i].n_open == 0);
		loop_timer_stop(&prober->queues[i].timer);
	}
	loop_timer_stop(&prober->route_check);
	http_client_free(prober->sender.client);
	tls_unref(prober->tls);
	metric_block_free(prober->metrics);
	buf_fini(&prober->request);
	OBJ_FREE(prober);
}

static void list_http_monitors(const struct monitor_set *set, json_t *list)
{
	struct monitor *mon, *next;
	char text[ADDR_TEXT_MAX];

	TABLE_FOREACH (set->monitors, mon, next) {
		if (!mon->request || json_array_size(list) == MAX_LISTED_MONITORS)
			continue;
		json_t *failed =
			mon->history.has_result
				? json_integer(MIN(mon->history.n_failed, mon->history.fall))
				: json_null();

		json_array_append_new(list, json_pack("{s:s, s:s, s:o, s:s, s:s}", "service",
						      mon->request->service, "region", mon->region,
						      "failed", failed, "address",
						      addr_text(&mon->addr, text), "reason",
						      mon->reason));
	}
}

json_t *prober_to_json(const struct prober *prober)
{
	json_t *list = json_array();

	if (!prober)
		return list;
	list_http_monitors(&prober->addresses, list);
	list_http_monitors(&prober->local, list);
	return list;
}
