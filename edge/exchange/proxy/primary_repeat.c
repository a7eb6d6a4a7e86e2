/* SPDX-License-Identifier: Apache-2.0
 *
 * primary_repeat: the error is set aside, and the read alternates between attempts at the primary
 * and waits, during which the exchange has no fetch. The client gets that error if none succeeds.
 *
 * A database manager such as Patroni claims the primary while the old database shuts down, and
 * before the new one is promoted. An application's errors therefore begin before the edge learns
 * of a switchover, and end after it has learned of the new primary.
 */
#include "edge/exchange/proxy/primary_repeat.h"

#include "core/base/hash.h"
#include "core/base/obj.h"
#include "edge/exchange/proxy/relay.h"
#include "edge/exchange/proxy/repeat.h"
#include "edge/exchange/rescue/primary_out.h"
#include "edge/exchange/rescue/rescue_out.h"
#include "edge/exchange/rescue/rescue_request.h"
#include "edge/exchange/telemetry/error_steering_sample.h"
#include "edge/outcome/outcome_recorder.h"
#include "edge/rescue/target_selection.h"

#define PRIMARY_REPEAT_KIND OBJ_KIND('p', 'r', 'e', 'p')

enum {
	SHUTDOWN_MS = 1750,  /* from the first error until the old primary's check fails */
	PROMOTION_MS = 3000, /* from the new primary's claim until its application works */
	POLL_MS = 50,
	BACKOFF_MS = 250, /* times the number of attempts */
	CLIENT_BYTES = 8, /* an IPv4 address, or an IPv6 /64 */
};

struct primary_repeat {
	uint32_t kind;
	struct exchange *x;
	struct repeat_keys keys;
	struct held_error {
		struct relay_attempt attempt; /* its fetch is NULL if nothing is held */
		/* What the exchange knew of that attempt: */
		struct rescue_out *rescue;
		struct primary_out *primary;
		bool (*try_stale)(struct exchange *x);
		bool is_rescued_out;
	} held;
	mono_t first_failed_at, tried_at;
	uint64_t charged_bytes; /* to `hold_memory`, during a wait */
	uint32_t n_attempts;
	bool is_attempting, has_ended;
	bool is_standing_in; /* another region has the read in place of the primary */
	struct loop_timer timer;
	struct exchange_cleanup cleanup;
};

static struct primary_route *primary_route_of(const struct exchange *x)
{
	return rescue_targets_primary(x->config->rescue_targets, exchange_service_at(x));
}

static bool is_within(const struct exchange *x, mono_t since, int64_t ms)
{
	return since.ns && mono_before(loop_now(x->ctx->loop), mono_add_ms(since, ms));
}

/* ---- the error that is set aside ---- */

static void on_held_error_body(void *arg, struct chain *body, bool end)
{
	(void)arg, (void)body, (void)end;
}

static void on_held_error_failed(void *arg, enum close_reason reason)
{
	OBJ_CAST(struct primary_repeat, arg, PRIMARY_REPEAT_KIND)->held.attempt.failure = reason;
}

static void end_attempt(struct exchange *x)
{
	fetch_leave(TAKE(x->fetch));
	x->rescue = NULL;
	x->primary = NULL;
	x->try_stale = NULL;
	x->is_rescued_out = false;
}

/* An earlier error is kept in its place. */
static void hold_error(struct primary_repeat *repeat, struct http_head *head, bool end)
{
	static const struct fetch_events events = { .on_body = on_held_error_body,
						    .on_failed = on_held_error_failed };
	struct exchange *x = repeat->x;

	if (!repeat->held.attempt.fetch) {
		repeat->held = (struct held_error){ { TAKE(x->fetch), head, end, REASON_DONE },
						    x->rescue,
						    x->primary,
						    x->try_stale,
						    x->is_rescued_out };
		fetch_hand_over(repeat->held.attempt.fetch, x->upstream, &events, repeat);
	}
	end_attempt(x);
	outcome_on_error_held(x);
}

