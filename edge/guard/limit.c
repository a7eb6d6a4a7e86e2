/* SPDX-License-Identifier: Apache-2.0
 *
 * limit: `guards[].limits[]`: request rate, concurrency and bandwidth limits, and the RateLimit
 * headers. After a reload, a limit keeps the counters of the previous one with its name.
 */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/base/error.h"
#include "core/base/gcra.h"
#include "core/base/obj.h"
#include "core/base/rate_table.h"
#include "core/log/log.h"
#include "edge/guard/rule.h"
#include "edge/log/variables.h"

struct limit {
	struct guard_rule rule;
	const struct limit_conf *conf; /* borrowed */
	const struct guard_mark *mark;
	struct metric_block *metrics;
	struct var_template *key;  /* NULL: each response is limited separately */
	struct limit_table *table; /* a reference; NULL without a key */
	struct limit_rate rate;
	char *policy; /* the value of RateLimit-Policy */
};

/* clang-format off */
enum limit_metric {
#define X(ID, kind, name, help) LIMIT_METRIC_##ID,
#include "edge/guard/limit_metrics.def"
#undef X
	LIMIT_METRIC_N
};

static const struct metric_def metric_defs[] = {
#define X(ID, kind, name, help) { name, METRIC_##kind, help },
#include "edge/guard/limit_metrics.def"
#undef X
};
/* clang-format on */

/* ---- shared by all kinds ---- */

static void limit_free(struct guard_rule *rule)
{
	struct limit *limit = CONTAINER_OF(rule, struct limit, rule);

	var_free(limit->key);
	limit_table_unref(limit->table);
	metric_block_free(limit->metrics);
	free(limit->policy);
	free(limit);
}

static void limit_share(struct guard_rule *rule, uint32_t share)
{
	const struct limit *limit = CONTAINER_OF(rule, struct limit, rule);

	if (limit->table)
		limit_table_set_share(limit->table, limit->conf->scope == LIMIT_SCOPE_REGION
							    ? share
							    : LIMIT_WHOLE_SHARE);
}

/* An empty key is exempt from the limit. Returns false without memory. */
static bool limit_key(const struct limit *limit, const struct guard_visit *visit,
		      struct span *ret_key)
{
	*ret_key = var_expand(limit->key, visit->facts, visit->arena);
	return ret_key->at != NULL;
}

static enum limit_find limit_enter(const struct limit *limit, struct span key, int64_t idle,
				   bool forgets, struct limit_place *ret_place)
{
	enum limit_find found = limit_table_enter(limit->table, key, idle, forgets, ret_place);

	if (found != LIMIT_FOUND) {
		metric_add_shared(
			limit->metrics,
			found == LIMIT_FULL ? LIMIT_METRIC_UNCOUNTED : LIMIT_METRIC_FORGOTTEN, 1);
		LOG_WARN("guard.limit_full", kv_str("limit", limit->mark->name),
			 kv_uint("max_keys", limit->conf->max_keys));
	}
	return found;
}

/* Rounds up, to at least one second, so that a retry after that time succeeds. */
static int64_t limit_seconds(int64_t ns)
{
	const int64_t second_ns = MS_PER_S * NS_PER_MS;

	return MAX((ns + second_ns - 1) / second_ns, 1);
}

/* `left` follows the name in RateLimit: "r=0;t=3". If it is NULL, no header is sent. */
static void limit_announce(const struct limit *limit, struct guard_visit *visit, const char *left)
{
	const char *text =
		left ? arena_printf(visit->arena, "\"%s\";%s", limit->conf->name, left) : NULL;

	if (text && guard_say_also(visit, SPAN_LIT("RateLimit"), span_str(text)) == 0)
		(void)guard_say_also(visit, SPAN_LIT("RateLimit-Policy"), span_str(limit->policy));
}

static enum guard_outcome limit_refuse(const struct limit *limit, struct guard_visit *visit,
				       enum close_reason reason, int64_t retry_after_s)
{
	enum guard_outcome outcome = guard_refuse(visit, limit->mark, reason);
	const char *text;

	if (outcome != GUARD_REFUSED)
		return outcome;
	visit->refusal.status = limit->conf->status;
	text = arena_printf(visit->arena, "%lld", (long long)retry_after_s);
	if (text)
		(void)guard_say(visit, SPAN_LIT("Retry-After"), span_str(text));
	return outcome;
}

