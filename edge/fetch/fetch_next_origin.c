/* SPDX-License-Identifier: Apache-2.0
 *
 * fetch_next_origin: picks the origin for each try, and queues the fetch while all are full. After
 * a failure, a listed status or a timeout, an untried origin is next, if retry.h
 * allows it. A response is discarded only once another origin has been picked.
 *
 * A stale keep-alive connection is not the origin's fault: the try repeats on a new connection.
 */
#include "core/base/error.h"
#include "edge/fetch/fetch_priv.h"
#include "edge/http/edge_metrics.h"
#include "edge/http/ntlm_negotiate.h"

static void on_fetch_try_timer(void *arg);
static void fetch_dispatch(struct fetch_try *try, enum pool_outcome outcome);

/* Reports the failure at the end of this loop iteration. */
static void fetch_fail_later(struct fetch *fetch, enum close_reason reason)
{
	MUST(fetch->state == FETCH_IDLE);
	fetch->reason = reason;
	loop_defer_soon(fetch->ctx->loop, &fetch->task);
}

/* ---- retry policy ---- */

static enum retry_verdict fetch_retry_verdict(const struct fetch *fetch, enum retry_cause cause,
					      unsigned status)
{
	const struct retry_attempt attempt = { .cause = cause,
					       .status = status,
					       .method = fetch->request->method,
					       .n_tries = fetch->n_tries,
					       .body_lost = fetch->body.lost };

	return (enum retry_verdict)retry_decide(&fetch->pool->retry, &attempt);
}

bool fetch_admit_retry(const struct fetch_try *try, enum retry_verdict verdict)
{
	struct fetch *fetch = try->fetch;
	struct worker_pool *pool = fetch->pool;

	if (!fetch_breaker_allows(try, true))
		return false;
	if (verdict != RETRY_BUDGETED ||
	    retry_budget_charge(&pool->budget, &pool->retry, loop_now(fetch->ctx->loop)))
		return true;
	metric_add(fetch->ctx->metrics, EDGE_METRIC_RETRIES_OVER_BUDGET, 1);
	return false;
}

/* ---- wait queue ---- */

void fetch_dequeue(struct fetch *fetch)
{
	struct metric_block *metrics = fetch->ctx->metrics;
	int64_t waited_us = mono_diff_us(loop_now(fetch->ctx->loop), fetch->waiter.since);

	wait_queue_leave(&fetch->waiter);
	metric_move(metrics, EDGE_METRIC_QUEUE_WAITING, -1);
	metric_observe_us(metrics, EDGE_METRIC_QUEUE_TIME, (uint64_t)waited_us);
}

static bool on_fetch_capacity(void *arg)
{
	struct fetch *fetch = OBJ_CAST(struct fetch, arg, FETCH_KIND);
	struct fetch_try *try = fetch_unused_try(fetch);
	enum pool_outcome outcome = fetch_pick(try);

	if (outcome == POOL_ALL_BUSY)
		return false;
	fetch_dequeue(fetch);
	fetch_goto(fetch, FETCH_IDLE);
	fetch_dispatch(try, outcome);
	return true;
}

static void on_fetch_queue_timeout(void *arg)
{
	struct fetch *fetch = OBJ_CAST(struct fetch, arg, FETCH_KIND);

	fetch_dequeue(fetch);
	fetch_goto(fetch, FETCH_IDLE);
	fetch_fail_later(fetch, REASON_QUEUE_TIMEOUT);
}

/* A sticky, pinned or retried request can use only some origins. */
static bool fetch_is_restricted(const struct fetch *fetch)
{
	return fetch->pool_req.sticky || fetch->pool_req.pinned || fetch->tried.n;
}

static void fetch_enqueue(struct fetch *fetch)
{
	struct wait_queue *queue = fetch->pool->queue;

	fetch->waiter = (struct wait_queue_entry){ .restricted = fetch_is_restricted(fetch),
						   .on_capacity = on_fetch_capacity,
						   .on_timeout = on_fetch_queue_timeout,
						   .arg = fetch };
	if (!queue || wait_queue_enter(queue, &fetch->waiter) == WAIT_QUEUE_FULL) {
		fetch_fail_later(fetch, REASON_ORIGINS_BUSY);
		return;
	}
	metric_move(fetch->ctx->metrics, EDGE_METRIC_QUEUE_WAITING, 1);
	fetch_goto(fetch, FETCH_QUEUE);
}

/* ---- one try ---- */

struct fetch_try *fetch_unused_try(struct fetch *fetch)
{
	bool is_first = fetch->tries[0].state == FETCH_TRY_NONE;

	return &fetch->tries[is_first ? 0 : 1];
}

