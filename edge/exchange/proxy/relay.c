/* SPDX-License-Identifier: Apache-2.0
 *
 * relay: the fetch's events. They are ignored once the edge has prepared a local response, for
 * example after a timeout.
 */
#include "edge/exchange/proxy/relay.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "edge/exchange/proxy/primary_repeat.h"
#include "edge/exchange/proxy/repeat.h"
#include "edge/exchange/proxy/websocket_handshake.h"
#include "edge/exchange/rescue/primary_out.h"
#include "edge/exchange/rescue/rescue_in.h"
#include "edge/exchange/rescue/rescue_out.h"
#include "edge/exchange/route/rewrite_stage.h"
#include "edge/exchange/route/sticky_hash_key.h"
#include "edge/exchange/telemetry/error_steering_sample.h"
#include "edge/exchange/telemetry/fatal_request.h"
#include "edge/http/grpc_status.h"

/* ---- the response ---- */

static void pump_fetch(struct exchange *x)
{
	fetch_want_body(x->fetch);
}

static const struct response_source fetch_source = { .pump = pump_fetch };

static void on_relay_interim(void *arg, const struct http_head *head)
{
	exchange_send_interim(OBJ_CAST(struct exchange, arg, EXCHANGE_KIND), head);
}

static void log_invalid_handshake(const struct exchange *x, const struct http_head *head)
{
	LOG_WARN("origin.malformed",
		 kv_str("msg",
			"invalid response refused: it does not complete the upgrade handshake; "
			"check that the origin supports WebSocket and sends a correct "
			"Sec-WebSocket-Accept"),
		 kv_str("pool", x->config->pools[x->pool].conf->name),
		 kv_addr("origin", origin_addr(fetch_origin(x->fetch))), kv_bool("accepted", false),
		 kv_uint("status", head->status));
}

static bool relay_try_stale(struct exchange *x)
{
	if (!x->try_stale || !x->try_stale(x))
		return false;
	fetch_leave(TAKE(x->fetch));
	repeat_cancel(x);
	return true;
}

static bool relay_repeats(struct exchange *x, struct http_head *head, bool end)
{
	if (x->has_primary)
		return primary_repeat_on_head(x, head, end);
	return (head->status >= 400 || x->repeat) && repeat_on_head(x, head, end);
}

static void on_relay_head(void *arg, struct http_head *head, bool end)
{
	struct exchange *x = OBJ_CAST(struct exchange, arg, EXCHANGE_KIND);

	if (x->is_local)
		return;
	x->first_byte_us = exchange_elapsed_us(x);
	if (x->config->rescue_targets && relay_repeats(x, head, end))
		return;
	/* After the repeat, because a stale copy would make a failed trial count as a success. */
	if (allows_stale_if_error(head->status) && relay_try_stale(x))
		return;
	bool needs_tunnel =
		x->upgrade.len && !rescue_upgrade_is_optional(x->request, x->rescue_header);
	int r = needs_tunnel || head->body == HTTP_BODY_TUNNEL
			? tunnel_check_response(x->request, x->upstream, head,
						fetch_arena(x->fetch))
			: TUNNEL_NONE;
	if (r == TUNNEL_BROKEN)
		log_invalid_handshake(x, head);
	if (r < 0 || r == TUNNEL_BROKEN) {
		exchange_fail(x, r < 0 ? REASON_MEMORY : REASON_ORIGIN_MALFORMED);
		return;
	}
	if (!x->is_rescued_out && exchange_intercept(x, head))
		return;
	exchange_relay(x, &fetch_source, r == TUNNEL_OPEN);
	if (exchange_send_head(x, head, end) < 0) {
		exchange_fail(x, REASON_MEMORY);
		return;
	}
	if (exchange_can_splice(x))
		fetch_use_pipes(x->fetch, x->ctx->pipes);
	if (!end)
		fetch_want_body(x->fetch);
}

static void on_relay_body(void *arg, struct chain *body, bool end)
{
	struct exchange *x = OBJ_CAST(struct exchange, arg, EXCHANGE_KIND);

	if (x->is_local)
		chain_clear(body);
	else if (exchange_send_body(x, body, end) < 0)
		exchange_fail(x, REASON_MEMORY);
}

static void on_relay_pipe(void *arg, struct splice_pipe *pipe)
{
	struct exchange *x = OBJ_CAST(struct exchange, arg, EXCHANGE_KIND);

	if (exchange_send_pipe(x, pipe))
		exchange_pump(x);
}

static void on_relay_trailers(void *arg, const struct http_head *trailers)
{
	struct exchange *x = OBJ_CAST(struct exchange, arg, EXCHANGE_KIND);

	if (x->is_local)
		return;
	x->grpc_failed = grpc_http_status(trailers) >= 500;
	outcome_on_trailers(x, trailers);
	exchange_send_trailers(x, trailers);
}

static void on_relay_ready(void *arg)
{
	struct exchange *x = OBJ_CAST(struct exchange, arg, EXCHANGE_KIND);

	if (!x->is_local)
		exchange_want_body(x);
}

static bool on_relay_stuck(void *arg, enum close_reason reason, bool untouched,
			   struct fetch_fallback *ret_detour)
{
	struct exchange *x = OBJ_CAST(struct exchange, arg, EXCHANGE_KIND);

