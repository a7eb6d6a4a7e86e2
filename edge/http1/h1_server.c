/* SPDX-License-Identifier: Apache-2.0
 *
 * h1_server: the state machine of one HTTP/1.1 client connection.
 *
 *     IDLE -> HEAD -> EXCHANGE -> (DRAIN ->) IDLE or HEAD again, or CLOSING
 *
 * Input is read on socket events. h1_server_run() does the rest at the end of the loop iteration,
 * when no caller is on the stack: it delivers bodies, writes, ends the exchange and starts the next
 * request. Functions that can free the server return false if they did.
 */
#include "edge/http1/h1_server.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/http/edge_metrics_list.h"
#include "edge/http1/h1_serialize.h"
#include "edge/http1/h1_server_priv.h"
#include "edge/http1/h1_trailers.h"

enum {
	/* Per event and per loop iteration, so that a fast client does not starve others. */
	MAX_READS = 4,
	MAX_WRITES = 4,
	/* Largest request body that is discarded after the response; beyond it, closing is cheaper.
	 */
	MAX_DROP_BYTES = 64 * 1024,
};

static const struct span http2_preface = { (const uint8_t *)"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
					   24 };

const unsigned h1_server_transitions[] = {
	[H1_SERVER_IDLE] = 1 << H1_SERVER_HEAD,
	[H1_SERVER_HEAD] = 1 << H1_SERVER_IDLE | 1 << H1_SERVER_EXCHANGE | 1 << H1_SERVER_CLOSING,
	[H1_SERVER_EXCHANGE] = 1 << H1_SERVER_HEAD | 1 << H1_SERVER_DRAIN | 1 << H1_SERVER_CLOSING,
	[H1_SERVER_DRAIN] = 1 << H1_SERVER_HEAD,
	[H1_SERVER_CLOSING] = 0,
};

const char *const h1_server_state_names[] = {
#define X(NAME) [H1_SERVER_##NAME] = #NAME,
	H1_SERVER_STATES(X)
#undef X
};

static void h1s_set_state(struct h1_server *server, enum h1_server_state next)
{
	MUST(h1_server_transitions[server->state] & 1u << next);
	server->state = (uint8_t)next;
}

bool h1s_can_read(const struct h1_server *server)
{
	const struct h1_request *request = server->request;

	switch ((enum h1_server_state)server->state) {
	case H1_SERVER_IDLE:
	case H1_SERVER_HEAD:
	case H1_SERVER_DRAIN:
		return !server->eof;
	case H1_SERVER_EXCHANGE:
		/* After the body, reading finds the next request or a disconnect. */
		if (request->broken ||
		    (!request->wants_body && !h1_body_ended(&request->in.decoder)))
			return false;
		return !server->eof && h1_in_has_space(&request->in);
	case H1_SERVER_CLOSING:
		return false;
	}
	UNREACHABLE();
}

/* Callers leave read interest on during a pause until bytes arrive. Reading usually resumes before
 * that, which saves two system calls. */
void h1s_update_interest(struct h1_server *server, bool read)
{
	bool blocked = server->request && !h1_out_empty(&server->request->out);

	server->reading = read;
	conn_want(server->conn, read, blocked);
}

/* ---- closing ---- */

/* The connection has been closed or handed over. */
static void h1s_free(struct h1_server *server, bool notify)
{
	struct h1_servers *servers = server->servers;

	if (server->request)
		h1_request_free(server->request);
	LIST_REMOVE(server, link);
	servers->n--;
	OBJ_FREE(server);
	if (notify && servers->on_closed)
		servers->on_closed(servers->on_closed_arg);
}

/* If a close would end the body, a reset tells the client that it is truncated (RFC 9112 8). */
static void h1s_close_conn(const struct h1_server *server)
{
	const struct h1_request *request = server->request;
	bool is_truncated = request && request->head_sent &&
			    request->out.framing == HTTP_BODY_UNTIL_CLOSE &&
			    !(request->out.ended && h1_out_empty(&request->out));

	if (is_truncated)
		conn_reset(server->conn);
	else
		conn_close(server->conn);
}

