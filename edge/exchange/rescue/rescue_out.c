/* SPDX-License-Identifier: Apache-2.0
 *
 * rescue_out: tries the rescue targets in order. The local origins come first, or last if their
 * failure is not the reason for forwarding.
 */
#include "edge/exchange/rescue/rescue_out.h"

#include "core/base/obj.h"
#include "edge/exchange/rescue/rescue_request.h"
#include "edge/exchange/telemetry/error_steering_sample.h"
#include "edge/exchange/telemetry/fatal_request.h"
#include "edge/http/edge_metrics_list.h"
#include "edge/outcome/outcome_recorder.h"
#include "edge/rescue/target_selection.h"

/* In the order of their metrics. */
enum rescue_cause {
	RESCUE_OUT_NO_ORIGIN,
	RESCUE_OUT_DRAINED,
	RESCUE_OUT_EXCESS,
	RESCUE_OUT_ERRORS,
	RESCUE_OUT_REPEAT
};

struct rescue_out {
	enum rescue_cause cause;
	enum close_reason local_failure; /* REASON_DONE: none, or the origin has answered */
	bool was_tried_here, is_trial;
	bool has_sought;   /* a target */
	bool was_declined; /* by any target */
	bool has_ended_repeat;
	bool is_repeated;             /* the target has answered with an error */
	struct rescue_out *first;     /* of a repeat: that attempt; NULL: it was at home */
	const char *repeated_in;      /* the region in which a repeat has failed too; or NULL */
	struct rescue_target *target; /* NULL: this region */
	bool is_answered;             /* by the target */
	mono_t sent_at;               /* to the target */
	bool is_deferred;             /* until the cache has missed */
	struct rescue_tried tried;
	struct fetch_fallback detour; /* its request is NULL until it is built */
};

/* ---- eligibility ---- */

static bool rescue_is_allowed(const struct exchange *x)
{
	return !x->from_edge && x->service->conf->rescue && rescue_request_is_possible(x);
}

/* Returns false if the request must never be forwarded. */
static bool rescue_out_begin(struct exchange *x, enum rescue_cause cause)
{
	if (cause != RESCUE_OUT_DRAINED && fatal_request_suspicion(x) >= SUSPICION_FATAL)
		return false;
	if (!x->rescue && rescue_is_allowed(x))
		x->rescue = ARENA_NEW(x->arena, struct rescue_out);
	if (x->rescue)
		x->rescue->cause = cause;
	return x->rescue != NULL;
}

static bool is_experiment(const struct rescue_out *rescue)
{
	return rescue->cause == RESCUE_OUT_ERRORS || rescue->cause == RESCUE_OUT_REPEAT;
}

static void try_next_target(struct exchange *x)
{
	struct rescue_out *rescue = x->rescue;
	struct rescue_target *target = rescue_targets_select(
		x->config->rescue_targets, exchange_service_at(x), x->request->host,
		rescue->cause == RESCUE_OUT_NO_ORIGIN, &rescue->tried);
	/* If a second origin dies with an experiment, its edge lets no third region have it. */
	bool is_suspect = is_experiment(rescue) || fatal_request_suspicion(x);

	if (target && !rescue->detour.request)
		rescue->detour.request = rescue_request_build(
			x, is_suspect ? RESCUE_FOR_EXPERIMENT : RESCUE_FOR_CLIENT,
			PRIMARY_NEED_NONE, x->arena);
	rescue->has_sought = true;
	rescue->sent_at = loop_now(x->ctx->loop);
	rescue->target = rescue->detour.request ? target : NULL;
	x->is_rescued_out = rescue->target != NULL;
	x->is_experiment = is_experiment(rescue);
	rescue->detour.pool = target ? &target->pool : NULL;
}

static bool is_untouched(enum close_reason reason, bool untouched)
{
	return retry_was_unsent(reason) ||
	       retry_cause_of(reason, untouched) == RETRY_REFUSED_STREAM;
}

/* A `retry.on` of the route's own pool also applies between regions. */
static bool rescue_may_retry(const struct exchange *x, enum close_reason reason, bool untouched)
{
	const struct worker_pool *pool = &x->config->pools[x->pool];
	const struct retry_attempt what = { .cause = retry_cause_of(reason, untouched),
					    .method = x->request->method };

	if (is_untouched(reason, untouched))
		return true;
	return pool->conf->retry.n_on && retry_decide(&pool->retry, &what) != RETRY_DENIED;
}

/* ---- causes ---- */

