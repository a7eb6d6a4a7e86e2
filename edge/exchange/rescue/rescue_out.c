/* SPDX-License-Identifier: Apache-2.0
 *
 * rescue_out: tries the rescue targets in order. The local origins come first, or last if their
 * failure is not the reason for forwarding.
 */
#include "edge/exchange/rescue/rescue_out.h"

#include "core/base/obj.h"
#include "edge/exchange/rescue/rescue_request.h"
#include "edge/exchange/telemetry/error_steering_sample.h"
#include "edge/http/edge_metrics_list.h"
#include "edge/rescue/target_selection.h"

/* In the order of their metrics. */
enum rescue_cause {
	RESCUE_OUT_NO_ORIGIN,
	RESCUE_OUT_DRAINED,
	RESCUE_OUT_EXCESS,
	RESCUE_OUT_ERRORS
};

struct rescue_out {
	enum rescue_cause cause;
	enum close_reason local_failure; /* REASON_DONE: the local origins were not tried */
	struct rescue_target *target;    /* NULL: this region */
	bool is_answered;                /* by the target */
	bool is_deferred;                /* until the cache has missed */
	struct rescue_tried tried;
	struct fetch_fallback detour; /* its request is NULL until it is built */
};

/* ---- eligibility ---- */

/* Returns false if the request must never be forwarded. */
static bool rescue_out_begin(struct exchange *x, enum rescue_cause cause)
{
	if (!x->rescue && !x->from_edge && x->service->conf->rescue &&
	    rescue_request_is_possible(x))
		x->rescue = ARENA_NEW(x->arena, struct rescue_out);
	if (x->rescue)
		x->rescue->cause = cause;
	return x->rescue != NULL;
}

static void try_next_target(struct exchange *x)
{
	struct rescue_out *rescue = x->rescue;
	struct rescue_target *target = rescue_targets_select(
		x->config->rescue_targets, exchange_service_at(x), x->request->host,
		rescue->local_failure != REASON_DONE, &rescue->tried);

	if (target && !rescue->detour.request)
		rescue->detour.request =
			rescue_request_build(x, false, PRIMARY_NEED_NONE, x->arena);
	rescue->target = rescue->detour.request ? target : NULL;
	x->is_rescued_out = rescue->target != NULL;
	rescue->detour.pool = target ? &target->pool : NULL;
}

/* The route's own pool decides what may be retried, wherever the request failed. */
static bool rescue_may_retry(const struct exchange *x, enum close_reason reason, bool untouched)
{
	const struct retry_attempt what = { .cause = retry_cause_of(reason, untouched),
					    .method = x->request->method };

	return retry_was_unsent(reason) || what.cause == RETRY_REFUSED_STREAM ||
	       retry_decide(&x->config->pools[x->pool].retry, &what) != RETRY_DENIED;
}

/* ---- causes ---- */

/* True if the region is passive, so that its origins must not get the request. */
static bool rescue_out_is_required(const struct exchange *x)
{
	return rescue_targets_is_passive(x->config->rescue_targets, exchange_service_at(x)) &&
	       !x->from_edge && x->service->conf->rescue && !x->is_probe;
}

/* A client with a session at an origin cannot send some of its requests elsewhere. */
static bool has_session(const struct exchange *x)
{
	return x->config->pools[x->pool].conf->sticky.set || exchange_has_connection_auth(x);
}

static void rescue_out_if_failing(struct exchange *x)
{
	uint32_t forward =
		rescue_targets_forward(x->config->rescue_targets, exchange_service_at(x));

	if (forward && !x->rescue && rng_below(&x->ctx->rng, RESCUE_FORWARD_ALL) < forward &&
	    (forward == RESCUE_FORWARD_ALL || !has_session(x)) &&
	    rescue_out_begin(x, RESCUE_OUT_ERRORS))
		try_next_target(x);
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
	rescue_out_if_failing(x);
	return x->is_rescued_out || !rescue_out_is_required(x);
}

bool rescue_out_is_deferred(const struct exchange *x)
{
	return x->rescue && x->rescue->is_deferred;
}