static enum guard_outcome limit_give_up(const struct limit *limit, struct guard_visit *visit)
{
	return guard_refuse(visit, limit->mark, REASON_MEMORY);
}

/* ---- request rate: an early request passes, is delayed, or beyond the burst is rejected ---- */

struct delay {
	struct loop_timer timer;
	struct guard_visit *visit;
};

static void on_time(void *arg)
{
	const struct delay *delay = arg;

	guard_resume(delay->visit, GUARD_PASSED);
}

static void requests_cancel(struct guard_rule *rule, struct guard_visit *visit)
{
	struct delay *delay = visit->waiting;

	(void)rule;
	loop_timer_stop(&delay->timer);
}

static enum guard_outcome wait(const struct limit *limit, struct guard_visit *visit,
			       int64_t wait_ns)
{
	metric_add_shared(limit->metrics, LIMIT_METRIC_DELAYED, 1);
	if (limit->conf->dry_run)
		return GUARD_PASSED;
	struct delay *delay = ARENA_NEW(visit->arena, struct delay);
	if (!delay)
		return limit_give_up(limit, visit);
	delay->visit = visit;
	visit->waiting = delay;
	loop_timer_init(&delay->timer, visit->site->loop, on_time, delay);
	loop_timer_set(&delay->timer, (mono_t){ loop_now(visit->site->loop).ns + wait_ns });
	return GUARD_WAITS;
}

/* Returns this edge's share of the rate. */
static struct limit_rate rate_now(const struct limit *limit)
{
	struct limit_rate rate = limit->rate;
	int64_t share = (int64_t)limit_table_part(limit->table, LIMIT_WHOLE_SHARE);

	if (share != LIMIT_WHOLE_SHARE)
		rate.interval_ns = rate.interval_ns * LIMIT_WHOLE_SHARE / share;
	return rate;
}

/* Formats the remaining requests and their window, or with none left the time until the next. */
static const char *left_text(const struct guard_visit *visit, const struct limit_rate *rate,
			     uint32_t n_left, int64_t wait_ns)
{
	int64_t ns = n_left ? n_left * rate->interval_ns : wait_ns;

	return arena_printf(visit->arena, "r=%u;t=%lld", n_left, (long long)limit_seconds(ns));
}

static enum guard_outcome requests_admit(struct guard_rule *rule, struct guard_visit *visit)
{
	const struct limit *limit = CONTAINER_OF(rule, struct limit, rule);
	const struct limit_conf *conf = limit->conf;
	struct limit_rate rate = rate_now(limit);
	mono_t now = loop_now(visit->site->loop);
	struct limit_place place;
	struct span key;

	if (!limit_key(limit, visit, &key))
		return limit_give_up(limit, visit);
	if (key.len == 0)
		return GUARD_PASSED;
	(void)limit_enter(limit, key, now.ns, true, &place);
	struct limit_verdict verdict = limit_rate_take(&rate, now, place.number);
	int64_t full_at_ns = *place.number;
	limit_table_leave(&place);

	if (!verdict.passes) {
		if (conf->announce != LIMIT_ANNOUNCE_NEVER && !conf->dry_run)
			limit_announce(limit, visit, left_text(visit, &rate, 0, verdict.ns));
		return limit_refuse(limit, visit, REASON_GUARD_RATE, limit_seconds(verdict.ns));
	}
	if (conf->announce == LIMIT_ANNOUNCE_ALWAYS && !conf->dry_run) {
		uint32_t n_left = limit_rate_left(&rate, now, full_at_ns);
		limit_announce(limit, visit, left_text(visit, &rate, n_left, rate.interval_ns));
	}
	int64_t wait_ns = verdict.ns - (int64_t)conf->delay_after * rate.interval_ns;
	return conf->delays && wait_ns > 0 ? wait(limit, visit, wait_ns) : GUARD_PASSED;
}

static const struct guard_kind limit_requests_kind = { .word = "rate",
						       .admit = requests_admit,
						       .cancel = requests_cancel,
						       .free = limit_free,
						       .share = limit_share };

/* ---- concurrency: a request counts until its exchange ends, in whatever way ---- */

struct stay {
	struct guard_stay stay;
	struct limit_table *table; /* of the rule, which outlives the exchange */
	struct span key;           /* in the arena */
};

static void stay_end(struct guard_stay *guard_stay)
{
	struct stay *stay = CONTAINER_OF(guard_stay, struct stay, stay);
	struct limit_place place;

	enum limit_find found = limit_table_enter(stay->table, stay->key, 0, false, &place);
	MUST(found == LIMIT_FOUND && *place.number > 0); /* a key in use is never evicted */
	--*place.number;
	limit_table_leave(&place);
}

