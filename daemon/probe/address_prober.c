/* SPDX-License-Identifier: Apache-2.0
 *
 * address_prober: each target has at most one probe in flight. It fails after REACH_FALL failures
 * in a row and passes again after REACH_RISE successes. The record changes only when a result does.
 * TCP and HTTP probes have separate queues, each limited in rate and in open connections.
 */
#include "daemon/probe/address_prober.h"

#include "core/base/error.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"
#include "core/base/rng.h"
#include "core/log/log.h"
#include "core/metrics/metrics.h"
#include "daemon/probe/http_probe.h"
#include "daemon/probe/tcp_probe.h"
#include "daemon/probe/vantage_points.h"

#define PROBER_KIND OBJ_KIND('a', 'p', 'r', 'b')
#define TARGET_KIND OBJ_KIND('a', 'p', 't', 'g')

enum {
	BURST_MS = 100, /* of the rate limits */
	BATCH_MS = 100, /* results that change together are published together */
	RETRY_MS = 10000,
	/* While its result is steady, an HTTP probe runs this much less often if the default probe
	 * watches the same port. This spares the origins, also when they are overloaded. */
	RELAXED_FACTOR = 5,
	N_PASS_SLOTS = 1024,
	ARENA_BYTES = 32 * 1024 * 1024,
};

enum { METRIC_PROBES, METRIC_FAILED, METRIC_TARGETS, METRIC_LEFT_OUT, N_METRICS };
/* clang-format off */
static const struct metric_def metric_defs[N_METRICS] = {
	[METRIC_PROBES]   = { "meridian_probe_address_checks_total",        METRIC_COUNTER, "Counts the probes of individual edge addresses that this member has run." },
	[METRIC_FAILED]   = { "meridian_probe_address_checks_failed_total", METRIC_COUNTER, "Counts this member's probes of individual edge addresses that failed." },
	[METRIC_TARGETS]  = { "meridian_probe_address_targets",             METRIC_GAUGE,   "Reports the number of address and port pairs that this member probes." },
	[METRIC_LEFT_OUT] = { "meridian_probe_address_targets_left_out",    METRIC_GAUGE,   "Reports the number of address and port pairs that are assigned to this member but not probed, because the member already probes as many as it may." },
};
/* clang-format on */

struct probe_queue {
	struct address_prober *prober;
	TAILQ_HEAD(, address_target) waiting;
	size_t n_open, max_open, max_per_s;
	mono_t next_at; /* the earliest time that the rate limit allows */
	struct loop_timer timer;
};

enum probe_phase { PHASE_IDLE, PHASE_WAITING, PHASE_IN_FLIGHT };

struct address_target {
	uint32_t kind;
	UT_hash_handle hh;
	struct reach_result result;
	bool has_result, is_assigned;
	struct probe_queue *queue;
	struct addr addr;
	const struct probe_request *request; /* in the prober's arena; NULL: a TCP probe */
	uint32_t interval_ms, timeout_ms;
	uint32_t steady_interval_ms;
	mono_t *passed_at; /* its slot in the prober */
	enum probe_phase phase;
	struct loop_timer due;
	TAILQ_ENTRY(address_target) link;
	struct tcp_probe tcp;
	struct http_probe *probe;
	mono_t began_at, first_failed_at;
	uint32_t n_failed, n_passed; /* in a row, up to REACH_FALL and REACH_RISE */
};

struct address_prober {
	uint32_t kind;
	struct loop *loop;
	struct http_client *fetcher;
	prober_fn fn;
	void *arg;
	struct metric_block *metrics;
	struct rng rng;
	struct buf request;
	uint64_t inputs_hash;
	struct arena arena;
	struct assignment assignment;
	bool has_ipv6;
	struct address_target *targets;
	struct probe_queue tcp, http;
	/* When the last successful probe began, by a hash of its address family and service. */
	mono_t passed_at[N_PASS_SLOTS];
	struct loop_timer publish, route_check;
};

/* A large record is published less often: at most 6 bytes per millisecond on average. */
static void publish_soon(struct address_prober *prober)
{
	mono_t at = mono_add_ms(loop_now(prober->loop),
				MAX((unsigned)BATCH_MS, TABLE_COUNT(prober->targets)));

	loop_timer_set(&prober->publish, mono_min(prober->publish.at, at));
}

