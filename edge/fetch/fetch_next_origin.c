/* SPDX-License-Identifier: Apache-2.0
 *
 * fetch_next_origin: picks the origin for each try, and queues the fetch while all are full. After
 * a failure, a listed status or a timeout, an untried origin is next, if retry.h allows it. A
 * response is discarded only once another origin has been picked.
 *
 * A stale keep-alive connection is not the origin's fault: the try repeats on a new connection.
 */
#include "core/base/error.h"
#include "edge/fetch/fetch_priv.h"
#include "edge/http/connection_auth.h"
#include "edge/http/edge_metrics.h"

static void fetch_on_timer(void *arg);
static void fetch_go_on(struct fetch_try *try, enum pool_outcome outcome);

/* Reports the failure at the end of this loop iteration. */
static void fetch_fail_later(struct fetch *fetch, enum close_reason reason)
{
	MUST(fetch->state == FETCH_IDLE);
	fetch->reason = reason;
	loop_defer_soon(fetch->env->loop, &fetch->task);
}

/* ---- retry policy ---- */

static enum retry_verdict judge(const struct fetch *fetch, enum retry_cause cause, unsigned status)
{
	const struct retry_case what = { .cause = cause,
					 .status = status,
					 .method = fetch->request->method,
					 .n_tries = fetch->n_tries,
					 .body_lost = fetch->body.lost };

	return (enum retry_verdict)retry_judge(&fetch->pool->retry, &what);
}

bool fetch_affords(const struct fetch_try *try, enum retry_verdict verdict)
{
	struct fetch *fetch = try->fetch;
	struct exchange_pool *pool = fetch->pool;

	if (!fetch_try_has_room(try, true))
		return false;
	if (verdict != RETRY_COSTS ||
	    retry_budget_take(&pool->budget, &pool->retry, loop_now(fetch->env->loop)))
		return true;
	metric_add(fetch->env->metrics, EDGE_METRIC_RETRIES_OVER_BUDGET, 1);
	return false;
}

/* ---- wait queue ---- */

void fetch_wait_end(struct fetch *fetch)
{
	struct metric_block *metrics = fetch->env->metrics;
	int64_t waited_us = mono_diff_us(loop_now(fetch->env->loop), fetch->place.since);

	queue_leave(&fetch->place);
	metric_move(metrics, EDGE_METRIC_QUEUE_WAITING, -1);
	metric_observe_us(metrics, EDGE_METRIC_QUEUE_TIME, (uint64_t)waited_us);
}

static bool on_seat(void *arg)
{
	struct fetch *fetch = OBJ_CAST(struct fetch, arg, FETCH_KIND);
	struct fetch_try *try = fetch_free_try(fetch);
	enum pool_outcome outcome = fetch_pick(try);

	if (outcome == POOL_ALL_BUSY)
		return false;
	fetch_wait_end(fetch);
	fetch_goto(fetch, FETCH_IDLE);
	fetch_go_on(try, outcome);
	return true;
}

static void on_late(void *arg)
{
	struct fetch *fetch = OBJ_CAST(struct fetch, arg, FETCH_KIND);

	fetch_wait_end(fetch);
	fetch_goto(fetch, FETCH_IDLE);
	fetch_fail_later(fetch, REASON_QUEUE_TIMEOUT);
}

/* A sticky, pinned or retried request can use only some origins. */
static bool fetch_is_choosy(const struct fetch *fetch)
{
	return fetch->choice.sticky || fetch->choice.pinned || fetch->tried.n;
}

static void fetch_wait(struct fetch *fetch)
{
	struct queue *queue = fetch->pool->queue;

	fetch->place = (struct queue_place){ .choosy = fetch_is_choosy(fetch),
					     .on_seat = on_seat,
					     .on_late = on_late,
					     .arg = fetch };
	if (!queue || queue_enter(queue, &fetch->place) == QUEUE_FULL) {
		fetch_fail_later(fetch, REASON_ORIGINS_BUSY);
		return;
	}
	metric_move(fetch->env->metrics, EDGE_METRIC_QUEUE_WAITING, 1);
	fetch_goto(fetch, FETCH_QUEUE);
}

/* ---- one try ---- */

struct fetch_try *fetch_free_try(struct fetch *fetch)
{
	bool is_first = fetch->tries[0].state == FETCH_TRY_NONE;

	return &fetch->tries[is_first ? 0 : 1];
}