void h1_server_end(struct h1_server *server, enum close_reason reason, bool notify)
{
	struct h1_request *request = server->request;
	void *exchange = request ? TAKE(request->exchange) : NULL;

	if (exchange)
		request->events->on_gone(exchange, reason);
	else if (reason != REASON_DONE)
		edge_metrics_ended(server->servers->factory->metrics, reason);
	h1s_close_conn(server);
	h1s_free(server, notify);
}

void h1s_close_lingering(struct h1_server *server)
{
	if (server->eof)
		conn_close(server->conn);
	else
		conn_close_lingering(server->conn, server->servers->limits.linger_ms);
	h1s_free(server, true);
}

/* Without an exchange there is no error page and no access log entry. */
static void h1s_respond_no_memory(struct h1_server *server)
{
	struct h1_request *request = server->request;
	struct metric_block *metrics = server->servers->factory->metrics;

	MUST(!request->exchange && !request->head_sent);
	h1s_set_state(server, H1_SERVER_CLOSING);
	edge_metrics_ended(metrics, REASON_MEMORY);
	metric_add(metrics, EDGE_METRIC_RESPONSES_5XX, 1);
	h1_write_error(&request->out, reason_status(REASON_MEMORY),
		       request->head.method == HTTP_METHOD_HEAD, h1_servers_date(server->servers));
	h1_server_run_later(request);
}

/* The client disconnected or broke the protocol during its exchange. If the response has not
 * started, the client gets the reason's status. */
bool h1s_fail_exchange(struct h1_server *server, enum close_reason reason)
{
	struct h1_request *request = server->request;

	MUST(request->exchange);
	request->wants_body = false;
	request->broken = true;
	request->keep_alive = false;
	if (reason_status(reason) && !request->head_sent) {
		request->events->on_body_error(request->exchange, reason);
		return true;
	}
	request->events->on_gone(TAKE(request->exchange), reason);
	h1s_close_conn(server);
	h1s_free(server, true);
	return false;
}

/* ---- requests ---- */

static void h1s_enter_idle(struct h1_server *server)
{
	h1_request_free(TAKE(server->request));
	h1s_set_state(server, H1_SERVER_IDLE);
	h1s_update_interest(server, true);
	h1s_set_deadline(server);
}

/* Hands the head, or what is known of an invalid one, to a new exchange. */
static void h1s_begin_exchange(struct h1_server *server, enum close_reason error)
{
	const struct exchange_factory *factory = server->servers->factory;
	struct h1_request *request = server->request;
	const struct request_events *events = NULL;

	h1s_set_state(server, H1_SERVER_EXCHANGE);
	if (!server->used && server->servers->on_first_request)
		server->servers->on_first_request(server->servers->on_http2_arg, server->conn);
	server->used = true;
	request->received_at = loop_now(factory->loop);
	request->continue_due = request->head.expects_continue;
	h1_body_init(&request->in.decoder, request->head.body, request->head.body_length);
	void *exchange = factory->begin(factory->arg, &request->responder, &request->head, error,
					&request->arena, &events);
	if (!exchange) {
		h1s_respond_no_memory(server);
		return;
	}
	if (server->state != H1_SERVER_EXCHANGE)
		return; /* aborted at once */
	MUST(events);
	request->events = events;
	request->exchange = exchange;
	h1s_set_deadline(server);
}

/* Input after an invalid head is not read. Only the request line is kept, so that no header can
 * influence a decision. */
void h1s_reject(struct h1_server *server, enum close_reason reason)
{
	struct h1_request *request = server->request;
	const struct http_head seen = request->head;

	request->broken = true;
	request->keep_alive = false;
	if (http_head_init(&request->head, &request->arena) < 0) {
		h1s_respond_no_memory(server);
		return;
	}
	request->head.method = seen.method;
	request->head.method_text = seen.method_text;
	request->head.target = seen.target;
	request->head.version_major = 1;
	request->head.version_minor = seen.version_minor;
	request->head.body = HTTP_BODY_NONE;
	h1s_begin_exchange(server, reason);
}