static void on_reach_publish(void *arg)
{
	struct address_prober *prober = OBJ_CAST(struct address_prober, arg, PROBER_KIND);
	CLEANUP(free_drop)
	struct reach_result *results = calloc(TABLE_COUNT(prober->targets) + 1, sizeof(*results));
	CLEANUP(buf_fini) struct buf record;
	struct address_target *target, *next;
	size_t n = 0;
	int r = results ? 0 : -ENOMEM;

	buf_init(&record, GOSSIP_RECORD_MAX_BYTES);
	TABLE_FOREACH (prober->targets, target, next) {
		if (results && target->has_result)
			results[n++] = target->result;
	}
	if (r == 0 && (prober->assignment.is_requested || prober->request.len))
		r = reach_record_pack(prober->has_ipv6, buf_span(&prober->request), results, n,
				      &record);
	if (r >= 0) {
		metric_set(prober->metrics, METRIC_LEFT_OUT,
			   (int64_t)prober->assignment.n_left_out + r);
		r = prober->fn(RECORD_REACH, buf_span(&record), prober->arg);
	}
	if (r < 0) {
		LOG_WARN("probe.report", kv_err(r));
		loop_timer_set(&prober->publish, mono_add_ms(loop_now(prober->loop), RETRY_MS));
	}
}

static void set_address_result(struct address_target *target, enum reach_outcome outcome,
			       bool is_confirmed)
{
	struct reach_result *result = &target->result;

	/* A change from one kind of failure to another is not published. */
	if (target->has_result && (result->outcome == REACH_OK) == (outcome == REACH_OK) &&
	    result->is_confirmed == is_confirmed)
		return;
	target->has_result = true;
	result->outcome = outcome;
	result->has_worked |= outcome == REACH_OK;
	result->is_confirmed = is_confirmed;
	publish_soon(target->queue->prober);
}

static void withdraw_result(struct address_target *target)
{
	if (target->has_result)
		publish_soon(target->queue->prober);
	target->has_result = false;
}

static void count_address_pass(struct address_target *target)
{
	*target->passed_at = mono_max(*target->passed_at, target->began_at);
	target->n_failed = 0;
	target->n_passed += target->n_passed < REACH_RISE;
	if (!target->has_result || target->n_passed == REACH_RISE)
		set_address_result(target, REACH_OK, false);
}

static void count_address_failure(struct address_target *target, enum reach_outcome outcome)
{
	struct address_prober *prober = target->queue->prober;
	mono_t now = loop_now(prober->loop);

	metric_add(prober->metrics, METRIC_FAILED, 1);
	if (target->n_failed == 0)
		target->first_failed_at = now;
	target->n_passed = 0;
	target->n_failed += target->n_failed < REACH_FALL;
	if (target->n_failed < REACH_FALL)
		return;
	bool is_confirmed = mono_before(target->first_failed_at, *target->passed_at);
	/* Most likely this host has no connectivity in that family. */
	if (outcome == REACH_NO_ROUTE && !is_confirmed && !target->result.has_worked)
		withdraw_result(target);
	else
		set_address_result(target, outcome, is_confirmed);
}

static void cancel_address_probe(struct address_target *target)
{
	if (target->phase == PHASE_WAITING)
		TAILQ_REMOVE(&target->queue->waiting, target, link);
	target->queue->n_open -= target->phase == PHASE_IN_FLIGHT;
	target->phase = PHASE_IDLE;
	tcp_probe_stop(&target->tcp);
	http_probe_free(TAKE(target->probe));
}

static void probe_queue_wake(struct probe_queue *queue)
{
	if (!TAILQ_EMPTY(&queue->waiting) && queue->n_open < queue->max_open)
		loop_timer_set(&queue->timer, queue->next_at);
}

/* `result` is an enum reach_outcome, or negative for a local error. */
static void on_address_result(int result, void *arg)
{
	struct address_target *target = OBJ_CAST(struct address_target, arg, TARGET_KIND);

	cancel_address_probe(target);
	metric_add(target->queue->prober->metrics, METRIC_PROBES, 1);
	if (result == REACH_OK) {
		count_address_pass(target);
	} else if (result > 0) {
		count_address_failure(target, (enum reach_outcome)result);
	} else {
		target->n_failed = target->n_passed = 0;
		withdraw_result(target);
	}
	bool is_steady = result == REACH_OK ? target->result.outcome == REACH_OK
					    : target->n_failed == REACH_FALL;
	loop_timer_set(&target->due,
		       mono_add_ms(target->began_at,
				   is_steady ? target->steady_interval_ms : target->interval_ms));
	probe_queue_wake(target->queue);
}

static void on_address_http_result(const struct http_probe_result *result, void *arg)
{
	on_address_result(result->outcome == PROBE_INCONCLUSIVE ? -EIO : (int)result->detail, arg);
}