enum pool_outcome fetch_pick(struct fetch_try *try)
{
	struct fetch *fetch = try->fetch;

	MUST(try->state == FETCH_TRY_NONE && !try->pick.pool);
	int outcome = pool_pick(fetch->pool->pool, &fetch->choice, &fetch->tried,
				loop_now(fetch->env->loop), &try->pick);

	if (outcome == POOL_PICKED) {
		origin_ref(try->pick.origin);
		origin_unref(try->origin);
		try->origin = try->pick.origin;
	}
	return (enum pool_outcome)outcome;
}

/* Arms the hedge delay or the per-try timeout. */
static void timer_set(struct fetch *fetch, bool may_hedge)
{
	const struct retry_rules *rules = &fetch->pool->retry;
	struct loop *loop = fetch->env->loop;
	int64_t hedge_us = may_hedge ? fetch_hedge_delay_us(fetch) : 0;
	bool may_repeat = rules->try_timeout_ms && fetch->n_tries < rules->max_tries;

	fetch->hedges = hedge_us > 0;
	if (!fetch->hedges && !may_repeat)
		return;
	if (!fetch->timer.loop)
		loop_timer_init(&fetch->timer, loop, fetch_on_timer, fetch);
	loop_timer_set(&fetch->timer, fetch->hedges
					      ? mono_add_us(loop_now(loop), hedge_us)
					      : mono_add_ms(loop_now(loop), rules->try_timeout_ms));
}

/* Returns false if the try failed at once. */
static bool try_begin(struct fetch *fetch, struct fetch_try *try)
{
	if (fetch->n_tries++) {
		metric_add(fetch->env->metrics, EDGE_METRIC_ORIGIN_RETRIES, 1);
		fetch_body_again(fetch);
	}
	fetch->try = try;
	fetch->reason = fetch_try_begin(try);
	if (fetch->reason != REASON_DONE)
		return false;
	fetch_goto(fetch, FETCH_TRY);
	if (fetch->pool->retry.try_timeout_ms || fetch->pool->latencies)
		timer_set(fetch, fetch->pool->latencies);
	return true;
}

void fetch_try_over(struct fetch_try *try)
{
	struct fetch *fetch = try->fetch;

	fetch_try_end(try, fetch_try_result(fetch->reason));
	pool_tried_add(&fetch->tried, origin_own_id(try->origin));
}

/* An open circuit breaker does not count as a try, while fetch->tried has space for the origin. */
static bool passed_over(struct fetch *fetch)
{
	if (fetch->reason != REASON_BREAKER_OPEN || fetch->tried.n == POOL_MAX_TRIED)
		return false;
	fetch->n_tries--;
	return true;
}

/* IDLE: starts the try, queues the fetch or fails it, depending on the pick's outcome. */
static void fetch_go_on(struct fetch_try *try, enum pool_outcome outcome)
{
	struct fetch *fetch = try->fetch;

	while (outcome == POOL_PICKED) {
		if (try_begin(fetch, try))
			return;
		fetch_try_over(try);
		if (!passed_over(fetch) &&
		    judge(fetch, retry_cause_of(fetch->reason, true), 0) == RETRY_NOT) {
			fetch_fail_later(fetch, fetch->reason);
			return;
		}
		outcome = fetch_pick(try);
	}
	if (outcome == POOL_ALL_BUSY)
		fetch_wait(fetch);
	else /* when all were tried, the last failure's reason stays */
		fetch_fail_later(fetch,
				 outcome == POOL_ALL_DOWN ? REASON_NO_ORIGIN : fetch->reason);
}

/* ---- first try and retries ---- */

void fetch_next(struct fetch *fetch)
{
	struct exchange_pool *pool = fetch->pool;
	struct fetch_try *try = fetch_free_try(fetch);

	fetch->logs_in = connection_auth_in_request(fetch->request);
	fetch->choice.pinned = pins_origin_id(&fetch->client, pool->conf->name);
	bool behind = pool->queue && !fetch_is_choosy(fetch) && queue_has_line(pool->queue);
	if (pool->retry.repeats || pool->latencies)
		retry_budget_count(&pool->budget, loop_now(fetch->env->loop));
	/* A new request must not overtake queued ones. */
	fetch_go_on(try, behind ? POOL_ALL_BUSY : fetch_pick(try));
}