void rescue_out_if_excess(struct exchange *x)
{
	uint32_t excess = rescue_targets_excess(x->config->rescue_targets, exchange_service_at(x));

	if (excess && !x->rescue && rng_below(&x->ctx->rng, BUDGET_SCALE) < excess &&
	    !has_session(x) && rescue_out_begin(x, RESCUE_OUT_EXCESS))
		try_next_target(x);
}

static void rescue_after_failure(struct exchange *x, enum close_reason reason)
{
	if (!rescue_out_begin(x, RESCUE_OUT_NO_ORIGIN))
		return;
	outcome_on_origin_failure(x);
	x->rescue->local_failure = reason;
	try_next_target(x);
}

bool rescue_out_if_failed(struct exchange *x, enum close_reason reason, bool untouched)
{
	if (rescue_out_is_deferred(x))
		return true;
	if (x->config->rescue_targets && rescue_may_retry(x, reason, untouched))
		rescue_after_failure(x, reason);
	return x->is_rescued_out;
}

/* A partition must not fail a read that the local origins can serve. */
static bool is_lost_between_edges(const struct exchange *x, enum close_reason reason,
				  bool untouched)
{
	return x->is_rescued_out && retry_cause_of(reason, untouched) == RETRY_RESET &&
	       http_method_is_safe(x->request->method) && x->rescue->local_failure == REASON_DONE &&
	       !rescue_out_is_required(x);
}

bool rescue_out_on_stuck(struct exchange *x, enum close_reason reason, bool untouched,
			 struct fetch_fallback *ret_detour)
{
	/* This is how a failed TLS handshake of the HTTP/1.1 fallback arrives. */
	bool is_refused = x->is_rescued_out && reason == REASON_UPGRADE_REFUSED;

	if (!is_refused && !rescue_may_retry(x, reason, untouched)) {
		if (!is_lost_between_edges(x, reason, untouched))
			return false;
		/* Only locally, in case the request has crashed the other edge. */
		x->rescue->tried.n = ARRAY_LEN(x->rescue->tried.at);
		x->rescue->target = NULL;
		x->is_rescued_out = false;
	} else if (x->is_rescued_out) {
		if (retry_cause_of(reason, untouched) == RETRY_CONNECT_FAILURE)
			rescue_target_back_off(x->rescue->target, loop_now(x->ctx->loop));
		try_next_target(x);
	} else {
		rescue_after_failure(x, reason);
	}
	if (x->is_rescued_out)
		*ret_detour = x->rescue->detour;
	else if (x->rescue && x->rescue->local_failure == REASON_DONE && !rescue_out_is_required(x))
		*ret_detour = (struct fetch_fallback){ .pool = &x->config->pools[x->pool],
						       .request = x->upstream };
	else
		return false;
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
	(void)head;
	if (x->rescue) /* otherwise it went to the primary */
		x->rescue->is_answered = true;
	return 0;
}

void rescue_out_describe(const struct exchange *x, struct request_info *info)
{
	static const char *const names[] = {
		[RESCUE_OUT_NO_ORIGIN] = "no-origin",
		[RESCUE_OUT_DRAINED] = "drained",
		[RESCUE_OUT_EXCESS] = "excess",
		[RESCUE_OUT_ERRORS] = "errors",
	};

	if (!x->is_rescued_out || !x->fetch || !x->rescue)
		return;
	info->rescue = names[x->rescue->cause];
	info->rescue_with = x->rescue->target->region;
}

void rescue_out_count(const struct exchange *x)
{
	if (!x->rescue || x->rescue->is_deferred)
		return;
	if (x->rescue->is_answered)
		metric_add(x->ctx->metrics,
			   (size_t)EDGE_METRIC_RESCUED_NO_ORIGIN + x->rescue->cause, 1);
	else
		metric_add(x->ctx->metrics, EDGE_METRIC_RESCUE_MISSED, 1);
	if (x->rescue->is_answered &&
	    (x->rescue->cause == RESCUE_OUT_NO_ORIGIN || x->rescue->cause == RESCUE_OUT_ERRORS))
		metric_add(exchange_service_metrics(x), EDGE_METRIC_RESCUED_FAILURES, 1);
}