/* Copies the head, so that a connection holds no block while it waits for its response. */
static void h1s_parse_head(struct h1_server *server, size_t len, const struct h1_limits *limits)
{
	struct h1_request *request = server->request;
	struct span scheme = conn_has_tls(server->conn) ? SPAN_LIT("https") : SPAN_LIT("http");
	struct span bytes = span_first(h1_in_unread(&request->in), len);
	struct h1_parsed parsed;

	bytes = arena_copy(&request->arena, span_from(bytes, request->scan.start));
	h1_in_consume(&request->in, len);
	int r = bytes.at ? h1_parse_request(bytes, scheme, limits, &request->arena, &request->head,
					    &parsed)
			 : err_new(-ENOBUFS);
	if (r < 0) {
		h1s_respond_no_memory(server);
	} else if (r != H1_PARSED) {
		h1s_reject(server, h1_server_rejection(server, r, parsed.error));
	} else {
		request->keep_alive = parsed.keep_alive;
		request->is_final = !parsed.keep_alive;
		h1s_begin_exchange(server, REASON_DONE);
	}
}

static void h1s_await_head(struct h1_server *server)
{
	struct h1_request *request = server->request;

	if (request->read.until.ns == MONO_NEVER.ns)
		request->read.until = h1s_in_ms(server, server->servers->limits.head_timeout_ms);
	h1s_update_interest(server, true);
	h1s_set_deadline(server);
}

/* Whether a new connection's input so far matches the HTTP/2 preface. */
static bool may_be_http2(const struct h1_server *server, struct span left)
{
	return server->servers->on_http2 && !server->used && !conn_has_tls(server->conn) &&
	       left.len && span_starts(http2_preface, span_first(left, http2_preface.len));
}

static bool h1s_switch_to_h2(struct h1_server *server)
{
	struct h1_servers *servers = server->servers;
	struct span left = h1_in_unread(&server->request->in);

	if (!servers->on_http2(servers->on_http2_arg, server->conn, left)) {
		h1_server_end(server, REASON_MEMORY, true);
		return false;
	}
	h1s_free(server, false);
	return false;
}

static bool h1s_find_head(struct h1_server *server)
{
	const struct h1_server_limits *limits = &server->servers->limits;
	const struct h1_limits parse_limits = { limits->max_line_bytes, limits->max_head_bytes,
						limits->max_headers };
	struct h1_request *request = server->request;
	struct span left = h1_in_unread(&request->in);
	size_t len;

	if (may_be_http2(server, left)) {
		if (left.len >= http2_preface.len)
			return h1s_switch_to_h2(server);
		if (!server->eof) {
			h1s_await_head(server);
			return true;
		}
	}
	int r = h1_find_end(&request->scan, left, &parse_limits, &len);
	if (r == H1_PARSED) {
		h1s_parse_head(server, len, &parse_limits);
	} else if (r != H1_NEED_MORE) {
		h1s_reject(server, h1_server_rejection(server, r, HTTP_ERROR_HEAD_BYTES));
	} else if (server->eof) {
		h1_server_end(server, left.len ? REASON_CLIENT_GONE : REASON_DONE, true);
		return false;
	} else if (left.len == 0) {
		h1s_enter_idle(server);
	} else {
		h1s_await_head(server);
	}
	return true;
}

/* Reuses the connection, keeping the input that has already arrived. */
static bool h1s_next_request(struct h1_server *server)
{
	MUST(chain_empty(&server->request->in.body) && !server->request->exchange);
	h1s_set_state(server, H1_SERVER_HEAD);
	if (!server->eof && h1_in_unread(&server->request->in).len == 0) {
		h1s_enter_idle(server);
		return true;
	}
	struct h1_in in = server->request->in; /* moved */
	h1_in_init(&server->request->in, server->servers->factory->slab);
	h1_request_free(server->request);
	server->request = h1_request_new(server); /* usually the same struct, reinitialised */
	if (!server->request) {
		h1_in_fini(&in);
		h1_server_end(server, REASON_MEMORY, true);
		return false;
	}
	server->request->in = in;
	server->request->pipelined = true;
	return h1s_find_head(server);
}

