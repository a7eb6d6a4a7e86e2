/* SPDX-License-Identifier: Apache-2.0
 *
 * exchange: the order of the stages, routing, the client's events, and the start and end of an
 * exchange. The response's path is in output_filters.c and machine/send.c.
 */
#include "edge/exchange/exchange.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/exchange/cache/lookup.h"
#include "edge/exchange/files/file_send.h"
#include "edge/exchange/guard/guard_stage.h"
#include "edge/exchange/machine/machine.h"
#include "edge/exchange/output_filters.h"
#include "edge/exchange/proxy/mirror.h"
#include "edge/exchange/proxy/relay.h"
#include "edge/exchange/proxy/websocket_tunnel.h"
#include "edge/exchange/rescue/rescue_in.h"
#include "edge/exchange/rescue/rescue_out.h"
#include "edge/exchange/route/drill_brownout.h"
#include "edge/exchange/route/redirect_respond.h"
#include "edge/exchange/route/rewrite_stage.h"
#include "edge/exchange/telemetry/outcome_sample.h"
#include "edge/exchange/telemetry/trace_span.h"
#include "edge/http/edge_metrics.h"
#include "edge/http/path.h"

enum { MAX_STOCKED = 256 };

/* ---- which stage comes next ------------------------------------------------------------------ */

static enum exchange_step enter_state(struct exchange *x, enum exchange_state state)
{
	machine_goto(x, state);
	return STEP_AGAIN;
}

static enum exchange_step bypass_cache(struct exchange *x)
{
	return enter_state(x, EXCHANGE_FETCH);
}

static enum exchange_step proxy_request(struct exchange *x)
{
	const struct route_proxy_conf *proxy = &x->route->conf->proxy;

	if (x->request->upgrade.len) {
		x->upgrade = tunnel_choose(proxy, x->request);
		/* An upgrade is optional in HTTP/1.1, but in HTTP/2 it is the request itself. */
		if (!x->upgrade.len && x->request->version_major > 1)
			return exchange_refuse(x, REASON_UPGRADE_REFUSED);
	}
	if (x->route->conf->mirror.set && !x->guest)
		mirror_begin(x);
	if (x->world->havens) {
		carry_if_drained(x);
		carry_if_failing(x);
	}
	/* After a login on the connection, no header shows that a response is personal. */
	if (x->route->cache && lookup_applies(x->request) && !x->is_rescued_out &&
	    !exchange_has_connection_auth(x))
		return enter_state(x, EXCHANGE_LOOKUP);
	if (proxy->buffer_request_bytes && x->request->body != HTTP_BODY_NONE && !x->is_held)
		return exchange_hold_body(x, proxy->buffer_request_bytes);
	return enter_state(x, EXCHANGE_FETCH);
}

static enum exchange_step act_on_route(struct exchange *x)
{
	if (reply_as_last(x))
		return STEP_WAIT;
	int r = alter_begin(x);
	if (r != ALTER_DONE)
		return exchange_refuse(x,
				       r < 0 ? REASON_CLIENT_HEAD_LARGE : REASON_CLIENT_MALFORMED);
	switch (x->route->action) {
	case ROUTE_RESPOND:
		return reply_text(x);
	case ROUTE_REDIRECT:
		return reply_elsewhere(x);
	case ROUTE_PROXY:
		return proxy_request(x);
	case ROUTE_FILES:
		return enter_state(x, EXCHANGE_FILE);
	}
	UNREACHABLE();
}

static enum exchange_step admit_request(struct exchange *x)
{
	if (!x->route->guards)
		return act_on_route(x);
	if (admission_begin(x) < 0)
		return exchange_refuse(x, REASON_MEMORY);
	return enter_state(x, EXCHANGE_GUARD);
}

static enum exchange_step leave_stall(struct exchange *x)
{
	machine_goto(x, EXCHANGE_ROUTE);
	return admit_request(x);
}

/* ---- ROUTE ----------------------------------------------------------------------------------- */

/* Sets the limit on the request body. Returns false if Content-Length already exceeds it. */
static bool body_fits(struct exchange *x)
{
	uint64_t of_route = x->route->conf->max_body_bytes;
	bool overrides = of_route || x->route->conf->max_body_set;
	uint64_t max_bytes = overrides ? of_route : x->service->conf->max_body_bytes;

	machine_of(x)->max_body_bytes = max_bytes;
	return !max_bytes || !x->request->has_length || x->request->body_length <= max_bytes;
}