/* True if the region is passive, so that its origins must not get the request. */
static bool rescue_out_is_required(const struct exchange *x)
{
	return rescue_targets_is_passive(x->config->rescue_targets, exchange_service_at(x)) &&
	       !x->from_edge && x->service->conf->rescue && !x->is_probe;
}

/* The order that moves this request, or none. A session moves only with its whole service. */
static struct order order_to_forward(const struct exchange *x)
{
	const struct order order = outcome_order(x), none = { 0 };

	if (order.course != COURSE_TRYING && order.course != COURSE_AWAY)
		return none;
	if (!rescue_targets_may_forward(x->config->rescue_targets, exchange_service_at(x)))
		return none;
	return order_is_of_service(order) || !exchange_has_session(x) ? order : none;
}

bool rescue_out_does_better(const struct exchange *x)
{
	return order_to_forward(x).course == COURSE_AWAY;
}

static void rescue_out_if_failing(struct exchange *x, bool may_defer)
{
	const struct order order = order_to_forward(x);

	if (!order.key || x->rescue || !rescue_out_begin(x, RESCUE_OUT_ERRORS))
		return;
	x->rescue->is_deferred = may_defer;
	if (may_defer)
		return;
	switch (orders_follow(&x->ctx->outcomes->shared->orders, order, exchange_can_repeat(x),
			      (uint32_t)rng_below(&x->ctx->rng, ORDER_ALL))) {
	case ORDER_STAY:
		x->rescue = NULL;
		break;
	case ORDER_TRY_HERE:
		x->rescue->is_trial = true;
		outcome_on_trial(x, !order.home_share);
		break;
	case ORDER_FORWARD:
		try_next_target(x);
		if (x->is_rescued_out)
			outcome_on_forward(x, order.course == COURSE_TRYING);
		break;
	}
}

bool rescue_out_decide(struct exchange *x, bool may_defer)
{
	const struct rescue_targets *targets = x->config->rescue_targets;
	size_t service = exchange_service_at(x);

	x->rescue = NULL; /* the drain may have ended since it was deferred */
	if (rescue_targets_is_drained(targets, service) &&
	    rescue_out_begin(x, RESCUE_OUT_DRAINED)) {
		x->rescue->is_deferred = may_defer && rescue_targets_serves_hits(targets, service);
		if (!x->rescue->is_deferred)
			try_next_target(x);
	}
	if (outcome_has_orders(x))
		rescue_out_if_failing(x, may_defer);
	return x->is_rescued_out || !rescue_out_is_required(x);
}

bool rescue_out_is_deferred(const struct exchange *x)
{
	return x->rescue && x->rescue->is_deferred;
}

bool rescue_out_is_for_errors(const struct exchange *x)
{
	return x->rescue && x->rescue->cause == RESCUE_OUT_ERRORS && !rescue_out_is_required(x);
}

bool rescue_out_is_trial(const struct exchange *x)
{
	return x->rescue && x->rescue->is_trial;
}

void rescue_out_if_excess(struct exchange *x)
{
	uint32_t excess = rescue_targets_excess(x->config->rescue_targets, exchange_service_at(x));

	if (excess && !x->rescue && rng_below(&x->ctx->rng, BUDGET_SCALE) < excess &&
	    !exchange_has_session(x) && rescue_out_begin(x, RESCUE_OUT_EXCESS))
		try_next_target(x);
}

/* ---- repeats ---- */

/* If the local origins have not had the request, the target's stand in for them. */
static bool is_first_attempt(const struct exchange *x)
{
	const struct rescue_out *rescue = x->rescue;

	if (!x->is_rescued_out)
		return !rescue || !rescue->has_sought;
	if (!rescue || rescue->is_repeated || is_experiment(rescue))
		return false;
	if (fatal_request_suspicion(x))
		return false;
	return !rescue->was_tried_here || retry_was_unsent(rescue->local_failure);
}

static bool may_repeat(const struct exchange *x, bool has_budget)
{
	if (!exchange_can_repeat(x) || !x->ctx->outcomes || !is_first_attempt(x))
		return false;
	if (!rescue_targets_may_repeat(x->config->rescue_targets, exchange_service_at(x)))
		return false;
	if (rescue_out_is_trial(x) || rescue_out_does_better(x))
		return true;
	/* With `primary`, a sticky client has an origin in each region. */
	bool is_bound = x->has_primary ? exchange_has_connection_auth(x) : exchange_has_session(x);

	return !is_bound && (has_budget || outcome_allows_repeat(x));
}

static void return_to_first_target(struct exchange *x, struct rescue_out *first)
{
	x->rescue = first;
	x->is_rescued_out = true;
	x->is_experiment = false;
}

