/* SPDX-License-Identifier: Apache-2.0
 *
 * exchange: the states, what the client's side tells us, and the end. The way back to the client is
 * in relay.c.
 */
#include "edge/exchange/exchange.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/exchange/cache/lookup.h"
#include "edge/exchange/files/file_send.h"
#include "edge/exchange/guard/guard_stage.h"
#include "edge/exchange/machine/api.h"
#include "edge/exchange/output/bandwidth_limit.h"
#include "edge/exchange/output/compress.h"
#include "edge/exchange/output/response_buffer.h"
#include "edge/exchange/proxy/mirror.h"
#include "edge/exchange/proxy/websocket_tunnel.h"
#include "edge/exchange/rescue/rescue_in.h"
#include "edge/exchange/rescue/rescue_out.h"
#include "edge/exchange/route/drill_brownout.h"
#include "edge/exchange/route/redirect_respond.h"
#include "edge/exchange/route/rewrite_stage.h"
#include "edge/exchange/route/sticky.h"
#include "edge/exchange/telemetry/outcome_sample.h"
#include "edge/exchange/telemetry/trace_span.h"
#include "edge/http/connection_auth.h"
#include "edge/http/edge_metrics.h"
#include "edge/http/path.h"

enum { MAX_STOCKED = 256 };

/* ---- states ------------------------------------------------------------------------------------
 */

#define TO(NAME) (1u << EXCHANGE_##NAME)
/* clang-format off */
const unsigned exchange_may_follow[EXCHANGE_N_STATES] = {
	[EXCHANGE_ROUTE]   = TO(STALL) | TO(GUARD) | TO(FILE) | TO(LOOKUP) | TO(BUFFER) | TO(FETCH) | TO(DELIVER),
	[EXCHANGE_STALL]   = TO(ROUTE) | TO(DELIVER) | TO(FINISH),
	[EXCHANGE_GUARD]   = TO(FILE) | TO(LOOKUP) | TO(BUFFER) | TO(FETCH) | TO(DELIVER) | TO(FINISH),
	[EXCHANGE_FILE]    = TO(LOOKUP) | TO(BUFFER) | TO(FETCH) | TO(DELIVER) | TO(FINISH),
	[EXCHANGE_LOOKUP]  = TO(FETCH) | TO(DELIVER) | TO(FINISH),
	[EXCHANGE_BUFFER]  = TO(GUARD) | TO(FETCH) | TO(DELIVER) | TO(FINISH),
	[EXCHANGE_FETCH]   = TO(DELIVER) | TO(TUNNEL) | TO(FINISH),
	[EXCHANGE_DELIVER] = TO(FINISH),
	[EXCHANGE_TUNNEL]  = TO(FINISH),
	[EXCHANGE_FINISH]  = 0,
};
/* clang-format on */
#undef TO

const char *exchange_state_name(enum exchange_state state)
{
	static const char *const names[] = {
#define X(NAME, step) #NAME,
		EXCHANGE_STATES(X)
#undef X
	};

	MUST((size_t)state < ARRAY_LEN(names));
	return names[state];
}

void exchange_goto(struct exchange *x, enum exchange_state next)
{
	MUST(exchange_may_follow[x->state] & (1u << next));
	x->state = next;
}

/* ---- ROUTE -------------------------------------------------------------------------------------
 */

enum exchange_step exchange_hold_body(struct exchange *x, uint64_t max_bytes)
{
	if (x->request->has_length && x->request->body_length > max_bytes) {
		exchange_refuse(x, REASON_CLIENT_BODY_LARGE);
		return STEP_WAIT;
	}
	if (!x->buffer) {
		x->buffer = ARENA_NEW(x->arena, struct body_buffer);
		if (!x->buffer) {
			exchange_refuse(x, REASON_MEMORY);
			return STEP_WAIT;
		}
		body_buffer_init(x->buffer, x->env->slab, max_bytes);
	}
	x->buffer->max_bytes = MAX(x->buffer->max_bytes, max_bytes);
	exchange_goto(x, EXCHANGE_BUFFER);
	loop_defer_soon(x->env->loop,
			&x->task); /* the responder is not called from exchange_begin() */
	return STEP_WAIT;
}