/* ---- bodies ---- */

/* Runs before the end of the body is delivered. Returns REASON_DONE, or why the exchange fails. */
static enum close_reason h1s_deliver_trailers(struct h1_request *request)
{
	const struct http_head *trailers;
	int r = h1_trailers_parse(&request->in, &request->arena, &trailers);

	if (r != H1_PARSED)
		return r < 0 ? REASON_MEMORY : REASON_CLIENT_MALFORMED;
	if (trailers)
		request->events->on_trailers(request->exchange, trailers);
	return REASON_DONE;
}

/* Returns REASON_DONE, or why the exchange fails. */
static enum close_reason h1s_decode_body(struct h1_server *server, bool *ret_end)
{
	struct h1_request *request = server->request;
	int r = h1_in_decode(&request->in);

	*ret_end = r == H1_BODY_END ||
		   (request->tunnel && server->eof && h1_in_unread(&request->in).len == 0);
	if (r < 0)
		return REASON_MEMORY;
	if (r == H1_BODY_MALFORMED)
		return REASON_CLIENT_MALFORMED;
	if (*ret_end && request->in.trailers)
		return h1s_deliver_trailers(request);
	bool must_come = !*ret_end && chain_empty(&request->in.body);
	return must_come && server->eof ? REASON_CLIENT_GONE : REASON_DONE;
}

static bool h1s_deliver_body(struct h1_server *server)
{
	struct h1_request *request = server->request;
	bool end;

	while (server->state == H1_SERVER_EXCHANGE && request->wants_body) {
		enum close_reason broken = h1s_decode_body(server, &end);
		if (!request->exchange)
			return true; /* the exchange aborted */
		if (broken != REASON_DONE)
			return h1s_fail_exchange(server, broken);
		if (chain_empty(&request->in.body) && !end)
			return true;
		request->wants_body = false; /* the exchange may set it again */
		size_t n = request->in.body.bytes;
		request->events->on_body(request->exchange, &request->in.body, end);
		h1s_body_progress(request, n);
		if (!chain_empty(&request->in.body))
			return true; /* until want_body() */
		request->body_done = end;
		request->wants_body = !end && request->exchange;
		if (end && request->tunnel)
			h1_server_run_later(request); /* the tunnel may be finished */
	}
	return true;
}

/* Discards the request body after the response has been sent. */
static bool h1s_discard_body(struct h1_server *server)
{
	struct h1_request *request = server->request;
	int r = H1_BODY_MORE;

	do {
		size_t before = h1_in_unread(&request->in).len;
		r = h1_in_decode(&request->in);
		request->dropped_bytes += (uint32_t)(before - h1_in_unread(&request->in).len);
		h1_in_drop_body(&request->in);
	} while (r == H1_BODY_MORE && h1_in_unread(&request->in).len);
	if (r == H1_BODY_END)
		return h1s_next_request(server);
	if (r != H1_BODY_MORE || server->eof || request->dropped_bytes > MAX_DROP_BYTES) {
		h1s_close_lingering(server);
		return false;
	}
	return true;
}

static bool h1s_finish_exchange(struct h1_server *server)
{
	struct h1_request *request = server->request;
	void *exchange = TAKE(request->exchange);

	request->wants_body = false;
	request->events->on_sent(exchange);
	h1_in_drop_body(&request->in);
	bool over = h1_body_ended(&request->in.decoder);
	bool droppable = h1_body_left(&request->in.decoder) <= MAX_DROP_BYTES && !server->eof;
	if (request->is_final && over && h1_in_unread(&request->in).len == 0) {
		h1_server_end(server, REASON_DONE, true); /* no more input, so no need to linger */
		return false;
	}
	if (!request->keep_alive || (!over && !droppable)) {
		h1s_close_lingering(server);
		return false;
	}
	if (over)
		return h1s_next_request(server);
	h1s_set_state(server, H1_SERVER_DRAIN);
	request->read.until = h1s_in_ms(server, server->servers->limits.linger_ms);
	return h1s_discard_body(server);
}