void fetch_turn(struct fetch *fetch, const struct fetch_detour *detour)
{
	MUST(fetch->state == FETCH_IDLE && !fetch->body.lost);
	if (fetch->timer.loop)
		loop_timer_stop(&fetch->timer);
	fetch->pool = detour->pool;
	fetch->request = detour->request;
	fetch->n_tries_before += fetch->n_tries;
	fetch->n_tries = 0;
	fetch->tried.n = 0;
	fetch->touched = false;
	fetch_body_again(fetch);
	fetch_body_hold(fetch);
	fetch_next(fetch);
}

/* Replaces an active try by one at another origin. False: there is none, or no retry is allowed. */
static bool replace(struct fetch_try *try, enum retry_cause cause, unsigned status)
{
	struct fetch *fetch = try->fetch;
	struct fetch_try *next = fetch_free_try(fetch);
	enum retry_verdict verdict = judge(fetch, cause, status);

	if (verdict == RETRY_NOT || fetch->spoken)
		return false;
	if (fetch->choice.pinned && !fetch->logs_in)
		return false; /* the login is on this connection: another origin would answer 401 */
	pool_tried_add(&fetch->tried, origin_own_id(try->origin));
	if (fetch_pick(next) != POOL_PICKED)
		return false;
	if (!fetch_affords(next, verdict)) {
		fetch_try_end(next, POOL_LEFT);
		return false;
	}
	fetch_try_drop(try, cause == RETRY_TIMEOUT ? POOL_BROKEN : POOL_LEFT);
	fetch_goto(fetch, FETCH_IDLE);
	fetch_body_hold(fetch); /* as after a failed try */
	fetch_go_on(next, POOL_PICKED);
	return true;
}

bool fetch_passes_on(struct fetch_try *try, unsigned status)
{
	if (fetch_other_try(try))
		return fetch_hedge_passes_on(try, status);
	return replace(try, RETRY_STATUS, status);
}

static void fetch_on_timer(void *arg)
{
	struct fetch *fetch = OBJ_CAST(struct fetch, arg, FETCH_KIND);

	if (fetch->state != FETCH_TRY || fetch_other_try(fetch->try))
		return;
	if (fetch->hedges) {
		fetch_hedge(fetch);
		timer_set(fetch, false);
	} else if (fetch->body.held && !fetch->body.whole) {
		timer_set(fetch, false); /* the client is slow, not the origin */
	} else {
		(void)replace(fetch->try, RETRY_TIMEOUT, 0);
	}
}

/* Repeats the try if its keep-alive connection was stale, which is not the origin's fault. */
static bool second_chance(struct fetch_try *try, enum retry_cause cause)
{
	struct fetch *fetch = try->fetch;

	if (!try->on_kept || cause != RETRY_REFUSED_STREAM || fetch->body.lost)
		return false;
	metric_add(fetch->env->metrics, EDGE_METRIC_ORIGIN_RETRIES, 1);
	fetch_body_again(fetch);
	fetch->reason = fetch_try_repeat(try);
	return fetch->reason == REASON_DONE;
}

void fetch_try_failed(struct fetch_try *try, enum close_reason reason, bool untouched)
{
	struct fetch *fetch = try->fetch;
	enum retry_cause cause = retry_cause_of(reason, untouched);

	fetch->reason = reason;
	fetch->touched = !untouched;
	fetch_body_hold(fetch); /* requested body may arrive between two tries */
	if (second_chance(try, cause))
		return;
	struct fetch_try *other = fetch_other_try(try);
	fetch_try_over(try);
	if (other) { /* the other try supplies the response */
		fetch->try = other;
		return;
	}
	fetch_goto(fetch, FETCH_IDLE);
	enum retry_verdict verdict = fetch->spoken ? RETRY_NOT : judge(fetch, cause, 0);
	enum pool_outcome outcome = verdict == RETRY_NOT ? POOL_ALL_TRIED : fetch_pick(try);
	if (outcome == POOL_PICKED && !fetch_affords(try, verdict)) {
		fetch_try_end(try, POOL_LEFT);
		outcome = POOL_ALL_TRIED;
	} else if (outcome == POOL_ALL_BUSY && verdict == RETRY_COSTS) {
		outcome = POOL_ALL_TRIED; /* a full pool gets no duplicate work */
	}
	fetch_go_on(try, outcome);
}

void fetch_try_declined(struct fetch_try *try)
{
	struct requester *requester = TAKE(try->requester);

	requester->ops->cancel(requester);
	try->on_kept = false; /* the connection was not stale */
	fetch_try_failed(try, REASON_RESCUE_DECLINED, true);
}