static bool repeat_at_next_target(struct exchange *x)
{
	struct rescue_out *first = TAKE(x->rescue);

	first->is_repeated = true;
	x->is_rescued_out = false;
	if (rescue_out_begin(x, RESCUE_OUT_REPEAT)) {
		x->rescue->first = first;
		x->rescue->tried = first->tried;
		x->rescue->was_tried_here = true;
		try_next_target(x);
	}
	if (x->is_rescued_out)
		return true;
	return_to_first_target(x, first);
	return false;
}

bool rescue_out_repeat(struct exchange *x, unsigned status, bool has_budget)
{
	if (!may_repeat(x, has_budget))
		return false;
	if (x->is_rescued_out)
		return repeat_at_next_target(x);
	if (!rescue_out_begin(x, RESCUE_OUT_REPEAT))
		return false;
	x->rescue->was_tried_here = true;
	try_next_target(x);
	if (x->is_rescued_out)
		outcome_on_repeat(x, status);
	return x->is_rescued_out;
}

bool rescue_out_may_repeat_part(const struct exchange *x, enum close_reason reason)
{
	if (!x->config->rescue_targets || !rescue_is_allowed(x))
		return false;
	if (reason == REASON_ORIGIN_DIED)
		fatal_request_on_harm(x, x->began_at);
	return may_repeat(x, false) && fatal_request_suspicion(x) < SUSPICION_FATAL;
}

bool rescue_out_awaits_repeat(const struct exchange *x)
{
	return x->is_rescued_out && x->rescue && x->rescue->cause == RESCUE_OUT_REPEAT &&
	       !x->rescue->has_ended_repeat;
}

static void end_repeat(struct exchange *x, enum outcome_repeat result)
{
	struct rescue_out *rescue = x->rescue;

	if (rescue->cause != RESCUE_OUT_REPEAT || rescue->has_ended_repeat)
		return;
	rescue->has_ended_repeat = true;
	if (result == REPEAT_FAILED)
		rescue->repeated_in = rescue->target->region;
	outcome_on_repeat_end(x, result);
}

void rescue_out_give_up(struct exchange *x, enum outcome_repeat result)
{
	end_repeat(x, result);
	x->is_rescued_out = false;
}

void rescue_out_resume_first(struct exchange *x)
{
	if (x->rescue->first)
		return_to_first_target(x, x->rescue->first);
}

/* ---- failures ---- */

/* Returns true if the request, which has failed here, goes to another region. */
static bool rescue_after_failure(struct exchange *x, enum close_reason reason, bool untouched)
{
	bool has_died = reason == REASON_ORIGIN_DIED;

	if (has_died)
		fatal_request_on_harm(x, x->began_at);
	if (x->rescue && x->rescue->cause == RESCUE_OUT_REPEAT)
		return false;
	if (rescue_may_retry(x, reason, untouched) ||
	    (has_died && http_method_is_safe(x->request->method) && x->route->conf->proxy.repeat)) {
		if (!rescue_out_begin(x, RESCUE_OUT_NO_ORIGIN))
			return false;
		outcome_on_origin_failure(x);
		x->rescue->was_tried_here = true;
		x->rescue->local_failure = reason;
		try_next_target(x);
	} else if (reason == REASON_MEMORY ||
		   outcome_of_status(reason_status(reason)) != OUTCOME_ERROR ||
		   !rescue_out_repeat(x, reason_status(reason), false)) {
		return false;
	}
	x->rescue->local_failure = reason;
	return x->is_rescued_out;
}

bool rescue_out_if_failed(struct exchange *x, enum close_reason reason, bool untouched)
{
	if (rescue_out_is_deferred(x))
		return true;
	return x->config->rescue_targets && rescue_after_failure(x, reason, untouched);
}

/* A partition must not fail a read that the local origins can serve. */
static bool is_lost_between_edges(const struct exchange *x, enum close_reason reason,
				  bool untouched)
{
	return retry_cause_of(reason, untouched) == RETRY_RESET &&
	       http_method_is_safe(x->request->method) && !x->rescue->was_tried_here &&
	       !rescue_out_is_required(x);
}

static bool may_try_next_target(const struct exchange *x, enum close_reason reason, bool untouched)
{
	if (x->rescue->cause == RESCUE_OUT_REPEAT)
		return is_untouched(reason, untouched);
	/* This is how a failed TLS handshake of the HTTP/1.1 fallback arrives. */
	return reason == REASON_UPGRADE_REFUSED || rescue_may_retry(x, reason, untouched);
}