/* ---- output ---- */

static bool h1s_response_sent(struct h1_server *server)
{
	struct h1_request *request = server->request;

	if (!request->tunnel)
		return h1s_finish_exchange(server);
	if (!request->fin_sent)
		conn_finish(server->conn);
	request->fin_sent = true;
	/* The other direction continues until the client ends it. */
	return !request->body_done || h1s_finish_exchange(server);
}

static bool h1s_after_flush(struct h1_server *server)
{
	struct h1_request *request = server->request;
	bool empty = h1_out_empty(&request->out);

	if (request->exchange && request->out.queue.failed)
		return h1s_fail_exchange(server, REASON_MEMORY);
	if (request->exchange && empty && request->out.ended && request->head_sent)
		return h1s_response_sent(server);
	if (server->state == H1_SERVER_CLOSING && empty) {
		if (server->aborted)
			h1_server_end(server, REASON_DONE, true);
		else
			h1s_close_lingering(server);
		return false;
	}
	return true;
}

/* Whether the connection closes after the current message. */
static bool h1s_is_last(const struct h1_server *server)
{
	const struct h1_request *request = server->request;

	if (server->state == H1_SERVER_CLOSING)
		return !server->aborted;
	return request->exchange && request->head_sent && !request->keep_alive &&
	       request->out.framing != HTTP_BODY_TUNNEL;
}

/* Writes, and lets the exchange refill the queue. */
static bool h1s_flush(struct h1_server *server)
{
	struct h1_request *request = server->request;
	int r = CONN_OK;

	for (int i = 0; i < MAX_WRITES && r == CONN_OK && !request->is_socket_full; i++) {
		bool empty = h1_out_empty(&request->out);
		if (empty && !request->blocked)
			break;
		uint64_t before = request->out.queue.n_written;
		if (!empty)
			r = h1_out_flush(&request->out, server->conn, h1s_is_last(server));
		h1_request_wrote(request, empty, request->out.queue.n_written - before);
		if (r == CONN_BROKEN) {
			h1_server_end(server, request->exchange ? REASON_CLIENT_GONE : REASON_DONE,
				      true);
			return false;
		}
		if (request->blocked && request->exchange && h1_out_has_space(&request->out)) {
			request->blocked = false;
			request->events->on_writable(request->exchange);
		}
	}
	if (h1_out_empty(&request->out))
		request->check_at = request->write.until = MONO_NEVER;
	else if (request->check_at.ns == MONO_NEVER.ns)
		h1s_arm_stall_check(server);
	/* Nothing was queued although there is space: no block was available. */
	server->no_block |= request->exchange && request->blocked && h1_out_empty(&request->out);
	return h1s_after_flush(server);
}

/* A response has priority, unless its request was pipelined: then other clients come first. */
void h1_server_run_later(struct h1_request *request)
{
	if (request->pipelined)
		loop_defer(h1s_loop(request->server), &request->task);
	else
		loop_defer_batched(h1s_loop(request->server), &request->task);
}

void h1_server_run(void *arg)
{
	struct h1_request *request = OBJ_CAST(struct h1_request, arg, H1_REQUEST_KIND);
	struct h1_server *server = request->server;

	MUST(server && server->kind == H1_SERVER_KIND);
	if (!h1s_deliver_body(server) || !h1s_flush(server))
		return;
	h1s_update_interest(server, h1s_can_read(server) || (server->reading && !server->eof));
	if (server->state == H1_SERVER_HEAD)
		h1_in_stash(&server->request->in);
	if (server->state == H1_SERVER_CLOSING || server->state == H1_SERVER_EXCHANGE ||
	    server->state == H1_SERVER_DRAIN)
		h1s_set_deadline(server);
}