bool exchange_has_connection_auth(const struct exchange *x)
{
	const struct pin_client client = exchange_pin_client(x);

	return pins_exist(&client) || connection_auth_in_request(x->asked);
}

bool exchange_is_probe(const struct exchange *x)
{
	for (size_t i = 0; i < x->request->n_fields; i++) {
		if (span_ieq(x->request->fields[i].name, SPAN_LIT("Meridian-Probe")))
			return true;
	}
	return false;
}

enum exchange_step exchange_proxy(struct exchange *x)
{
	const struct route_proxy_conf *proxy = &x->route->conf->proxy;

	if (x->request->upgrade.len) {
		x->upgrade = tunnel_choose(proxy, x->request);
		/* In HTTP/1.1 it is an offer, in HTTP/2 the request itself. */
		if (!x->upgrade.len && x->request->version_major > 1) {
			exchange_refuse(x, REASON_UPGRADE_REFUSED);
			return STEP_WAIT;
		}
	}
	if (x->route->conf->mirror.set && !x->guest)
		mirror_begin(x);
	if (x->world->havens) {
		carry_if_drained(x);
		carry_if_failing(x);
	}
	/* After a login on the connection, no header shows the cache that a response is personal.
	 */
	if (x->route->cache && lookup_applies(x->request) && !carry_is_away(x) &&
	    !exchange_has_connection_auth(x)) {
		exchange_goto(x, EXCHANGE_LOOKUP);
		return STEP_AGAIN;
	}
	if (proxy->buffer_request_bytes && x->request->body != HTTP_BODY_NONE && !x->is_held)
		return exchange_hold_body(x, proxy->buffer_request_bytes);
	exchange_goto(x, EXCHANGE_FETCH);
	return STEP_AGAIN;
}

static enum exchange_step route_act(struct exchange *x)
{
	int r = alter_begin(x);

	if (r != ALTER_DONE) {
		exchange_refuse(x, r < 0 ? REASON_CLIENT_HEAD_LARGE : REASON_CLIENT_MALFORMED);
		return STEP_WAIT;
	}
	switch (x->route->action) {
	case ROUTE_RESPOND:
		reply_text(x);
		return STEP_WAIT;
	case ROUTE_REDIRECT:
		reply_elsewhere(x);
		return STEP_WAIT;
	case ROUTE_PROXY:
		return exchange_proxy(x);
	case ROUTE_FILES:
		exchange_goto(x, EXCHANGE_FILE);
		return STEP_AGAIN;
	}
	UNREACHABLE();
}

/* What is known of the size of the request's body is within the limit. */
static bool body_fits(struct exchange *x)
{
	uint64_t of_route = x->route->conf->max_body_bytes;
	bool overrides = of_route || x->route->conf->max_body_set;

	x->max_body_bytes = overrides ? of_route : x->service->conf->max_body_bytes;
	return !x->max_body_bytes || !x->request->has_length ||
	       x->request->body_length <= x->max_body_bytes;
}

static bool has_same_guards(const struct route_conf *a, const struct route_conf *b)
{
	bool same = a->n_guards == b->n_guards;

	for (size_t i = 0; same && i < a->n_guards; i++)
		same = strcmp(a->guards[i], b->guards[i]) == 0;
	return same;
}

/* Routes are found by the path as it came, and so it goes on. /%61dmin is another path than /admin
 * for us, but not for most origins, and would come to them past the guards of that. */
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

struct match_request exchange_match_request(const struct exchange *x)
{
	/* "OPTIONS *" asks about the whole server. */
	bool has_path = span_starts(x->request->path, SPAN_LIT("/"));

	return (struct match_request){
		.head = x->request,
		.path = has_path ? x->request->path : SPAN_LIT("/"),
		.client = x->client.addr,
		.secure = x->client.secure,
		.scratch = x->world->scratch,
		.arena = x->arena,
	};
}