static bool has_same_guards(const struct route_conf *a, const struct route_conf *b)
{
	bool same = a->n_guards == b->n_guards;

	for (size_t i = 0; same && i < a->n_guards; i++)
		same = strcmp(a->guards[i], b->guards[i]) == 0;
	return same;
}

/* Routes match the path as received, and it is forwarded unchanged. Most origins read /%61dmin as
 * /admin, so such a path could bypass the guards of /admin. */
static bool evades_guards(const struct exchange *x, struct match_request *request)
{
	const struct route *other;
	struct facts_captures captures;
	struct span read;

	if (!x->service->routes.guarded)
		return false;
	if (path_read_freely(request->path, x->arena, &read) < 0)
		return true;
	if (read.at == request->path.at)
		return false;
	request->path = read;
	int r = route_find(&x->service->routes, request, &other, &captures);
	return r < 0 || (r == ROUTE_FOUND && !has_same_guards(x->route->conf, other->conf));
}

/* Returns false if the request was refused or redirected. */
static bool route_choose(struct exchange *x)
{
	struct match_request request = exchange_match_request(x);

	int r = route_find(&x->service->routes, &request, &x->route, &x->captures);
	if (r == ROUTE_NONE && reply_with_slash(x))
		return false;
	if (r == ROUTE_FOUND && x->route->files) {
		struct span path;

		r = file_path_find(x, &path);
		/* File names are percent-decoded, so match the route again by the file's name. */
		if (r == 0 && path.len && !span_eq(path, request.path)) {
			request.path = path;
			r = route_find(&x->service->routes, &request, &x->route, &x->captures);
		}
	}
	bool evades = r == ROUTE_FOUND && evades_guards(x, &request);
	if (request.n_limits)
		metric_add(x->env->metrics, EDGE_METRIC_REGEX_LIMITS, request.n_limits);
	if (r != ROUTE_FOUND)
		exchange_refuse(x, r < 0 ? REASON_MEMORY : REASON_NO_ROUTE);
	else if (evades)
		exchange_refuse(x, REASON_GUARD_EVADED);
	return r == ROUTE_FOUND && !evades;
}

static bool is_let_in(struct exchange *x)
{
	struct exchange_env *env = x->env;
	enum overload_priority priority = (enum overload_priority)x->route->conf->priority;

	return !x->world->max_lag_us ||
	       overload_admits(&env->overload, priority, loop_lag_us(env->loop),
			       x->world->max_lag_us, loop_now(env->loop), &env->rng);
}

/* Identifies the client and the service. Returns REASON_DONE on success. */
static enum close_reason client_arrive(struct exchange *x)
{
	if (client_find(&x->world->forward->client, x->request, conn_from(x->conn), &x->env->rng,
			x->arena, &x->client) < 0)
		return REASON_CLIENT_HEAD_LARGE;
	if (x->request->method == HTTP_METHOD_CONNECT)
		return REASON_METHOD_REFUSED;
	if (!conn_covers(x->conn, x->request->host))
		return REASON_MISDIRECTED;
	x->service = service_find(x->world->services, x->request->host);
	if (!x->service)
		return REASON_NO_SERVICE;
	/* Counted on arrival: a request that hangs is load now, not when it times out. */
	demand_count(x->world->demand, exchange_service_at(x));
	return REASON_DONE;
}