enum pool_outcome fetch_pick(struct fetch_try *try)
{
	struct fetch *fetch = try->fetch;

	MUST(try->state == FETCH_TRY_NONE && !try->pick.pool);
	int outcome = pool_pick(fetch->pool->pool, &fetch->pool_req, &fetch->tried,
				loop_now(fetch->ctx->loop), &try->pick);

	if (outcome == POOL_PICKED) {
		origin_ref(try->pick.origin);
		origin_unref(try->origin);
		try->origin = try->pick.origin;
	}
	return (enum pool_outcome)outcome;
}

/* Arms the hedge delay or the per-try timeout. */
static void fetch_arm_timer(struct fetch *fetch, bool may_hedge)
{
	const struct retry_rules *rules = &fetch->pool->retry;
	struct loop *loop = fetch->ctx->loop;
	int64_t hedge_us = may_hedge ? fetch_hedge_delay_us(fetch) : 0;
	bool may_repeat = rules->try_timeout_ms && fetch->n_tries < rules->max_tries;

	fetch->hedges = hedge_us > 0;
	if (!fetch->hedges && !may_repeat)
		return;
	if (!fetch->timer.loop)
		loop_timer_init(&fetch->timer, loop, on_fetch_try_timer, fetch);
	loop_timer_set(&fetch->timer, fetch->hedges
					      ? mono_add_us(loop_now(loop), hedge_us)
					      : mono_add_ms(loop_now(loop), rules->try_timeout_ms));
}

/* Returns false if the try failed at once. */
static bool fetch_launch_try(struct fetch *fetch, struct fetch_try *try)
{
	if (fetch->n_tries++) {
		metric_add(fetch->ctx->metrics, EDGE_METRIC_ORIGIN_RETRIES, 1);
		fetch_body_rewind(fetch);
	}
	fetch->try = try;
	fetch->reason = fetch_try_begin(try);
	if (fetch->reason != REASON_DONE)
		return false;
	fetch_goto(fetch, FETCH_TRY);
	if (fetch->pool->retry.try_timeout_ms || fetch->pool->latencies)
		fetch_arm_timer(fetch, fetch->pool->latencies);
	return true;
}

void fetch_try_end_failed(struct fetch_try *try)
{
	struct fetch *fetch = try->fetch;

	fetch_try_end(try, fetch_try_result(fetch->reason));
	pool_tried_add(&fetch->tried, origin_get_id(try->origin));
}

/* An open circuit breaker does not count as a try, while fetch->tried has space for the origin. */
static bool fetch_skip_open_breaker(struct fetch *fetch)
{
	if (fetch->reason != REASON_BREAKER_OPEN || fetch->tried.n == POOL_MAX_TRIED)
		return false;
	fetch->n_tries--;
	return true;
}

/* IDLE: starts the try, queues the fetch or fails it, depending on the pick's outcome. */
static void fetch_dispatch(struct fetch_try *try, enum pool_outcome outcome)
{
	struct fetch *fetch = try->fetch;

	while (outcome == POOL_PICKED) {
		if (fetch_launch_try(fetch, try))
			return;
		fetch_try_end_failed(try);
		if (!fetch_skip_open_breaker(fetch) &&
		    fetch_retry_verdict(fetch, retry_cause_of(fetch->reason, true), 0) ==
			    RETRY_DENIED) {
			fetch_fail_later(fetch, fetch->reason);
			return;
		}
		outcome = fetch_pick(try);
	}
	if (outcome == POOL_ALL_BUSY)
		fetch_enqueue(fetch);
	else /* when all were tried, the last failure's reason stays */
		fetch_fail_later(fetch,
				 outcome == POOL_ALL_DOWN ? REASON_NO_ORIGIN : fetch->reason);
}

/* ---- first try and retries ---- */

void fetch_start_tries(struct fetch *fetch)
{
	struct worker_pool *pool = fetch->pool;
	struct fetch_try *try = fetch_unused_try(fetch);

	fetch->has_conn_auth = connection_auth_in_request(fetch->request);
	fetch->pool_req.pinned = pins_origin_id(&fetch->client, pool->conf->name);
	bool behind =
		pool->queue && !fetch_is_restricted(fetch) && wait_queue_has_backlog(pool->queue);
	if (pool->retry.may_duplicate || pool->latencies)
		retry_budget_count(&pool->budget, loop_now(fetch->ctx->loop));
	/* A new request must not overtake queued ones. */
	fetch_dispatch(try, behind ? POOL_ALL_BUSY : fetch_pick(try));
}