static void left_announce(const struct limit *limit, struct guard_visit *visit, int64_t n)
{
	int64_t n_left = MAX((int64_t)limit->conf->concurrent - n, 0);

	limit_announce(limit, visit, arena_printf(visit->arena, "r=%lld", (long long)n_left));
}

static enum guard_outcome concurrent_admit(struct guard_rule *rule, struct guard_visit *visit)
{
	const struct limit *limit = CONTAINER_OF(rule, struct limit, rule);
	const struct limit_conf *conf = limit->conf;
	int64_t most = (int64_t)limit_table_part(limit->table, conf->concurrent);
	struct stay *stay = ARENA_NEW(visit->arena, struct stay);
	struct limit_place place;

	if (!stay || !limit_key(limit, visit, &stay->key))
		return limit_give_up(limit, visit);
	if (stay->key.len == 0 || limit_enter(limit, stay->key, 0, false, &place) == LIMIT_FULL)
		return GUARD_PASSED;
	bool passes = *place.number < most;
	bool counts = passes || conf->dry_run;
	int64_t n = *place.number += counts;
	limit_table_leave(&place);

	if (counts) {
		stay->table = limit->table;
		stay->stay.end = stay_end;
		guard_stay(visit, &stay->stay);
	}
	bool says = passes ? conf->announce == LIMIT_ANNOUNCE_ALWAYS
			   : conf->announce != LIMIT_ANNOUNCE_NEVER;
	if (says && !conf->dry_run)
		left_announce(limit, visit, n);
	return passes ? GUARD_PASSED : limit_refuse(limit, visit, REASON_GUARD_CONCURRENT, 1);
}

static const struct guard_kind limit_concurrent_kind = {
	.word = "concurrent", .admit = concurrent_admit, .free = limit_free, .share = limit_share
};

/* ---- bandwidth of response bodies: responses with the same key share it in turn ---- */

enum { PIECES_PER_S = 8, MIN_PIECE_BYTES = 1024, MAX_PIECE_BYTES = 1 << 20 };

struct flow {
	struct guard_pace pace;
	const struct limit *limit; /* outlives the exchange */
	struct span key;           /* in the arena */
	uint64_t free_bytes;       /* bytes that may still be sent unthrottled */
	int64_t full_at_ns;        /* used without a key */
	bool slowed;
};

static uint64_t bytes_per_s(const struct limit *limit)
{
	uint64_t whole = limit->conf->bandwidth_bytes;

	return limit->table ? limit_table_part(limit->table, whole) : whole;
}

static int64_t flow_count(struct flow *flow, size_t bytes, mono_t now)
{
	const struct limit *limit = flow->limit;
	struct limit_place place;

	if (!limit->table)
		return limit_rate_send(bytes_per_s(limit), bytes, now, &flow->full_at_ns);
	(void)limit_enter(limit, flow->key, now.ns, true, &place);
	int64_t wait_ns = limit_rate_send(bytes_per_s(limit), bytes, now, place.number);
	limit_table_leave(&place);
	return wait_ns;
}

static int64_t flow_ask(struct guard_pace *pace, size_t bytes, mono_t now)
{
	struct flow *flow = CONTAINER_OF(pace, struct flow, pace);
	const struct limit *limit = flow->limit;
	uint64_t n_free = MIN(bytes, flow->free_bytes);

	flow->free_bytes -= n_free;
	if (n_free == bytes)
		return 0;
	int64_t wait_ns = flow_count(flow, bytes - n_free, now);
	if (wait_ns > 0 && !flow->slowed) {
		flow->slowed = true;
		metric_add_shared(limit->metrics, LIMIT_METRIC_DELAYED, 1);
	}
	return limit->conf->dry_run ? 0 : wait_ns;
}

static enum guard_outcome bandwidth_admit(struct guard_rule *rule, struct guard_visit *visit)
{
	const struct limit *limit = CONTAINER_OF(rule, struct limit, rule);
	struct flow *flow = ARENA_NEW(visit->arena, struct flow);