/* ---- connection events ---- */

/* No block is available to read into. The current timeout keeps running. */
static void h1s_read_later(struct h1_server *server)
{
	struct h1_request *request = server->request;

	if (server->state == H1_SERVER_HEAD && request->read.until.ns == MONO_NEVER.ns)
		request->read.until = h1s_in_ms(server, server->servers->limits.head_timeout_ms);
	server->no_block = true;
	h1s_update_interest(server, false);
	h1s_set_deadline(server);
}

static void h1s_on_input_end(struct h1_server *server, int r)
{
	struct h1_request *request = server->request;
	bool partial = server->state == H1_SERVER_HEAD && h1_in_unread(&request->in).len;

	if (r == CONN_BLOCKED) {
		if (server->state == H1_SERVER_HEAD && !partial)
			h1s_enter_idle(server);
		return;
	}
	if (r < 0) {
		h1s_read_later(server);
		return;
	}
	server->eof = true;
	h1s_update_interest(server, false);
	if (r == CONN_EOF && request->exchange && !h1_disconnect_on_fin(request)) {
		h1s_set_deadline(server);
		/* A half-closed client may be waiting for the response (RFC 9112 9.6), so the body
		 * that has arrived is delivered first. */
		h1s_deliver_body(server);
		return;
	}
	if (request->exchange)
		h1s_fail_exchange(server, REASON_CLIENT_GONE);
	else
		h1_server_end(server, partial ? REASON_CLIENT_GONE : REASON_DONE, true);
}

static bool h1s_on_input(struct h1_server *server)
{
	switch ((enum h1_server_state)server->state) {
	case H1_SERVER_HEAD:
		return h1s_find_head(server);
	case H1_SERVER_EXCHANGE:
		return h1s_deliver_body(server);
	case H1_SERVER_DRAIN:
		return h1s_discard_body(server);
	case H1_SERVER_IDLE:
	case H1_SERVER_CLOSING:
		break;
	}
	UNREACHABLE();
}

static void h1s_on_readable(struct conn *conn, void *arg)
{
	struct h1_server *server = OBJ_CAST(struct h1_server, arg, H1_SERVER_KIND);
	bool more = true;

	MUST(server->conn == conn);
	if (server->state == H1_SERVER_IDLE) {
		server->request = h1_request_new(server);
		if (!server->request) {
			h1_server_end(server, REASON_MEMORY, true);
			return;
		}
		h1s_set_state(server, H1_SERVER_HEAD);
	}
	if (server->request)
		server->request->pipelined = false;
	for (int i = 0; i < MAX_READS && more && server->request; i++) {
		if (!h1s_can_read(server)) {
			h1s_update_interest(server, false);
			h1s_set_deadline(server);
			return;
		}
		bool head = server->state == H1_SERVER_HEAD;
		int r = h1_in_read(&server->request->in, conn, head, &more);
		if (r != CONN_OK) {
			h1s_on_input_end(server, r);
			return;
		}
		if (!h1s_on_input(server))
			return;
	}
	if (server->state == H1_SERVER_HEAD)
		h1_in_stash(&server->request->in);
	h1s_set_deadline(server);
}

static void h1s_on_writable(struct conn *conn, void *arg)
{
	struct h1_server *server = OBJ_CAST(struct h1_server, arg, H1_SERVER_KIND);

	MUST(server->conn == conn);
	if (!server->request)
		return;
	server->request->is_socket_full = false;
	h1_server_run(server->request);
}

/* An incomplete request has not been acted on, so the client can safely send it again. */
static enum conn_evictability h1s_on_evict(struct conn *conn, void *arg, bool evict)
{
	struct h1_server *server = OBJ_CAST(struct h1_server, arg, H1_SERVER_KIND);
	bool idle = server->state == H1_SERVER_IDLE && server->used;

	MUST(server->conn == conn);
	if (server->state != H1_SERVER_IDLE && server->state != H1_SERVER_HEAD)
		return CONN_BUSY;
	if (evict)
		h1_server_end(server, REASON_CLIENT_EVICTED, true);
	return idle ? CONN_IDLE : CONN_PARTIAL;
}