void fetch_fall_back(struct fetch *fetch, const struct fetch_fallback *fallback)
{
	MUST(fetch->state == FETCH_IDLE && !fetch->body.lost);
	if (fetch->timer.loop)
		loop_timer_stop(&fetch->timer);
	fetch->pool = fallback->pool;
	fetch->request = fallback->request;
	fetch->n_tries_before += fetch->n_tries;
	fetch->n_tries = 0;
	fetch->tried.n = 0;
	fetch->touched = false;
	fetch_body_rewind(fetch);
	fetch_body_retain(fetch);
	fetch_start_tries(fetch);
}

/* Replaces an active try by one at another origin. False: there is none, or no retry is allowed. */
static bool fetch_replace_try(struct fetch_try *try, enum retry_cause cause, unsigned status)
{
	struct fetch *fetch = try->fetch;
	struct fetch_try *next = fetch_unused_try(fetch);
	enum retry_verdict verdict = fetch_retry_verdict(fetch, cause, status);

	if (verdict == RETRY_DENIED || fetch->sent_interim)
		return false;
	if (fetch->pool_req.pinned && !fetch->has_conn_auth)
		return false; /* the login is on this connection: another origin would answer 401 */
	pool_tried_add(&fetch->tried, origin_get_id(try->origin));
	if (fetch_pick(next) != POOL_PICKED)
		return false;
	if (!fetch_admit_retry(next, verdict)) {
		fetch_try_end(next, POOL_CANCELLED);
		return false;
	}
	fetch_try_cancel(try, cause == RETRY_TIMEOUT ? POOL_BROKEN : POOL_CANCELLED);
	fetch_goto(fetch, FETCH_IDLE);
	fetch_body_retain(fetch); /* as after a failed try */
	fetch_dispatch(next, POOL_PICKED);
	return true;
}

bool fetch_retry_status(struct fetch_try *try, unsigned status)
{
	if (fetch_other_try(try))
		return fetch_hedge_discard(try, status);
	return fetch_replace_try(try, RETRY_STATUS, status);
}

static void on_fetch_try_timer(void *arg)
{
	struct fetch *fetch = OBJ_CAST(struct fetch, arg, FETCH_KIND);

	if (fetch->state != FETCH_TRY || fetch_other_try(fetch->try))
		return;
	if (fetch->hedges) {
		fetch_hedge(fetch);
		fetch_arm_timer(fetch, false);
	} else if (fetch->body.buffer && !fetch->body.complete) {
		fetch_arm_timer(fetch, false); /* the client is slow, not the origin */
	} else {
		(void)fetch_replace_try(fetch->try, RETRY_TIMEOUT, 0);
	}
}

/* Repeats the try if its keep-alive connection was stale, which is not the origin's fault. */
static bool retry_stale_conn(struct fetch_try *try, enum retry_cause cause)
{
	struct fetch *fetch = try->fetch;

	if (!try->reused || cause != RETRY_REFUSED_STREAM || fetch->body.lost)
		return false;
	metric_add(fetch->ctx->metrics, EDGE_METRIC_ORIGIN_RETRIES, 1);
	fetch_body_rewind(fetch);
	fetch->reason = fetch_try_repeat(try);
	return fetch->reason == REASON_DONE;
}

void fetch_try_failed(struct fetch_try *try, enum close_reason reason, bool untouched)
{
	struct fetch *fetch = try->fetch;
	enum retry_cause cause = retry_cause_of(reason, untouched);

	fetch->reason = reason;
	fetch->touched = !untouched;
	fetch_body_retain(fetch); /* requested body may arrive between two tries */
	if (retry_stale_conn(try, cause))
		return;
	struct fetch_try *other = fetch_other_try(try);
	fetch_try_end_failed(try);
	if (other) { /* the other try supplies the response */
		fetch->try = other;
		return;
	}
	fetch_goto(fetch, FETCH_IDLE);
	enum retry_verdict verdict =
		fetch->sent_interim ? RETRY_DENIED : fetch_retry_verdict(fetch, cause, 0);
	enum pool_outcome outcome = verdict == RETRY_DENIED ? POOL_ALL_TRIED : fetch_pick(try);
	if (outcome == POOL_PICKED && !fetch_admit_retry(try, verdict)) {
		fetch_try_end(try, POOL_CANCELLED);
		outcome = POOL_ALL_TRIED;
	} else if (outcome == POOL_ALL_BUSY && verdict == RETRY_BUDGETED) {
		outcome = POOL_ALL_TRIED; /* a full pool gets no duplicate work */
	}
	fetch_dispatch(try, outcome);
}

void fetch_try_declined(struct fetch_try *try)
{
	struct requester *requester = TAKE(try->requester);

	requester->ops->cancel(requester);
	try->reused = false; /* the connection was not stale */
	fetch_try_failed(try, REASON_RESCUE_DECLINED, true);
}