	if (!flow || (limit->key && !limit_key(limit, visit, &flow->key)))
		return limit_give_up(limit, visit);
	if (limit->key && flow->key.len == 0)
		return GUARD_PASSED;
	flow->limit = limit;
	flow->free_bytes = limit->conf->after_bytes;
	uint64_t piece_bytes = MAX(bytes_per_s(limit) / PIECES_PER_S, (uint64_t)MIN_PIECE_BYTES);
	flow->pace = (struct guard_pace){ .piece_bytes = MIN(piece_bytes, MAX_PIECE_BYTES),
					  .ask = flow_ask };
	guard_slow(visit, &flow->pace);
	return GUARD_PASSED;
}

static const struct guard_kind limit_bandwidth_kind = {
	.word = "bandwidth", .admit = bandwidth_admit, .free = limit_free, .share = limit_share
};

/* ---- configuration ---- */

static const struct guard_kind *kind_of(const struct limit_conf *conf)
{
	if (conf->concurrent)
		return &limit_concurrent_kind;
	return conf->bandwidth_bytes ? &limit_bandwidth_kind : &limit_requests_kind;
}

/* A key that uses the user or a claim is only known after authentication. */
static enum guard_stage stage_of(const struct var_template *key)
{
	const struct var_def *def;
	struct span rest;

	for (size_t i = 0; key && (def = var_at(key, i, &rest)); i++) {
		if (strcmp(def->name, "user") == 0 || strcmp(def->name, "claim_*") == 0)
			return GUARD_STAGE_QUOTA;
	}
	return GUARD_STAGE_LIMIT;
}

/* Returns the table of the previous limit with this name, if max_keys is unchanged. */
static struct limit_table *table_before(const struct guard_make *make, const struct limit *limit)
{
	struct guard_rule *rule;

	for (size_t i = 0; (rule = guard_before(make, limit->rule.kind, i)); i++) {
		const struct limit *before = CONTAINER_OF(rule, struct limit, rule);
		if (before->table && before->conf->max_keys == limit->conf->max_keys &&
		    strcmp(before->conf->name, limit->conf->name) == 0)
			return before->table;
	}
	return NULL;
}

static int key_make(const struct guard_make *make, struct limit *limit)
{
	char reterr[sizeof(make->text)];

	if (!limit->conf->key)
		return 0;
	int r = var_compile(edge_vars, span_str(limit->conf->key), &limit->key, reterr);
	if (r < 0)
		return err_pass(r);
	struct limit_table *before = table_before(make, limit);
	if (before)
		limit->table = limit_table_ref(before);
	return before ? 0 : err_pass(limit_table_new(limit->conf->max_keys, &limit->table));
}

/* RateLimit-Policy of draft-ietf-httpapi-ratelimit-headers-11, 3. */
static int policy_make(struct limit *limit)
{
	const struct limit_conf *conf = limit->conf;
	int64_t n = (int64_t)limit->rate.burst + 1;
	int r = conf->concurrent
			? asprintf(&limit->policy, "\"%s\";q=%u;qu=\"concurrent-requests\"",
				   conf->name, conf->concurrent)
			: asprintf(&limit->policy, "\"%s\";q=%lld;w=%lld", conf->name, (long long)n,
				   (long long)limit_seconds(n * limit->rate.interval_ns));

	if (r < 0)
		limit->policy = NULL;
	return r < 0 ? err_new(-ENOMEM) : 0;
}

static int limit_make(struct guard_make *make, const struct limit_conf *conf)
{
	struct limit *limit = calloc(1, sizeof(*limit));

	if (!limit)
		return err_new(-ENOMEM);
	limit->rule.kind = kind_of(conf);
	limit->conf = conf;
	if (conf->rate_per_s > 0)
		limit->rate = (struct limit_rate){ (int64_t)llround((double)(MS_PER_S * NS_PER_MS) /
								    conf->rate_per_s),
						   conf->burst };
	limit->mark = guard_mark(make, conf->name, conf->dry_run);
	int r = limit->mark ? key_make(make, limit) : err_new(-ENOMEM);
	if (r == 0)
		r = policy_make(limit);
	if (r == 0)
		r = guard_metrics_new(make, conf->name, metric_defs, LIMIT_METRIC_N,
				      &limit->metrics);
	limit->rule.stage = stage_of(limit->key);
	if (r < 0) {
		limit_free(&limit->rule);
		return err_pass(r);
	}
	return err_pass(guard_add(make, &limit->rule));
}

int limit_rules_make(struct guard_make *make)
{
	int r = 0;

	for (size_t i = 0; r == 0 && i < make->conf->n_limits; i++)
		r = limit_make(make, &make->conf->limits[i]);
	return err_pass(r);
}