static void start_address_probe(struct address_target *target)
{
	struct address_prober *prober = target->queue->prober;
	const struct probe_target one = { .addresses = { target->addr }, .n_addresses = 1 };

	TAILQ_REMOVE(&target->queue->waiting, target, link);
	target->queue->n_open++;
	target->phase = PHASE_IN_FLIGHT;
	target->began_at = loop_now(prober->loop);
	if (!target->request)
		tcp_probe_start(&target->tcp, prober->loop, &target->addr, target->timeout_ms,
				on_address_result, target);
	else if (http_probe_new(prober->fetcher, target->request, &one, on_address_http_result,
				target, &target->probe) < 0)
		on_address_result(-ENOMEM, target);
}

static void on_probe_queue_timer(void *arg)
{
	struct probe_queue *queue = arg;
	mono_t now = loop_now(queue->prober->loop);

	queue->next_at = mono_max(queue->next_at, mono_add_ms(now, -BURST_MS));
	while (!TAILQ_EMPTY(&queue->waiting) && queue->n_open < queue->max_open &&
	       !mono_before(now, queue->next_at)) {
		queue->next_at = mono_add_us(queue->next_at, 1000000 / (int64_t)queue->max_per_s);
		start_address_probe(TAILQ_FIRST(&queue->waiting));
	}
	probe_queue_wake(queue);
}

/* A target whose result is about to change does not wait behind the others. */
static void on_address_due(void *arg)
{
	struct address_target *target = OBJ_CAST(struct address_target, arg, TARGET_KIND);

	target->phase = PHASE_WAITING;
	if (target->n_failed > 0 && target->n_failed < REACH_FALL)
		TAILQ_INSERT_HEAD(&target->queue->waiting, target, link);
	else
		TAILQ_INSERT_TAIL(&target->queue->waiting, target, link);
	on_probe_queue_timer(target->queue);
}

static void address_target_free(struct address_prober *prober, struct address_target *target)
{
	cancel_address_probe(target);
	withdraw_result(target);
	loop_timer_stop(&target->due);
	/* The analyzer assumes that a non-empty table may have no first item. */
	TABLE_DELETE(prober->targets, target); /* NOLINT(clang-analyzer-core.NullDereference) */
	OBJ_FREE(target);
}

/* Returns NULL without memory. */
static struct address_target *address_target_new(struct address_prober *prober,
						 const struct reach_target *from,
						 struct probe_queue *queue)
{
	struct address_target *target = OBJ_NEW(struct address_target, TARGET_KIND);
	uint64_t slot = hash_fixed(from->check ? span_str(from->check->service) : SPAN_NONE,
				   addr_ip(&from->addr).len);

	if (!target)
		return NULL;
	target->result.key = from->key;
	if (!TABLE_ADD(prober->targets, span_of(&target->result.key, sizeof(from->key)), target)) {
		OBJ_FREE(target);
		return NULL;
	}
	target->queue = queue;
	target->addr = from->addr;
	target->passed_at = &prober->passed_at[slot % N_PASS_SLOTS];
	loop_timer_init(&target->due, prober->loop, on_address_due, target);
	return target;
}

/* A target that stays keeps its history. */
static void assign_address_target(struct address_prober *prober, const struct assigned *assigned)
{
	const struct reach_check *check = assigned->target.check;
	struct probe_queue *queue = assigned->request ? &prober->http : &prober->tcp;
	struct address_target *target;

	TABLE_FIND(prober->targets, span_of(&assigned->target.key, sizeof(uint64_t)), target);
	if (target && target->is_assigned)
		return;
	if (target && target->queue != queue)
		address_target_free(prober, TAKE(target));
	if (!target)
		target = address_target_new(prober, &assigned->target, queue);
	if (!target)
		return;
	target->is_assigned = true;
	target->request = assigned->request;
	target->interval_ms = check ? check->interval_ms : REACH_INTERVAL_MS;
	target->timeout_ms = check ? check->timeout_ms : REACH_TIMEOUT_MS;
	target->steady_interval_ms =
		target->interval_ms *
		(assigned->request && assigned->target.has_default_probe ? RELAXED_FACTOR : 1);

	mono_t now = loop_now(prober->loop);
	if (target->phase == PHASE_IDLE &&
	    mono_before(mono_add_ms(now, target->steady_interval_ms), target->due.at))
		loop_timer_set(&target->due,
			       mono_add_ms(now, (int64_t)rng_below(&prober->rng, BURST_MS)));
}