	if (x->is_local || !x->config->rescue_targets)
		return false;
	if (reason == REASON_READ_ONLY) /* it goes on as a write */
		repeat_cancel(x);
	if (primary_out_is_routed(x) || reason == REASON_READ_ONLY)
		return primary_out_on_stuck(x, reason, untouched, ret_detour);
	if (!rescue_out_on_stuck(x, reason, untouched, ret_detour))
		return false;
	repeat_watch(x);
	return true;
}

static void on_relay_failed(void *arg, enum close_reason reason)
{
	struct exchange *x = OBJ_CAST(struct exchange, arg, EXCHANGE_KIND);

	if (reason == REASON_ORIGIN_DIED) /* on_relay_stuck() is not called if a body is lost */
		fatal_request_on_harm(x, x->began_at);
	if (!x->is_local && !primary_repeat_on_failure(x, reason) && !repeat_on_failure(x) &&
	    !relay_try_stale(x))
		exchange_fail(x,
			      primary_out_failure_reason(x, rescue_out_failure_reason(x, reason)));
}

static const struct fetch_events relay_events = {
	.on_interim = on_relay_interim,
	.on_head = on_relay_head,
	.on_body = on_relay_body,
	.on_pipe = on_relay_pipe,
	.on_trailers = on_relay_trailers,
	.on_ready = on_relay_ready,
	.on_exhausted = on_relay_stuck,
	.on_failed = on_relay_failed,
};

/* ---- the request ---- */

/* A fully buffered body gets a Content-Length, so that the origin need not decode chunks. */
static void set_buffered_length(const struct exchange *x, struct http_head *upstream)
{
	if (x->trailers)
		return;
	upstream->body_length = x->buffer->n_bytes;
	upstream->body = x->buffer->n_bytes ? HTTP_BODY_LENGTH : HTTP_BODY_NONE;
	upstream->has_length = true;
}

static int relay_make_upstream(struct exchange *x)
{
	x->upstream = ARENA_NEW(x->arena, struct http_head);
	if (!x->upstream)
		return err_new(-ENOBUFS);
	int r = rewrite_for_origin(x, x->upstream);
	if (r == 0 && x->is_buffered)
		set_buffered_length(x, x->upstream);
	if (r == 0 && x->upgrade.len)
		r = tunnel_request_upgrade(x->upstream, x->upgrade, x->arena);
	return err_pass(r);
}

enum exchange_step step_fetch(struct exchange *x)
{
	int r = x->upstream ? 0 : relay_make_upstream(x);

	if (r < 0)
		return exchange_refuse(x, REASON_CLIENT_HEAD_LARGE);
	if (x->config->rescue_targets && !x->primary)
		rescue_out_if_excess(x);
	const struct fetch_fallback *first = rescue_out_detour(x);
	enum close_reason reason = x->primary ? primary_out_start(x, &first) : REASON_DONE;
	if (reason != REASON_DONE)
		return exchange_refuse(x, reason);
	outcome_on_origin(x);
	if (fatal_request_is_blocked(x))
		return relay_try_stale(x) ? STEP_WAIT : exchange_refuse(x, REASON_KILLS_ORIGINS);
	bool sends_proxy = x->config->pools[x->pool].conf->proxy_protocol;
	const struct fetch_setup setup = {
		.ctx = x->ctx,
		.config = x->config,
		.pool = x->pool,
		.route = relay_route(x),
		.follows_reload = x->lookup != NULL, /* it may have waited for another fetch */
		.is_probe = x->is_probe,
		.checks_survival = x->config->rescue_targets && !x->primary,
		.is_suspect = rescue_in_is_experiment(x),
		.pool_req = sticky_pool_request(x, x->pool),
		.timeouts = x->route->conf->merged_timeouts,
		.request = x->upstream,
		.events = &relay_events,
		.subscriber = x,
		.from = x->client.addr,
		.to = sends_proxy ? conn_info_local_addr(x->conn) : NULL,
		.client = exchange_pin_client(x),
		.body = x->buffer,
		.body_is_partial = !x->is_buffered,
		.trailers = x->trailers,
		.has_primary = x->has_primary,
		.may_need_primary = x->has_primary && primary_repeat_may_follow(x),
		.fallback = first,
	};
	if (fetch_begin(&setup, &x->fetch) < 0)
		return exchange_refuse(x, REASON_MEMORY);
	if (x->config->rescue_targets)
		x->on_stall = repeat_on_stall;
	if (x->is_rescued_out)
		repeat_watch(x);
	else if (x->rescue && rescue_out_is_trial(x))
		repeat_watch_trial(x);
	return STEP_WAIT;
}

void relay_resume(struct exchange *x, const struct relay_attempt *attempt)
{
	MUST(!x->fetch);
	x->fetch = attempt->fetch;
	fetch_hand_over(x->fetch, x->upstream, &relay_events, x);
	if (attempt->failure != REASON_DONE)
		on_relay_failed(x, attempt->failure);
	else if (attempt->head)
		on_relay_head(x, attempt->head, attempt->end);
}

void relay_adopt(struct exchange *x, struct fetch *fetch, struct http_head *head, bool end)
{
	int r = relay_make_upstream(x);

	exchange_adopt_fetch(x, fetch);
	fetch_hand_over(fetch, r < 0 ? x->request : x->upstream, &relay_events, x);
	if (r < 0)
		exchange_refuse(x, REASON_CLIENT_HEAD_LARGE);
	else
		on_relay_head(x, head, end);
}
