/* SPDX-License-Identifier: Apache-2.0
 *
 * rescue_out: tries the rescue targets in order. The local origins come first, or last if their
 * failure is not the reason for forwarding.
 */
#include "edge/exchange/rescue/rescue_out.h"

#include "core/base/obj.h"
#include "edge/exchange/guard/guard_stage.h"
#include "edge/http/edge_metrics.h"
#include "edge/rescue/rescue_header.h"
#include "edge/rescue/targets.h"

/* In the order of their metrics. */
enum carry_cause { CARRY_NO_ORIGIN, CARRY_DRAINED, CARRY_EXCESS, CARRY_ERRORS };

struct carry {
	enum carry_cause cause;
	enum close_reason at_home; /* REASON_DONE: the local origins were not tried */
	struct haven *haven;       /* NULL: this region */
	bool is_answered;          /* by the target */
	struct havens_tried tried;
	struct fetch_detour detour; /* its request is NULL until it is built */
};

/* ---- the forwarded request ---- */

static bool marker_add(struct exchange *x, struct http_head *head)
{
	struct marker marker = {
		.service = span_str(x->service->conf->name),
		.guards = admission_names(x),
		.client = x->client,
		.version_major = x->request->version_major,
		.version_minor = x->request->version_minor,
	};

	if (x->admission)
		marker.identity = *admission_identity(x);
	conn_info_copy(x->conn, x->arena, &marker.conn);
	struct span text = marker_write(&marker, x->arena);
	return marker.guards.at && text.len &&
	       http_head_set(head, HTTP_NAME_MERIDIAN_RESCUE, text) == 0;
}

/* Returns NULL if the arena is full. */
static const struct http_head *request_make(struct exchange *x)
{
	struct http_head *head = arena_take(x->arena, sizeof(*head));
	size_t n = x->request->n_fields;
	struct http_field *fields = arena_take(x->arena, (n + 1) * sizeof(*fields));

	if (!head || !fields)
		return NULL;
	*head = *x->request;
	for (size_t i = 0; i < n; i++)
		fields[i] = head->fields[i];
	head->fields = fields;
	head->max_fields = (uint16_t)(n + 1);
	head->expects_continue = false; /* this edge answers it */
	head->upgrade = x->upgrade;
	return marker_add(x, head) ? head : NULL;
}

/* ---- eligibility ---- */

/* Guards remove the headers and parameters that were meant for them. If the route was matched by
 * those, the other edge would select a different one. */
static bool keeps_route(const struct exchange *x)
{
	struct match_request request = exchange_match_request(x);
	struct facts_captures captures;
	const struct route *route;

	return !x->admission ||
	       (route_find(&x->service->routes, &request, &route, &captures) == ROUTE_FOUND &&
		route == x->route);
}

/* HTTP/2 needs a host, and its upgrade arrives as a GET, which must be what the guards checked. */
static bool fits_http2(const struct exchange *x)
{
	return x->request->authority.len &&
	       (!x->upgrade.len || x->request->method == HTTP_METHOD_GET);
}

/* Returns false if the request must never be forwarded. A probe must test this region. */
static bool begin(struct exchange *x, enum carry_cause cause)
{
	if (!x->carry && !x->guest && x->service->conf->rescue && fits_http2(x) &&
	    !exchange_is_probe(x) && keeps_route(x))
		x->carry = ARENA_NEW(x->arena, struct carry);
	if (x->carry)
		x->carry->cause = cause;
	return x->carry != NULL;
}

static void move_on(struct exchange *x)
{
	struct carry *carry = x->carry;
	struct haven *haven = havens_next(x->world->havens, exchange_service_at(x),
					  carry->at_home != REASON_DONE, &carry->tried);

	if (haven && !carry->detour.request)
		carry->detour.request = request_make(x);
	carry->haven = carry->detour.request ? haven : NULL;
	x->is_rescued_out = carry->haven != NULL;
	carry->detour.pool = haven ? &haven->pool : NULL;
}