static enum exchange_step step_route(struct exchange *x)
{
	if (x->reason != REASON_DONE) { /* the head is invalid, and only partly parsed */
		x->client.addr = conn_from(x->conn);
		return exchange_refuse(x, x->reason);
	}
	enum close_reason reason = x->guest ? guest_arrive(x) : client_arrive(x);
	if (x->world->tracer)
		traced_begin(x);
	if (x->env->acme_tokens && (reason == REASON_DONE || reason == REASON_NO_SERVICE) &&
	    reply_to_challenge(x))
		return STEP_WAIT;
	if (reason != REASON_DONE)
		return exchange_refuse(x, reason);
	if (reply_by_https(x) || !route_choose(x))
		return STEP_WAIT;
	if (!is_let_in(x))
		return exchange_refuse(x, REASON_OVERLOADED);
	if (x->request->method == HTTP_METHOD_TRACE && !x->service->conf->trace)
		return exchange_refuse(x, REASON_METHOD_REFUSED);
	if (polish_answers(x->route->polish, x->request))
		return exchange_answer(x, 204, SPAN_NONE, SPAN_NONE);
	if (!body_fits(x))
		return exchange_refuse(x, REASON_CLIENT_BODY_LARGE);
	if (!brownout_is_on(x))
		return admit_request(x);
	return enter_state(x, EXCHANGE_STALL);
}

/* ---- BUFFER ---------------------------------------------------------------------------------- */

static enum exchange_step step_buffer(struct exchange *x)
{
	exchange_want_body(x);
	return STEP_WAIT;
}

static void buffer_take(struct exchange *x, struct chain *body, bool end)
{
	size_t n_bytes = body->bytes;
	int r = body_buffer_take(x->buffer, body);

	if (r == BODY_BUFFER_FULL && admission_takes_large(x)) {
		exchange_resume(
			x, enter_state(x, EXCHANGE_GUARD)); /* the rest stays with the responder */
		return;
	}
	machine_of(x)->request_bytes += n_bytes;
	if (r != BODY_BUFFER_OK) {
		chain_clear(body);
		exchange_fail(x, r < 0 ? REASON_MEMORY : REASON_CLIENT_BODY_LARGE);
	} else if (end) {
		x->is_held = true;
		exchange_resume(
			x, enter_state(x, admission_is_open(x) ? EXCHANGE_GUARD : EXCHANGE_FETCH));
	}
}

/* ---- FINISH ---------------------------------------------------------------------------------- */

static void count(const struct exchange *x, int64_t duration_us)
{
	const struct exchange_machine *m = machine_of_const(x);
	struct metric_block *metrics = x->env->metrics, *of_service = exchange_service_metrics(x);
	unsigned status = x->begun ? m->response->status : 0;

	if (status >= 200 && status < 600 && !x->guest)
		metric_add(of_service, (size_t)EDGE_METRIC_RESPONSES_2XX + status / 100 - 2, 1);
	metric_move(metrics, EDGE_METRIC_REQUESTS_OPEN, -1);
	metric_add(metrics, EDGE_METRIC_REQUEST_BODY_BYTES, m->request_bytes);
	metric_add(metrics, EDGE_METRIC_RESPONSE_BODY_BYTES, x->response_bytes);
	metric_add(metrics, EDGE_METRIC_SPLICED_BYTES, m->piped_bytes);
	if (status == 101) /* a tunnel's duration is not a response time */
		metric_move(metrics, EDGE_METRIC_TUNNELS_OPEN, -1);
	else
		metric_observe_us(of_service, EDGE_METRIC_REQUEST_TIME, (uint64_t)duration_us);
	edge_metrics_ended(metrics, x->reason);
}

/* The route's setting overrides the service's. */
static bool has_log(const struct exchange *x)
{
	if (!x->world->logs)
		return false;
	if (x->route && x->route->conf->access_log_set)
		return x->route->conf->access_log;
	return !x->service || x->service->conf->access_log;
}

static void write_log(const struct exchange *x, int64_t duration_us)
{
	struct facts facts;

	if (!has_log(x))
		return;
	exchange_facts(x, &facts);
	facts.duration_us = duration_us;
	access_logs_add(x->world->logs, &facts);
}

static void exchange_free(struct exchange_machine *m)
{
	struct exchange_env *env = m->x.env;

	m->x.kind = 0;
	if (env->n_stocked_exchanges >= MAX_STOCKED) {
		free(m);
		return;
	}
	SLIST_INSERT_HEAD(&env->exchanges, m, stocked);
	env->n_stocked_exchanges++;
}

static enum exchange_step step_finish(struct exchange *x)
{
	struct exchange_machine *m = machine_of(x);
	int64_t duration_us = exchange_elapsed_us(x);