/* It can end the exchange. */
static void resume_error(struct primary_repeat *repeat)
{
	struct exchange *x = repeat->x;
	const struct held_error held = repeat->held;

	repeat->held.attempt.fetch = NULL;
	x->rescue = held.rescue;
	x->primary = held.primary;
	x->try_stale = held.try_stale;
	x->is_rescued_out = held.is_rescued_out;
	relay_resume(x, &held.attempt);
}

static void end_charge(struct primary_repeat *repeat)
{
	primary_route_of(repeat->x)->held_bytes -= repeat->charged_bytes;
	repeat->charged_bytes = 0;
}

static void release_error(void *arg)
{
	struct primary_repeat *repeat = OBJ_CAST(struct primary_repeat, arg, PRIMARY_REPEAT_KIND);

	end_charge(repeat);
	loop_timer_stop(&repeat->timer);
	fetch_leave(TAKE(repeat->held.attempt.fetch));
}

/* ---- attempts and waits ---- */

static void attempt_at_primary(struct primary_repeat *repeat)
{
	struct exchange *x = repeat->x;

	repeat->tried_at = loop_now(x->ctx->loop);
	repeat->n_attempts++;
	repeat->is_attempting = true;
	if (primary_out_repeat(x, primary_repeat_budget_is_flooded(primary_route_of(x)->repeats)))
		(void)step_fetch(x);
	else
		exchange_refuse(x, REASON_MEMORY);
}

/* Without an error to deliver, the read starts again as an ordinary one. It can end the exchange.
 */
static void end_repeats(struct primary_repeat *repeat)
{
	struct exchange *x = repeat->x;

	repeat->has_ended = true;
	if (repeat->held.attempt.fetch)
		resume_error(repeat);
	else if (rescue_out_decide(x, false))
		(void)step_fetch(x);
	else
		exchange_refuse(x, REASON_RESCUE_DECLINED);
}

enum repeat_step { REPEAT_STEP_WAIT, REPEAT_STEP_ATTEMPT, REPEAT_STEP_END };

static enum repeat_step step_with_primary(const struct primary_repeat *repeat)
{
	const struct exchange *x = repeat->x;
	const struct primary_route *route = primary_route_of(x);

	if (mono_before(repeat->tried_at, route->changed_at))
		return REPEAT_STEP_ATTEMPT;
	if (primary_repeat_budget_is_broken(route->repeats, repeat->keys, loop_now(x->ctx->loop)))
		return REPEAT_STEP_END;
	if (!route->has_moved || !is_within(x, route->changed_at, PROMOTION_MS))
		return is_within(x, repeat->first_failed_at,
				 SHUTDOWN_MS + x->service->conf->primary.interval_ms)
			       ? REPEAT_STEP_WAIT
			       : REPEAT_STEP_END;
	return is_within(x, repeat->tried_at, (int64_t)BACKOFF_MS * repeat->n_attempts)
		       ? REPEAT_STEP_WAIT
		       : REPEAT_STEP_ATTEMPT;
}

/* False: `hold_memory` is used up. The error occupies a connection to its origin, and so is given
 * up if other requests need that, or the wait may be long. */
static bool continue_wait(struct primary_repeat *repeat)
{
	struct exchange *x = repeat->x;
	const struct fetch *held = repeat->held.attempt.fetch;

	if (held && (primary_route_of(x)->way == PRIMARY_WAY_HOLD ||
		     (!fetch_has_ended(held) && fetch_pool_has_waiters(held))))
		release_error(repeat);
	repeat->charged_bytes = primary_out_charge(x);
	if (repeat->charged_bytes)
		loop_timer_set(&repeat->timer, mono_add_ms(loop_now(x->ctx->loop), POLL_MS));
	return repeat->charged_bytes != 0;
}