/* Returns true if the request goes on, at the next target or at the local origins. */
static bool leave_target(struct exchange *x, enum close_reason reason, bool untouched)
{
	struct rescue_out *rescue = x->rescue;

	rescue->was_declined |= reason == REASON_RESCUE_DECLINED;
	if (may_try_next_target(x, reason, untouched)) {
		if (retry_cause_of(reason, untouched) == RETRY_CONNECT_FAILURE)
			rescue_target_back_off(rescue->target, loop_now(x->ctx->loop));
		try_next_target(x);
	} else if (is_lost_between_edges(x, reason, untouched)) {
		/* Only locally, in case the request has crashed the other edge. */
		rescue->tried.n = ARRAY_LEN(rescue->tried.at);
		rescue->target = NULL;
		x->is_rescued_out = false;
	} else {
		end_repeat(x, REPEAT_FAILED);
		return false;
	}
	if (x->is_rescued_out)
		return true;
	end_repeat(x, rescue->was_declined ? REPEAT_DECLINED : REPEAT_NONE);
	if (rescue->cause == RESCUE_OUT_ERRORS)
		outcome_on_forward_undone(x, rescue->was_declined);
	return !rescue->was_tried_here && !rescue_out_is_required(x);
}

bool rescue_out_on_stuck(struct exchange *x, enum close_reason reason, bool untouched,
			 struct fetch_fallback *ret_detour)
{
	if (!(x->is_rescued_out ? leave_target : rescue_after_failure)(x, reason, untouched))
		return false;
	if (x->is_rescued_out)
		*ret_detour = x->rescue->detour;
	else
		*ret_detour = (struct fetch_fallback){ .pool = &x->config->pools[x->pool],
						       .request = x->upstream };
	return true;
}

const struct fetch_fallback *rescue_out_detour(const struct exchange *x)
{
	return x->is_rescued_out ? &x->rescue->detour : NULL;
}

enum close_reason rescue_out_failure_reason(const struct exchange *x, enum close_reason reason)
{
	bool is_back = x->rescue && !x->is_rescued_out && x->rescue->local_failure != REASON_DONE;

	return is_back ? x->rescue->local_failure : reason;
}

/* ---- output filter hooks ---- */

int rescue_out_on_head(struct exchange *x, const struct http_head *head)
{
	if (!x->rescue) /* it went to the primary */
		return 0;
	enum outcome_result result = outcome_of_status(head->status);

	/* That is the status of a death there. */
	if (head->status == 502 && !x->is_local && fatal_request_suspicion(x))
		fatal_request_on_harm(x, x->rescue->sent_at);
	x->rescue->is_answered = true;
	if (result == OUTCOME_REFUSED && x->rescue->is_trial)
		end_repeat(x, REPEAT_NONE); /* it may be the right answer in both regions */
	else
		end_repeat(x, result == OUTCOME_ERROR ? REPEAT_FAILED : REPEAT_SERVED);
	return 0;
}

void rescue_out_describe(const struct exchange *x, struct request_info *info)
{
	static const char *const names[] = {
		[RESCUE_OUT_NO_ORIGIN] = "no-origin", [RESCUE_OUT_DRAINED] = "drained",
		[RESCUE_OUT_EXCESS] = "excess",       [RESCUE_OUT_ERRORS] = "errors",
		[RESCUE_OUT_REPEAT] = "repeat",
	};

	if (x->rescue && x->rescue->repeated_in) {
		info->rescue = "repeat-failed";
		info->rescue_with = x->rescue->repeated_in;
		return;
	}
	if (!x->is_rescued_out || !x->fetch || !x->rescue)
		return;
	info->rescue = names[x->rescue->cause];
	info->rescue_with = x->rescue->target->region;
}

void rescue_out_count(struct exchange *x)
{
	if (rescue_out_awaits_repeat(x)) { /* it has added load, but compares nothing */
		outcome_on_failed_repeat(x);
		end_repeat(x, REPEAT_NONE);
	}
	if (!x->rescue || !x->rescue->has_sought || x->rescue->repeated_in)
		return;
	if (x->rescue->is_answered)
		metric_add(x->ctx->metrics,
			   (size_t)EDGE_METRIC_RESCUED_NO_ORIGIN + x->rescue->cause, 1);
	else
		metric_add(x->ctx->metrics, EDGE_METRIC_RESCUE_MISSED, 1);
	if (x->rescue->is_answered &&
	    (x->rescue->cause == RESCUE_OUT_NO_ORIGIN || is_experiment(x->rescue)))
		metric_add(exchange_service_metrics(x), EDGE_METRIC_RESCUED_FAILURES, 1);
}