/* Once a member has had IPv6, it keeps its IPv6 targets and reports the loss of its route. */
static void on_route_check(void *arg)
{
	struct address_prober *prober = OBJ_CAST(struct address_prober, arg, PROBER_KIND);
	const struct assignment *assignment = &prober->assignment;

	if (prober->has_ipv6 || assignment->n_ipv6_samples == 0)
		return;
	for (size_t i = 0; !prober->has_ipv6 && i < assignment->n_ipv6_samples; i++)
		prober->has_ipv6 = host_has_route(&assignment->ipv6_samples[i]);
	if (prober->has_ipv6)
		publish_soon(prober);
	else
		loop_timer_set(&prober->route_check, mono_add_ms(loop_now(prober->loop), RETRY_MS));
}

void address_prober_set_view(struct address_prober *prober, const struct view *view)
{
	struct assignment *assignment = &prober->assignment;
	uint64_t hash = assignment_hash(view);
	bool was_requested = assignment->is_requested, had_too_many = assignment->n_left_out;
	struct address_target *target, *next;

	if (hash == prober->inputs_hash)
		return;
	arena_reset(&prober->arena);
	int r = assignment_make(view, &prober->arena, assignment);
	prober->inputs_hash = r == 0 ? hash : 0;
	TABLE_FOREACH (prober->targets, target, next)
		target->is_assigned = false;
	for (size_t i = 0; r == 0 && i < assignment->n; i++)
		assign_address_target(prober, &assignment->all[i]);
	TABLE_FOREACH (prober->targets, target, next) {
		if (!target->is_assigned)
			address_target_free(prober, target);
	}
	if (assignment->n_left_out && !had_too_many)
		LOG_WARN("probe.too_many", kv_uint("left_out", assignment->n_left_out),
			 kv_str("msg",
				"more addresses and ports are assigned to this member than it "
				"may probe; see the limits in docs/guides/dns/probes.md"));
	if (assignment->is_requested != was_requested)
		publish_soon(prober);
	metric_set(prober->metrics, METRIC_TARGETS, TABLE_COUNT(prober->targets));
	on_route_check(prober);
	probe_queue_wake(&prober->tcp);
	probe_queue_wake(&prober->http);
}

int address_prober_set_request(struct address_prober *prober, struct span request)
{
	if (span_eq(request, buf_span(&prober->request)))
		return 0;
	buf_reset(&prober->request);
	buf_add(&prober->request, request);
	publish_soon(prober);
	return prober->request.failed ? err_new(-ENOMEM) : 0;
}

static void probe_queue_init(struct probe_queue *queue, struct address_prober *prober,
			     size_t max_open, size_t max_per_s)
{
	*queue = (struct probe_queue){ .prober = prober,
				       .max_open = max_open,
				       .max_per_s = max_per_s };
	TAILQ_INIT(&queue->waiting);
	loop_timer_init(&queue->timer, prober->loop, on_probe_queue_timer, queue);
}

int address_prober_new(struct loop *loop, struct http_client *fetcher, prober_fn fn, void *arg,
		       struct address_prober **ret_prober)
{
	struct address_prober *prober = OBJ_NEW(struct address_prober, PROBER_KIND);

	if (!prober)
		return err_new(-ENOMEM);
	prober->loop = loop;
	prober->fetcher = fetcher;
	prober->fn = fn;
	prober->arg = arg;
	rng_seed_os(&prober->rng);
	buf_init(&prober->request, REACH_MAX_REQUEST_BYTES);
	arena_init(&prober->arena, ARENA_BYTES);
	probe_queue_init(&prober->tcp, prober, ADDRESS_PROBER_MAX_TCP_OPEN,
			 ADDRESS_PROBER_MAX_TCP_PER_S);
	probe_queue_init(&prober->http, prober, ADDRESS_PROBER_MAX_HTTP_OPEN,
			 ADDRESS_PROBER_MAX_HTTP_PER_S);
	loop_timer_init(&prober->publish, loop, on_reach_publish, prober);
	loop_timer_init(&prober->route_check, loop, on_route_check, prober);
	int r = metric_block_new(metric_defs, N_METRICS, NULL, &prober->metrics);
	if (r < 0) {
		address_prober_free(prober);
		return err_pass(r);
	}
	*ret_prober = prober;
	return 0;
}

void address_prober_free(struct address_prober *prober)
{
	struct address_target *target, *next;

	if (!prober)
		return;
	TABLE_FOREACH (prober->targets, target, next)
		address_target_free(prober, target);
	MUST(prober->tcp.n_open == 0 && prober->http.n_open == 0);
	loop_timer_stop(&prober->tcp.timer);
	loop_timer_stop(&prober->http.timer);
	loop_timer_stop(&prober->publish);
	loop_timer_stop(&prober->route_check);
	metric_block_free(prober->metrics);
	arena_fini(&prober->arena);
	buf_fini(&prober->request);
	OBJ_FREE(prober);
}