/* The route's own pool decides what may be retried, wherever the request failed. */
static bool may_repeat(const struct exchange *x, enum close_reason reason, bool untouched)
{
	const struct retry_case what = { .cause = retry_cause_of(reason, untouched),
					 .method = x->request->method };

	return retry_was_unsent(reason) || what.cause == RETRY_REFUSED_STREAM ||
	       retry_judge(&x->world->pools[x->pool].retry, &what) != RETRY_NOT;
}

/* ---- causes ---- */

void carry_if_drained(struct exchange *x)
{
	if (havens_is_drained(x->world->havens, exchange_service_at(x)) && begin(x, CARRY_DRAINED))
		move_on(x);
}

/* A client with a session at an origin cannot send some of its requests elsewhere. */
static bool has_session(const struct exchange *x)
{
	return x->world->pools[x->pool].conf->sticky.set || exchange_has_connection_auth(x);
}

void carry_if_failing(struct exchange *x)
{
	uint32_t forward = havens_forward(x->world->havens, exchange_service_at(x));

	if (forward && !x->carry && rng_below(&x->env->rng, RESCUE_FORWARD_ALL) < forward &&
	    (forward == RESCUE_FORWARD_ALL || !has_session(x)) && begin(x, CARRY_ERRORS))
		move_on(x);
}

void carry_if_excess(struct exchange *x)
{
	uint32_t excess = havens_excess(x->world->havens, exchange_service_at(x));

	if (excess && !x->carry && rng_below(&x->env->rng, BUDGET_WHOLE) < excess &&
	    !has_session(x) && begin(x, CARRY_EXCESS))
		move_on(x);
}

static void leave_home(struct exchange *x, enum close_reason reason)
{
	if (!begin(x, CARRY_NO_ORIGIN))
		return;
	x->carry->at_home = reason;
	move_on(x);
}

bool carry_if_failed(struct exchange *x, enum close_reason reason, bool untouched)
{
	if (x->world->havens && may_repeat(x, reason, untouched))
		leave_home(x, reason);
	return x->is_rescued_out;
}

bool carry_on(struct exchange *x, enum close_reason reason, bool untouched,
	      struct fetch_detour *ret_detour)
{
	if (!may_repeat(x, reason, untouched))
		return false;
	if (x->is_rescued_out) {
		if (retry_cause_of(reason, untouched) == RETRY_CONNECT_FAILURE)
			haven_shun(x->carry->haven, loop_now(x->env->loop));
		move_on(x);
	} else {
		leave_home(x, reason);
	}
	if (x->is_rescued_out)
		*ret_detour = x->carry->detour;
	else if (x->carry && x->carry->at_home == REASON_DONE)
		*ret_detour = (struct fetch_detour){ &x->world->pools[x->pool], x->upstream };
	else
		return false;
	return true;
}

const struct fetch_detour *rescue_out_detour(const struct exchange *x)
{
	return x->is_rescued_out ? &x->carry->detour : NULL;
}

enum close_reason rescue_out_failure_reason(const struct exchange *x, enum close_reason reason)
{
	bool is_back = x->carry && !x->is_rescued_out && x->carry->at_home != REASON_DONE;

	return is_back ? x->carry->at_home : reason;
}

/* ---- output filter hooks ---- */

int rescue_out_on_head(struct exchange *x, const struct http_head *head)
{
	(void)head;
	x->carry->is_answered = true;
	return 0;
}

void carry_facts(const struct exchange *x, struct facts *facts)
{
	static const char *const words[] = {
		[CARRY_NO_ORIGIN] = "no-origin",
		[CARRY_DRAINED] = "drained",
		[CARRY_EXCESS] = "excess",
		[CARRY_ERRORS] = "errors",
	};

	if (!x->is_rescued_out || !x->fetch)
		return;
	facts->rescue = words[x->carry->cause];
	facts->rescue_with = x->carry->haven->region;
}

void carry_count(const struct exchange *x)
{
	if (!x->carry)
		return;
	if (x->carry->is_answered)
		metric_add(x->env->metrics, (size_t)EDGE_METRIC_RESCUED_NO_ORIGIN + x->carry->cause,
			   1);
	else
		metric_add(x->env->metrics, EDGE_METRIC_RESCUE_MISSED, 1);
}