	loop_undefer(x->env->loop, &m->task);
	loop_timer_stop(&m->total);
	machine_drop_pipe(x);
	output_filters_finish(x);
	count(x, duration_us);
	write_log(x, duration_us);
	machine_run_cleanups(x);
	fetch_leave(x->fetch); /* after the log, which reads the fetch's response head */
	if (x->buffer)
		body_buffer_fini(x->buffer); /* after the fetch, which borrows it */
	exchange_world_unref(x->world);
	exchange_free(m);
	return STEP_WAIT;
}

/* ---- the pipeline ---------------------------------------------------------------------------- */

/* clang-format off */
static const struct exchange_pipeline pipeline = {
	.stages = { /*                 run              next */
		[EXCHANGE_ROUTE]   = { step_route,      NULL },
		[EXCHANGE_STALL]   = { step_stall,      leave_stall },
		[EXCHANGE_GUARD]   = { step_guard,      act_on_route },
		[EXCHANGE_FILE]    = { step_file,       proxy_request },
		[EXCHANGE_LOOKUP]  = { step_lookup,     bypass_cache },
		[EXCHANGE_BUFFER]  = { step_buffer,     NULL },
		[EXCHANGE_FETCH]   = { step_fetch,      NULL },
		[EXCHANGE_DELIVER] = { machine_deliver, NULL },
		[EXCHANGE_TUNNEL]  = { NULL,            NULL }, /* only events drive it */
		[EXCHANGE_FINISH]  = { step_finish,     NULL },
	},
	.filter_head = output_filters_head,
	.describe = output_filters_describe,
};
/* clang-format on */

static void on_task(void *arg)
{
	exchange_resume(OBJ_CAST(struct exchange, arg, EXCHANGE_KIND), STEP_AGAIN);
}

static void on_total_timeout(void *arg)
{
	struct exchange *x = OBJ_CAST(struct exchange, arg, EXCHANGE_KIND);

	exchange_fail(x, machine_of(x)->state == EXCHANGE_TUNNEL ? REASON_TUNNEL_IDLE
								 : REASON_TOTAL_TIMEOUT);
}

/* ---- client events ---- */

static void on_body(void *arg, struct chain *body, bool end)
{
	struct exchange *x = OBJ_CAST(struct exchange, arg, EXCHANGE_KIND);
	struct exchange_machine *m = machine_of(x);
	size_t before = body->bytes;
	int r = 0;

	if (m->max_body_bytes && m->state != EXCHANGE_TUNNEL && !x->own &&
	    before > m->max_body_bytes - MIN(m->max_body_bytes, m->request_bytes)) {
		chain_clear(body);
		exchange_fail(x, REASON_CLIENT_BODY_LARGE);
		return;
	}
	if (x->mirror)
		mirror_body(x, body, m->request_bytes, end);
	if (m->state == EXCHANGE_BUFFER) {
		buffer_take(x, body, end);
		return;
	}
	if (!x->own && x->fetch && fetch_takes_body(x->fetch))
		r = fetch_send_body(x->fetch, body, end);
	else
		chain_clear(body); /* the response does not need it */
	m->request_bytes += before - body->bytes;
	if (end)
		outcome_on_request_end(x);
	machine_touch_tunnel(x);
	if (r < 0)
		exchange_fail(x, REASON_MEMORY);
}

static void on_trailers(void *arg, const struct http_head *trailers)
{
	struct exchange *x = OBJ_CAST(struct exchange, arg, EXCHANGE_KIND);

	if (machine_of(x)->state == EXCHANGE_BUFFER)
		x->trailers = trailers;
	else if (!x->own && x->fetch && fetch_takes_body(x->fetch))
		fetch_set_trailers(x->fetch, trailers);
}

static void on_writable(void *arg)
{
	exchange_pump(OBJ_CAST(struct exchange, arg, EXCHANGE_KIND));
}

/* A local response that is already prepared is sent instead of another error. */
static void on_fault(void *arg, enum close_reason reason)
{
	struct exchange *x = OBJ_CAST(struct exchange, arg, EXCHANGE_KIND);

	MUST(!x->begun);
	if (!x->own)
		exchange_fail(x, reason);
}

static void on_gone(void *arg, enum close_reason reason)
{
	struct exchange *x = OBJ_CAST(struct exchange, arg, EXCHANGE_KIND);

	x->reason = reason;
	exchange_resume(x, enter_state(x, EXCHANGE_FINISH));
}