static void on_primary_repeat_timer(void *arg)
{
	struct primary_repeat *repeat = OBJ_CAST(struct primary_repeat, arg, PRIMARY_REPEAT_KIND);
	struct exchange *x = repeat->x;
	const struct primary_route *route = primary_route_of(x);
	const int64_t hold_ms = x->service->conf->primary.hold_ms;
	const mono_t now = loop_now(x->ctx->loop);
	enum repeat_step step = REPEAT_STEP_END;

	if (!is_within(x, repeat->first_failed_at, hold_ms)) {
		step = REPEAT_STEP_END;
	} else if (primary_out_is_reachable(x)) {
		step = step_with_primary(repeat);
		if (step == REPEAT_STEP_END)
			primary_repeat_budget_mark_broken(route->repeats, repeat->keys, now);
	} else if (route->way == PRIMARY_WAY_HOLD && is_within(x, route->changed_at, hold_ms)) {
		step = REPEAT_STEP_WAIT;
	}
	end_charge(repeat);
	if (step == REPEAT_STEP_WAIT && continue_wait(repeat))
		return;
	if (step == REPEAT_STEP_ATTEMPT)
		attempt_at_primary(repeat);
	else
		end_repeats(repeat);
}

static void await_switchover(struct primary_repeat *repeat)
{
	loop_timer_set(&repeat->timer, loop_now(repeat->x->ctx->loop));
}

/* ---- events of the exchange ---- */

static bool is_repeatable_read(const struct exchange *x)
{
	return http_method_is_safe(x->request->method) && x->request->body == HTTP_BODY_NONE &&
	       x->route->conf->proxy.repeat;
}

bool primary_repeat_may_follow(const struct exchange *x)
{
	return x->service->conf->primary.set && x->config->rescue_targets && !x->is_probe &&
	       x->route->conf->primary != ROUTE_PRIMARY_IGNORE && is_repeatable_read(x) &&
	       primary_out_is_at_replica(x);
}

static bool may_repeat_at_primary(const struct exchange *x)
{
	return is_repeatable_read(x) && !x->from_edge && !primary_out_is_write(x) &&
	       rescue_request_is_possible(x);
}

/* A shared cache passes an error on only within its region. */
static bool is_from_primary(const struct exchange *x)
{
	const struct primary_route *route = primary_route_of(x);

	if (primary_out_is_routed(x))
		return true;
	if (x->is_rescued_out)
		return route->target && rescue_out_detour(x)->pool == &route->target->pool;
	return route->way == PRIMARY_WAY_HERE;
}

static struct repeat_keys repeat_keys_of(const struct exchange *x)
{
	const struct span ip = addr_ip(x->client.addr);
	const struct span client = span_first(ip, MIN(ip.len, (size_t)CLIENT_BYTES));
	uint32_t kind = outcome_keys(x).kind;

	return (struct repeat_keys){ {
		[REPEAT_BY_URL] = (uint32_t)hash_keyed(x->request->target) ^ kind,
		[REPEAT_BY_CLIENT] = (uint32_t)hash_keyed(client),
		[REPEAT_BY_KIND] = kind,
	} };
}

/* NULL: the arena is full. */
static struct primary_repeat *primary_repeat_of(struct exchange *x)
{
	if (x->primary_repeat)
		return x->primary_repeat;
	struct primary_repeat *repeat = ARENA_NEW(x->arena, struct primary_repeat);

	if (!repeat)
		return NULL;
	*repeat = (struct primary_repeat){
		.kind = PRIMARY_REPEAT_KIND,
		.x = x,
		.keys = repeat_keys_of(x),
		.first_failed_at = loop_now(x->ctx->loop),
		.tried_at = x->began_at,
		.cleanup = { release_error, release_error, .arg = repeat },
	};
	loop_timer_init(&repeat->timer, x->ctx->loop, on_primary_repeat_timer, repeat);
	exchange_add_cleanup(x, &repeat->cleanup);
	primary_repeat_budget_advance(primary_route_of(x)->repeats, outcome_origin_rps(x),
				      repeat->first_failed_at);
	return x->primary_repeat = repeat;
}