static const struct conn_events server_events = {
	.on_readable = h1s_on_readable,
	.on_writable = h1s_on_writable,
	.on_deadline = h1s_on_deadline,
	.on_evict = h1s_on_evict,
};

int h1_server_begin(struct h1_servers *servers, struct conn *conn)
{
	struct h1_server *server = OBJ_NEW(struct h1_server, H1_SERVER_KIND);

	if (!server) {
		conn_close(conn);
		return err_new(-ENOMEM);
	}
	server->servers = servers;
	server->conn = conn;
	LIST_INSERT_HEAD(&servers->list, server, link);
	servers->n++;
	conn_set_events(conn, &server_events, server);
	h1s_update_interest(server, true);
	h1s_set_deadline(server);
	return 0;
}

/* ---- the responder ---- */

/* The responder queues output and sets flags; h1_server_run() writes, reads and calls
 * back later in the loop iteration. */

static struct h1_request *h1_request_of(struct responder *responder)
{
	struct h1_request *request = CONTAINER_OF(responder, struct h1_request, responder);

	MUST(request->kind == H1_REQUEST_KIND && request->server);
	return request;
}

static int h1s_send_interim(struct responder *responder, const struct http_head *head)
{
	struct h1_request *request = h1_request_of(responder);

	MUST(!request->head_sent);
	/* HTTP/1.0 has no 1xx (RFC 9110 15.2). A client gets one 100, and only if it expects it. */
	if (request->head.version_minor == 0 || (head->status == 100 && !request->continue_due))
		return 0;
	if (head->status == 100)
		request->continue_due = false;
	else if (!h1_out_has_space(&request->out))
		return 0; /* hints are dropped for a client that is not reading */
	h1_write_interim(&request->out, head);
	h1_server_run_later(request);
	return h1_out_check(&request->out);
}

/* The request has ended; all further input is treated as a new body. */
static void h1s_start_tunnel(struct h1_request *request, const struct http_head *head)
{
	MUST(request->head.body == HTTP_BODY_NONE || request->body_done);
	request->tunnel = true;
	request->keep_alive = false;
	request->body_done = false;
	request->head.body = HTTP_BODY_TUNNEL;
	h1_body_init(&request->in.decoder, HTTP_BODY_TUNNEL, 0);
	h1_write_tunnel(&request->out, head);
}

static int h1s_send_head(struct responder *responder, const struct http_head *head, bool end)
{
	struct h1_request *request = h1_request_of(responder);
	struct h1_server *server = request->server;

	MUST(!request->head_sent);
	request->head_sent = true;
	/* A client that still waits for its 100 may or may not send the body (RFC 9110 10.1.1), so
	 * the next bytes would be ambiguous. */
	bool is_last = server->eof && h1_in_unread(&request->in).len == 0;
	if (request->continue_due || server->servers->draining || is_last ||
	    h1s_retires_with(server, head))
		request->keep_alive = false;
	const struct h1_response_opts opts = {
		.method = request->head.method,
		.version_minor = request->head.version_minor,
		.keep_alive = request->keep_alive,
		.date = h1_servers_date(server->servers),
	};
	if (head->body == HTTP_BODY_TUNNEL)
		h1s_start_tunnel(request, head);
	else
		request->keep_alive = h1_write_response(&request->out, head, end, &opts);
	h1_server_run_later(request);
	return h1_out_check(&request->out);
}

static int h1s_send_body(struct responder *responder, struct chain *body, bool end)
{
	struct h1_request *request = h1_request_of(responder);

	MUST(request->head_sent);
	request->out.is_fast = request->server->unsent.n_doublings > 0;
	int r = h1_out_body(&request->out, body, end);
	request->blocked = !chain_empty(body);
	/* A large body skips the batch, which would push it out of the CPU's cache. */
	if (sendq_bytes(&request->out.queue) >= H1_OUT_MAX_BYTES && !request->out.queue.n_written &&
	    !request->pipelined && request->write.until.ns == MONO_NEVER.ns) {
		loop_undefer(h1s_loop(request->server), &request->task);
		loop_defer_soon(h1s_loop(request->server), &request->task);
	}
	h1_server_run_later(request);
	return r < 0 ? err_pass(r) : 0;
}