/* False: the request was refused. */
static bool route_choose(struct exchange *x)
{
	struct match_request request = exchange_match_request(x);

	int r = route_find(&x->service->routes, &request, &x->route, &x->captures);
	if (r == ROUTE_NONE && reply_with_slash(x))
		return false;
	if (r == ROUTE_FOUND && x->route->files) {
		r = file_path_find(x);
		/* %61 is an `a` there: the route is that of the file. */
		if (r == 0 && x->file->path.len && !span_eq(x->file->path, request.path)) {
			request.path = x->file->path;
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

enum exchange_step exchange_act(struct exchange *x)
{
	return reply_as_last(x) ? STEP_WAIT : route_act(x);
}

/* Finds client and service. REASON_DONE: it is served. */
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
	/* On arrival: requests that hang are load now, and not when they time out. */
	demand_count(x->world->demand, exchange_service_at(x));
	return REASON_DONE;
}

static enum exchange_step step_route(struct exchange *x)
{
	if (x->reason != REASON_DONE) { /* of its head we know what could be read */
		x->client.addr = conn_from(x->conn);
		exchange_refuse(x, x->reason);
		return STEP_WAIT;
	}
	enum close_reason reason = x->guest ? guest_arrive(x) : client_arrive(x);
	if (x->world->tracer)
		traced_begin(x);
	if (x->env->acme_tokens && (reason == REASON_DONE || reason == REASON_NO_SERVICE) &&
	    reply_to_challenge(x))
		return STEP_WAIT;
	if (reason != REASON_DONE) {
		exchange_refuse(x, reason);
		return STEP_WAIT;
	}
	if (reply_by_https(x) || !route_choose(x))
		return STEP_WAIT;
	if (!is_let_in(x)) {
		exchange_refuse(x, REASON_OVERLOADED);
		return STEP_WAIT;
	}
	if (x->request->method == HTTP_METHOD_TRACE && !x->service->conf->trace) {
		exchange_refuse(x, REASON_METHOD_REFUSED);
		return STEP_WAIT;
	}
	if (polish_answers(x->route->polish, x->request)) {
		exchange_answer(x, 204, SPAN_NONE, SPAN_NONE);
		return STEP_WAIT;
	}
	if (!body_fits(x)) {
		exchange_refuse(x, REASON_CLIENT_BODY_LARGE);
		return STEP_WAIT;
	}
	if (!brownout_is_on(x))
		return exchange_admit(x);
	exchange_goto(x, EXCHANGE_STALL);
	return STEP_AGAIN;
}

enum exchange_step exchange_admit(struct exchange *x)
{
	if (!x->route->guards)
		return exchange_act(x);
	if (admission_begin(x) < 0) {
		exchange_refuse(x, REASON_MEMORY);
		return STEP_WAIT;
	}
	exchange_goto(x, EXCHANGE_GUARD);
	return STEP_AGAIN;
}

/* ---- BUFFER ------------------------------------------------------------------------------------
 */

static enum exchange_step step_buffer(struct exchange *x)
{
	x->responder->ops->want_body(x->responder);
	return STEP_WAIT;
}

static void buffer_take(struct exchange *x, struct chain *body, bool end)
{
	size_t n_bytes = body->bytes;
	int r = body_buffer_take(x->buffer, body);

	if (r == BODY_BUFFER_FULL && admission_takes_large(x)) {
		exchange_goto(x, EXCHANGE_GUARD); /* the rest stays with the responder */
		exchange_run(x);
		return;
	}
	x->request_bytes += n_bytes;
	if (r != BODY_BUFFER_OK) {
		chain_clear(body);
		exchange_fail(x, r < 0 ? REASON_MEMORY : REASON_CLIENT_BODY_LARGE);
	} else if (end) {
		x->is_held = true;
		exchange_goto(x, admission_is_open(x) ? EXCHANGE_GUARD : EXCHANGE_FETCH);
		exchange_run(x);
	}
}

/* The whole of it is here: an origin need not decode chunks. */
static void buffer_frame(const struct exchange *x, struct http_head *upstream)
{
	if (x->trailers)
		return;
	upstream->body_length = x->buffer->n_bytes;
	upstream->body = x->buffer->n_bytes ? HTTP_BODY_LENGTH : HTTP_BODY_NONE;
	upstream->has_length = true;
}

/* ---- FETCH -------------------------------------------------------------------------------------
 */

int exchange_forwarded_make(struct exchange *x, struct http_head *ret_head)
{
	int r = forward_request(x->world->forward, x->request, &x->client, x->conn, x->arena,
				ret_head);

	if (r < 0)
		return err_pass(r);
	alter_url(x, ret_head);
	return err_pass(alter_request(x, ret_head));
}

int exchange_upstream_make(struct exchange *x)
{
	x->upstream = ARENA_NEW(x->arena, struct http_head);
	if (!x->upstream)
		return err_new(-ENOBUFS);
	int r = exchange_forwarded_make(x, x->upstream);
	if (r == 0 && x->is_held)
		buffer_frame(x, x->upstream);
	if (r == 0 && x->upgrade.len)
		r = tunnel_ask(x->upstream, x->upgrade, x->arena);
	return err_pass(r);
}

static enum exchange_step step_fetch(struct exchange *x)
{
	int r = x->upstream ? 0 : exchange_upstream_make(x);

	if (r < 0) {
		exchange_refuse(x, REASON_CLIENT_HEAD_LARGE);
		return STEP_WAIT;
	}
	if (x->world->havens)
		carry_if_excess(x);
	outcome_on_origin(x);
	bool introduced = x->world->pools[x->pool].conf->proxy_protocol;
	const struct fetch_setup setup = {
		.env = x->env,
		.world = x->world,
		.pool = x->pool,
		.choice = choice_make(x, x->pool),
		.request = x->upstream,
		.events = &exchange_fetch_events,
		.subscriber = x,
		.from = x->client.addr,
		.to = introduced ? conn_local(x->conn) : NULL,
		.client = exchange_pin_client(x),
		.body = x->buffer,
		.body_goes_on = !x->is_held,
		.trailers = x->trailers,
		.detour = carry_is_away(x) ? &x->carry->detour : NULL,
	};
	r = fetch_begin(&setup, &x->fetch);
	if (r < 0)
		exchange_refuse(x, REASON_MEMORY);
	return STEP_WAIT;
}

/* ---- TUNNEL ------------------------------------------------------------------------------------
 */

static enum exchange_step step_tunnel(struct exchange *x)
{
	(void)x;
	UNREACHABLE(); /* the pumps run it */
}

/* ---- FINISH ------------------------------------------------------------------------------------
 */

static void count(const struct exchange *x, int64_t duration_us)
{
	struct metric_block *metrics = x->env->metrics, *of_service = exchange_service_metrics(x);
	unsigned status = x->begun ? x->response->status : 0;

	if (status >= 200 && status < 600 && !x->guest)
		metric_add(of_service, (size_t)EDGE_METRIC_RESPONSES_2XX + status / 100 - 2, 1);
	metric_move(metrics, EDGE_METRIC_REQUESTS_OPEN, -1);
	metric_add(metrics, EDGE_METRIC_REQUEST_BODY_BYTES, x->request_bytes);
	metric_add(metrics, EDGE_METRIC_RESPONSE_BODY_BYTES, x->response_bytes);
	metric_add(metrics, EDGE_METRIC_SPLICED_BYTES, x->piped_bytes);
	if (status == 101) /* how long it stood says nothing of how fast we are */
		metric_move(metrics, EDGE_METRIC_TUNNELS_OPEN, -1);
	else
		metric_observe_us(of_service, EDGE_METRIC_REQUEST_TIME, (uint64_t)duration_us);
	edge_metrics_ended(metrics, x->reason);
	if (x->guest)
		guest_count(x);
	if (x->carry)
		carry_count(x);
	if (x->lookup)
		metric_add(metrics, (size_t)EDGE_METRIC_CACHE_NONE + x->lookup->outcome, 1);
}

void exchange_facts(const struct exchange *x, struct facts *ret_facts)
{
	const struct lookup *lookup = x->lookup;
	bool asked = lookup && lookup->origin.len;
	bool proxied = (x->fetch || asked) && x->route;
	const struct origin *origin = x->fetch ? fetch_origin(x->fetch) : NULL;

	*ret_facts = (struct facts){
		.request = x->request,
		.response = x->begun ? x->response : NULL,
		.conn = x->conn,
		.client = x->client.addr ? x->client.addr : conn_from(x->conn),
		.request_id = x->client.id,
		.node = x->env->node,
		.region = x->env->region,
		.service = x->service ? x->service->conf->name : NULL,
		.captures = &x->captures,
		.maps = x->maps ? &x->maps->maps : NULL,
		.pool = proxied ? x->world->pools[x->pool].conf->name : NULL,
		.origin = origin  ? origin_addr(origin)
			  : asked ? &lookup->origin
				  : NULL,
		.cache = lookup ? lookup_outcome_name(lookup->outcome) : NULL,
		.status = x->begun ? x->response->status : 0,
		.request_body_bytes = x->request_bytes,
		.response_body_bytes = x->response_bytes,
		.wall_s = loop_wall_s(x->env->loop),
		.first_byte_us = x->first_byte_us,
		.n_tries = x->fetch ? fetch_n_tries(x->fetch)
			   : lookup ? lookup->n_tries
				    : 0,
		.reason = x->reason,
		.identity = admission_identity(x),
		.guard = admission_mark(x),
		.rescue = x->guest ? "from" : NULL,
		.rescue_with = x->guest ? x->guest->name : NULL,
	};
	if (x->trace) {
		ret_facts->trace_id = trace_context_trace_id(x->trace);
		ret_facts->span_id = trace_context_span_id(x->trace);
	}
	if (x->carry)
		carry_facts(x, ret_facts);
}

/* A route says it, or else its service. */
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

static void exchange_free(struct exchange *x)
{
	struct exchange_env *env = x->env;

	x->kind = 0;
	if (env->n_stocked_exchanges >= MAX_STOCKED) {
		free(x);
		return;
	}
	SLIST_INSERT_HEAD(&env->exchanges, x, stocked);
	env->n_stocked_exchanges++;
}

static enum exchange_step step_finish(struct exchange *x)
{
	int64_t duration_us = mono_diff_us(loop_now(x->env->loop), x->began_at);

	loop_undefer(x->env->loop, &x->task);
	loop_timer_stop(&x->total);
	if (x->stall)
		loop_timer_stop(x->stall);
	exchange_pipe_drop(x);
	send_coded_fini(x);
	outcome_on_finish(x);
	count(x, duration_us);
	write_log(x, duration_us);
	if (x->trace)
		traced_end(x, duration_us);
	admission_leave(x);
	mirror_leave(x);
	fetch_leave(x->fetch); /* after the log: the response's head is the fetch's */
	lookup_fini(x);
	file_send_fini(x);
	if (x->buffer)
		body_buffer_fini(x->buffer);
	hold_end(x);
	pace_end(x);
	exchange_world_unref(x->world);
	exchange_free(x);
	return STEP_WAIT;
}

/* ---- the driver --------------------------------------------------------------------------------
 */

void exchange_run(struct exchange *x)
{
	typedef enum exchange_step (*step_fn)(struct exchange * x);
	static const step_fn steps[] = {
#define X(NAME, step) step_##step,
		EXCHANGE_STATES(X)
#undef X
	};

	while (steps[x->state](x) == STEP_AGAIN)
		;
}

static void on_task(void *arg)
{
	exchange_run(OBJ_CAST(struct exchange, arg, EXCHANGE_KIND));
}

static void on_total_timeout(void *arg)
{
	struct exchange *x = OBJ_CAST(struct exchange, arg, EXCHANGE_KIND);

	exchange_fail(x, x->state == EXCHANGE_TUNNEL ? REASON_TUNNEL_IDLE : REASON_TOTAL_TIMEOUT);
}

/* ---- what the client's side says ---------------------------------------------------------------
 */

static void on_body(void *arg, struct chain *body, bool end)
{
	struct exchange *x = OBJ_CAST(struct exchange, arg, EXCHANGE_KIND);
	size_t before = body->bytes;
	int r = 0;

	if (x->max_body_bytes && x->state != EXCHANGE_TUNNEL && !x->own &&
	    before > x->max_body_bytes - MIN(x->max_body_bytes, x->request_bytes)) {
		chain_clear(body);
		exchange_fail(x, REASON_CLIENT_BODY_LARGE);
		return;
	}
	if (x->mirror)
		mirror_body(x, body, x->request_bytes, end);
	if (x->state == EXCHANGE_BUFFER) {
		buffer_take(x, body, end);
		return;
	}
	if (!x->own && x->fetch && fetch_takes_body(x->fetch))
		r = fetch_send_body(x->fetch, body, end);
	else
		chain_clear(body); /* the answer did not wait for it */
	x->request_bytes += before - body->bytes;
	if (end)
		outcome_on_request_end(x);
	exchange_stir(x);
	if (r < 0)
		exchange_fail(x, REASON_MEMORY);
}

static void on_trailers(void *arg, const struct http_head *trailers)
{
	struct exchange *x = OBJ_CAST(struct exchange, arg, EXCHANGE_KIND);

	if (x->state == EXCHANGE_BUFFER)
		x->trailers = trailers;
	else if (!x->own && x->fetch && fetch_takes_body(x->fetch))
		fetch_set_trailers(x->fetch, trailers);
}

static void on_writable(void *arg)
{
	exchange_pump(OBJ_CAST(struct exchange, arg, EXCHANGE_KIND));
}

/* An answer of our own may be on its way already: then it says enough. */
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
	exchange_goto(x, EXCHANGE_FINISH);
	exchange_run(x);
}

static void on_sent(void *arg)
{
	struct exchange *x = OBJ_CAST(struct exchange, arg, EXCHANGE_KIND);

	exchange_goto(x, EXCHANGE_FINISH);
	exchange_run(x);
}

/* Does the client wait for an origin, or is it about to? A cache fill goes on without it. */
static bool waits_for_origin(const struct exchange *x)
{
	if (x->own || x->state == EXCHANGE_TUNNEL)
		return false;
	if (x->begun && x->response->has_length && x->response_bytes >= x->response->body_length)
		return false; /* it has the whole body; only an HTTP/2 stream's end is missing */
	if (x->fetch)
		return !fetch_has_ended(x->fetch);
	if (x->lookup)
		return x->state == EXCHANGE_LOOKUP && x->lookup->outcome != LOOKUP_HIT;
	return x->route && x->route->action == ROUTE_PROXY;
}

/* The request of a client that has disconnected would occupy an origin for nothing. */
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

/* ---- birth -------------------------------------------------------------------------------------
 */

static struct exchange *exchange_new(struct exchange_env *env)
{
	struct exchange *x = SLIST_FIRST(&env->exchanges);

	if (!x)
		return malloc(sizeof(*x));
	SLIST_REMOVE_HEAD(&env->exchanges, stocked);
	env->n_stocked_exchanges--;
	return x;
}

void *exchange_begin(void *arg, struct responder *responder, struct http_head *head,
		     enum close_reason fault, struct arena *arena,
		     const struct request_events **ret_events)
{
	struct exchange_env *env = arg;
	struct exchange *x = exchange_new(env);

	if (!x)
		return NULL;
	*x = (struct exchange){
		.kind = EXCHANGE_KIND,
		.state = EXCHANGE_ROUTE,
		.reason = fault,
		.env = env,
		.world = exchange_world_ref(env->world),
		.responder = responder,
		.request = head,
		.asked = head,
		.arena = arena,
		.conn = responder->ops->conn(responder),
		.task = { .fn = on_task, .arg = x },
		.began_at = loop_now(env->loop),
		.first_byte_us = -1,
	};
	if (x->world->maps && (x->maps = ARENA_NEW(arena, struct map_view)))
		*x->maps = map_view_of(x->world->maps, x->world->scratch, env->metrics, arena);
	loop_timer_init(&x->total, env->loop, on_total_timeout, x);
	if (x->world->total_timeout_ms)
		loop_timer_set(&x->total, mono_add_ms(x->began_at, x->world->total_timeout_ms));
	x->guest = conn_vouched(x->conn);
	metric_add(env->metrics, EDGE_METRIC_REQUESTS, !x->guest);
	metric_move(env->metrics, EDGE_METRIC_REQUESTS_OPEN, 1);
	*ret_events = &request_events;
	exchange_run(x);
	return x;
}

void exchange_env_fini(struct exchange_env *env)
{
	struct exchange *x;

	while ((x = SLIST_FIRST(&env->exchanges))) {
		SLIST_REMOVE_HEAD(&env->exchanges, stocked);
		free(x);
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