static void count_attempt(struct primary_repeat *repeat, bool is_served)
{
	const struct exchange *x = repeat->x;

	primary_repeat_budget_add(primary_route_of(x)->repeats, repeat->keys, is_served,
				  loop_now(x->ctx->loop));
}

static bool on_attempt_head(struct primary_repeat *repeat, struct http_head *head, bool end)
{
	bool is_served = outcome_of_status(head->status) != OUTCOME_ERROR;

	repeat->is_attempting = false;
	count_attempt(repeat, is_served);
	if (is_served) {
		release_error(repeat);
		outcome_on_served_by_primary(repeat->x);
		return false;
	}
	hold_error(repeat, head, end);
	await_switchover(repeat);
	return true;
}

static bool is_in_budget(const struct primary_repeat *repeat)
{
	return primary_repeat_budget_allows(primary_route_of(repeat->x)->repeats, repeat->keys,
					    loop_now(repeat->x->ctx->loop));
}

static bool goes_to_primary_first(const struct primary_repeat *repeat)
{
	const struct exchange *x = repeat->x;

	return !repeat->n_attempts && primary_out_is_reachable(x) && !is_from_primary(x) &&
	       is_in_budget(repeat);
}

/* It has the contract of repeat_on_head(). In place of the primary, another region has the
 * primary's budget, because one broken URL can use up that of error steering. */
static bool repeat_in_other_region(struct primary_repeat *repeat, struct http_head *head, bool end)
{
	struct exchange *x = repeat->x;

	if (primary_out_is_reachable(x) || !is_in_budget(repeat))
		return repeat_on_head(x, head, end);
	repeat->is_standing_in = true;
	if (repeat_error(x, head, end, true))
		return true;
	repeat->is_standing_in = false;
	return false;
}

/* If a repeat in another region fails, its first error comes here again. */
bool primary_repeat_on_head(struct exchange *x, struct http_head *head, bool end)
{
	struct primary_repeat *repeat = x->primary_repeat;
	const bool is_error = outcome_of_status(head->status) == OUTCOME_ERROR;

	if (repeat && repeat->is_attempting)
		return on_attempt_head(repeat, head, end);
	if (repeat && repeat->is_standing_in) {
		repeat->is_standing_in = false;
		count_attempt(repeat, !is_error);
	}
	/* A read whose token has found no primary is an ordinary one. */
	if (is_error && !primary_out_is_routed(x))
		x->primary = NULL;
	if (!is_error || !may_repeat_at_primary(x) || rescue_out_awaits_repeat(x))
		return repeat_on_head(x, head, end);
	repeat = primary_repeat_of(x);
	if (!repeat)
		return repeat_on_head(x, head, end);
	if (repeat->has_ended) /* the primary may have been lost during the wait */
		return !primary_out_is_reachable(x) && repeat_in_other_region(repeat, head, end);
	bool is_for_primary = goes_to_primary_first(repeat);

	/* A trial must be compared with the region that its kind is forwarded to. */
	if ((!is_for_primary || rescue_out_is_trial(x)) &&
	    repeat_in_other_region(repeat, head, end))
		return true;
	hold_error(repeat, head, end);
	if (is_for_primary)
		attempt_at_primary(repeat);
	else
		await_switchover(repeat);
	return true;
}

bool primary_repeat_on_failure(struct exchange *x, enum close_reason reason)
{
	struct primary_repeat *repeat = x->primary_repeat;

	if (!repeat || !repeat->is_attempting)
		return false;
	repeat->is_attempting = false;
	if (reason != REASON_RESCUE_DECLINED)
		count_attempt(repeat, false);
	end_attempt(x);
	if (repeat->held.attempt.fetch)
		resume_error(repeat); /* another region may serve it */
	else
		await_switchover(repeat);
	return true;
}