static bool h1s_accepts_pipes(struct responder *responder)
{
	const struct h1_request *request = h1_request_of(responder);

	MUST(request->head_sent);
	return !conn_has_tls(request->server->conn) && request->out.framing != HTTP_BODY_NONE &&
	       !request->tunnel;
}

/* Writes at once. That usually empties the pipe, which frees it for others and saves changing epoll
 * interest. A broken connection is detected at the end of the loop iteration. */
static int h1s_send_pipe(struct responder *responder, struct splice_pipe *pipe)
{
	struct h1_request *request = h1_request_of(responder);
	bool was_empty = h1_out_empty(&request->out);
	uint64_t before = request->out.queue.n_written;
	int r = h1_out_pipe(&request->out, pipe);

	request->is_spliced = true;
	if (r == 0)
		request->is_socket_full =
			h1_out_flush(&request->out, request->server->conn, false) == CONN_BLOCKED &&
			request->out.pipe;
	h1_request_wrote(request, was_empty, request->out.queue.n_written - before);
	request->blocked = request->out.pipe != NULL;
	h1_server_run_later(request);
	return err_pass(r);
}

static void h1s_set_trailers(struct responder *responder, const struct http_head *trailers)
{
	h1_request_of(responder)->out.trailers = trailers;
}

static void h1s_want_body(struct responder *responder)
{
	struct h1_request *request = h1_request_of(responder);
	struct h1_servers *servers = request->server->servers;

	if (request->body_done || request->wants_body || request->broken ||
	    request->head.body == HTTP_BODY_NONE)
		return;
	request->wants_body = true;
	progress_begin(&request->read, loop_now(servers->factory->loop),
		       progress_limit_with(servers->limits.body, request->body_timeout_ms));
	if (request->continue_due && !request->head_sent && h1_in_unread(&request->in).len == 0)
		h1_out_text(&request->out, SPAN_LIT("HTTP/1.1 100 Continue\r\n\r\n"));
	request->continue_due &= request->head_sent;
	h1_server_run_later(request);
}

static void h1s_abort(struct responder *responder, enum close_reason reason)
{
	struct h1_request *request = h1_request_of(responder);
	struct send_queue *queue = &request->out.queue;

	(void)reason; /* the exchange logs it */
	/* A page from the configuration does not outlive its exchange. In a chunked body the only
	 * borrowed bytes are our own framing. */
	if (request->out.framing != HTTP_BODY_STREAM &&
	    sendq_is_borrowed(&queue->chain, sendq_bytes(queue)))
		sendq_clear(queue);
	request->exchange = NULL;
	request->wants_body = false;
	request->out.pipe = NULL;
	request->server->state = H1_SERVER_CLOSING;
	request->server->aborted = true;
	h1_server_run_later(request);
}

static void h1s_set_timeouts(struct responder *responder, int64_t body_ms, int64_t write_ms)
{
	struct h1_request *request = h1_request_of(responder);

	request->body_timeout_ms = body_ms;
	request->write_timeout_ms = write_ms;
}

static struct conn_info *h1s_conn_info(struct responder *responder)
{
	return conn_get_info(h1_request_of(responder)->server->conn);
}

const struct responder_ops h1_responder_ops = {
	.send_interim = h1s_send_interim,
	.send_head = h1s_send_head,
	.send_body = h1s_send_body,
	.accepts_pipes = h1s_accepts_pipes,
	.send_pipe = h1s_send_pipe,
	.set_trailers = h1s_set_trailers,
	.want_body = h1s_want_body,
	.set_timeouts = h1s_set_timeouts,
	.abort = h1s_abort,
	.retire = h1_retire,
	.conn = h1s_conn_info,
};