static void on_sent(void *arg)
{
	struct exchange *x = OBJ_CAST(struct exchange, arg, EXCHANGE_KIND);

	exchange_resume(x, enter_state(x, EXCHANGE_FINISH));
}

/* Does the client wait for an origin, or is it about to? A cache fill goes on without it. */
static bool waits_for_origin(const struct exchange *x)
{
	const struct exchange_machine *m = machine_of_const(x);

	if (x->own || m->state == EXCHANGE_TUNNEL)
		return false;
	if (x->begun && m->response->has_length && x->response_bytes >= m->response->body_length)
		return false; /* it has the whole body; only an HTTP/2 stream's end is missing */
	if (x->fetch)
		return !fetch_has_ended(x->fetch);
	if (x->lookup)
		return m->state == EXCHANGE_LOOKUP && !lookup_is_hit(x);
	return x->route && x->route->action == ROUTE_PROXY;
}

/* A disconnected client's request would occupy an origin needlessly. */
static bool on_finished(void *arg)
{
	struct exchange *x = OBJ_CAST(struct exchange, arg, EXCHANGE_KIND);

	outcome_on_client_close(x);
	return !waits_for_origin(x) || x->service->conf->ignore_client_abort;
}

static const struct request_events request_events = {
	.on_body = on_body,
	.on_trailers = on_trailers,
	.on_writable = on_writable,
	.on_fault = on_fault,
	.on_gone = on_gone,
	.on_sent = on_sent,
	.on_finished = on_finished,
};

/* ---- creation ---- */

static struct exchange_machine *exchange_new(struct exchange_env *env)
{
	struct exchange_machine *m = SLIST_FIRST(&env->exchanges);

	if (!m)
		return malloc(sizeof(*m));
	SLIST_REMOVE_HEAD(&env->exchanges, stocked);
	env->n_stocked_exchanges--;
	return m;
}

void *exchange_begin(void *arg, struct responder *responder, struct http_head *head,
		     enum close_reason fault, struct arena *arena,
		     const struct request_events **ret_events)
{
	struct exchange_env *env = arg;
	struct exchange_machine *m = exchange_new(env);

	if (!m)
		return NULL;
	struct exchange *x = &m->x;
	*m = (struct exchange_machine){
		.x.kind = EXCHANGE_KIND,
		.x.reason = fault,
		.x.env = env,
		.x.world = exchange_world_ref(env->world),
		.x.request = head,
		.x.asked = head,
		.x.arena = arena,
		.x.conn = responder->ops->conn(responder),
		.x.began_at = loop_now(env->loop),
		.x.first_byte_us = -1,
		.state = EXCHANGE_ROUTE,
		.pipeline = &pipeline,
		.responder = responder,
		.task = { .fn = on_task, .arg = x },
	};
	if (x->world->maps && (x->maps = ARENA_NEW(arena, struct map_view)))
		*x->maps = map_view_of(x->world->maps, x->world->scratch, env->metrics, arena);
	loop_timer_init(&m->total, env->loop, on_total_timeout, x);
	if (x->world->total_timeout_ms)
		loop_timer_set(&m->total, mono_add_ms(x->began_at, x->world->total_timeout_ms));
	x->guest = conn_vouched(x->conn);
	metric_add(env->metrics, EDGE_METRIC_REQUESTS, !x->guest);
	metric_move(env->metrics, EDGE_METRIC_REQUESTS_OPEN, 1);
	*ret_events = &request_events;
	exchange_resume(x, STEP_AGAIN);
	return x;
}

void exchange_env_fini(struct exchange_env *env)
{
	struct exchange_machine *m;

	while ((m = SLIST_FIRST(&env->exchanges))) {
		SLIST_REMOVE_HEAD(&env->exchanges, stocked);
		free(m);
	}
	env->n_stocked_exchanges = 0;
	errands_free(TAKE(env->errands));
	errands_free(TAKE(env->toil));
	errands_free(TAKE(env->inspect));
	file_shelf_free(TAKE(env->shelf));
	cache_loads_stop(&env->loads);
	fill_stop_all(env);
	mirror_stop_all(env);
	fetch_stock_free(env);
}
