/* SPDX-License-Identifier: Apache-2.0
 *
 * limit_requests: so many requests in a time. Those that come before their time pass at once, or
 * wait for it, or are refused when they are more than the burst.
 */
#include "core/base/obj.h"
#include "edge/guard/limit.h"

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

const struct guard_kind limit_requests_kind = { .word = "rate",
						.admit = requests_admit,
						.cancel = requests_cancel,
						.free = limit_free,
						.share = limit_share };
