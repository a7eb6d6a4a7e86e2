/* SPDX-License-Identifier: Apache-2.0
 *
 * h2_server: the server role and the responder. Exchanges start only after a whole read has been
 * handled, so a stream that is opened and reset at once (rapid reset) costs no exchange.
 */
#include "edge/http2/h2_server.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/http/edge_metrics_list.h"
#include "edge/http2/hpack_encode.h"

enum {
	MAX_SPARE = 256,
};

#define H2_SERVER_KIND OBJ_KIND('h', '2', 's', 'v')

struct h2_server_stream {
	struct h2_stream stream; /* must be first; the session sees only this part */
	SLIST_ENTRY(h2_server_stream) spare;
	struct responder responder;
	struct arena arena;
	const struct request_events *events;
	void *exchange;          /* NULL: not started, or ended */
	enum close_reason error; /* REASON_DONE: none */
	int64_t body_timeout_ms; /* 0: the listener's */
	bool begun;
	bool broken;       /* the body timed out and is no longer read */
	bool sent;         /* the response has been written completely */
	bool continue_due; /* the client waits for a 100 */
};

struct h2_server {
	uint32_t kind;
	LIST_ENTRY(h2_server) link;
	struct h2_servers *servers; /* borrowed */
	struct h2_session *session; /* owned until on_closed */
	bool silent;                /* the owner is closing it, so on_closed is not called */
};

static const struct responder_ops responder_ops;

static struct h2_server *h2s_of(const struct h2_session *session)
{
	return OBJ_CAST(struct h2_server, h2_session_owner(session), H2_SERVER_KIND);
}

static struct h2_server_stream *h2s_stream(struct h2_stream *stream)
{
	return CONTAINER_OF(stream, struct h2_server_stream, stream);
}

static struct h2_servers *h2s_servers(const struct h2_server_stream *s)
{
	return h2s_of(s->stream.session)->servers;
}

static bool h2s_is_tunnel(const struct h2_server_stream *s)
{
	return s->stream.head.body == HTTP_BODY_TUNNEL;
}

/* The exchange applies a tunnel's idle timeout. An interactive stream (gRPC, or any request whose
 * response has started) has no minimum rate. */
static struct progress_limit h2s_body_limit(const struct h2_server_stream *s)
{
	struct progress_limit span =
		progress_limit_with(h2s_servers(s)->shared.limits.body, s->body_timeout_ms);

	if (h2s_is_tunnel(s))
		return (struct progress_limit){ 0 };
	if (s->stream.head_sent || http_head_is_grpc(&s->stream.head))
		span.min_bytes = 0;
	return span;
}

static int h2s_send_block(struct h2_server_stream *s, const struct http_head *head, bool date,
			  bool end)
{
	struct h2_servers *servers = h2s_servers(s);
	struct buf *block = &servers->shared.scratch;
	int64_t now_s = loop_wall_s(servers->factory->loop);

	buf_reset(block);
	h2_encode_response(block, head, date ? http_date_now(&servers->date, now_s) : SPAN_NONE);
	if (block->failed)
		return err_new(-ENOBUFS);
	return err_pass(h2_stream_send_block(&s->stream, buf_span(block), end));
}

/* Without an exchange there is no error page and no access log entry. */
static void h2s_respond_no_memory(struct h2_server_stream *s)
{
	struct metric_block *metrics = h2s_servers(s)->factory->metrics;
	const struct http_head head = { .status = (uint16_t)reason_status(REASON_MEMORY),
					.has_length = true };

	MUST(!s->exchange);
	edge_metrics_ended(metrics, REASON_MEMORY);
	metric_add(metrics, EDGE_METRIC_RESPONSES_5XX, 1);
	s->stream.head_sent = true;
	if (h2s_send_block(s, &head, true, true) < 0)
		h2_stream_close(&s->stream, H2_INTERNAL_ERROR);
}

/* Only the pseudo-headers are kept, so that no header can influence a decision. */
static void h2s_reject(struct h2_server_stream *s, enum close_reason reason)
{
	struct http_head *head = &s->stream.head;

	head->n_headers = 0;
	head->body = HTTP_BODY_NONE;
	head->has_length = false;
	head->upgrade = SPAN_NONE;
	s->error = reason;
	h2_stream_defer(&s->stream);
}

/* ---- the role ---- */

static struct h2_server_stream *h2s_alloc_stream(struct h2_servers *servers)
{
	struct h2_server_stream *s = SLIST_FIRST(&servers->spare);

	if (!s)
		return calloc(1, sizeof(*s));
	SLIST_REMOVE_HEAD(&servers->spare, spare);
	servers->n_spare--;
	return s;
}

static struct h2_stream *h2s_on_open(struct h2_session *session)
{
	struct h2_servers *servers = h2s_of(session)->servers;
	struct h2_server_stream *s = h2s_alloc_stream(servers);

	if (!s)
		return NULL;
	struct arena arena = s->arena; /* empty; perhaps with a chunk */
	*s = (struct h2_server_stream){ .responder = { &responder_ops },
					.arena = arena,
					.error = REASON_DONE };
	s->arena.max_bytes = HTTP_ARENA_BYTES;
	h2_stream_init(&s->stream, session);
	http_head_init(&s->stream.head, &s->arena);
	return &s->stream;
}

static void h2s_release(struct h2_stream *stream)
{
	struct h2_server_stream *s = h2s_stream(stream);
	struct h2_servers *servers = h2s_servers(s);

	MUST(!s->exchange);
	stream->kind = 0;
	if (servers->n_spare == MAX_SPARE) {
		arena_fini(&s->arena);
		free(s);
		return;
	}
	arena_reset(&s->arena);
	SLIST_INSERT_HEAD(&servers->spare, s, spare);
	servers->n_spare++;
}

static void h2s_on_head(struct h2_stream *stream, enum h2_decoded outcome)
{
	struct h2_server_stream *s = h2s_stream(stream);
	const struct http_header *priority;

	if (outcome == H2_DECODED_LARGE || outcome == H2_DECODED_EXPECTATION) {
		h2_session_log_limit(stream->session, h2_session_last_error(stream->session).kind);
		h2s_reject(s, outcome == H2_DECODED_LARGE ? REASON_CLIENT_HEAD_LARGE
							  : REASON_EXPECTATION_UNKNOWN);
		return;
	}
	if (outcome != H2_DECODED) {
		edge_metrics_ended(h2s_servers(s)->factory->metrics, REASON_CLIENT_MALFORMED);
		h2_stream_refuse(stream, H2_PROTOCOL_ERROR);
		return;
	}
	if (stream->head.method_text.len + stream->head.target.len >
	    h2s_servers(s)->shared.limits.max_line_bytes) {
		h2_session_log_limit(stream->session, HTTP_ERROR_LINE_BYTES);
		h2s_reject(s, REASON_CLIENT_URI_LONG);
		return;
	}
	priority = http_head_find(&stream->head, HTTP_NAME_PRIORITY);
	if (priority)
		h2_priority_parse(priority->value, &stream->priority);
	s->continue_due = stream->head.expects_continue;
	h2_stream_defer(stream);
}

static void h2s_finish_exchange(struct h2_server_stream *s)
{
	void *exchange = TAKE(s->exchange);

	if (exchange)
		s->events->on_sent(exchange);
	h2_stream_close(&s->stream, H2_NO_ERROR);
}

static void h2s_deliver_body(struct h2_stream *stream)
{
	struct h2_server_stream *s = h2s_stream(stream);

	if (!s->exchange)
		return;
	const struct h2_body_sink sink = { s->events->on_trailers, s->events->on_body, s->exchange,
					   h2s_body_limit(s) };
	h2_stream_deliver(&s->stream, &sink);
	if (s->sent && h2s_is_tunnel(s) && s->stream.body_done && !s->stream.closed)
		h2s_finish_exchange(s);
}

static void h2s_begin_exchange(struct h2_server_stream *s)
{
	const struct exchange_factory *factory = h2s_servers(s)->factory;
	const struct request_events *events = NULL;

	s->begun = true;
	void *exchange = factory->begin(factory->arg, &s->responder, &s->stream.head, s->error,
					&s->arena, &events);
	if (!exchange) {
		h2s_respond_no_memory(s);
		return;
	}
	if (s->stream.closed)
		return; /* aborted at once */
	s->events = events;
	s->exchange = exchange;
}

static void h2s_on_deferred(struct h2_stream *stream)
{
	struct h2_server_stream *s = h2s_stream(stream);

	if (s->begun)
		h2s_deliver_body(stream);
	else
		h2s_begin_exchange(s);
}

static void h2s_on_writable(struct h2_stream *stream)
{
	struct h2_server_stream *s = h2s_stream(stream);

	if (s->exchange)
		s->events->on_writable(s->exchange);
}

static void h2s_on_sent(struct h2_stream *stream)
{
	struct h2_server_stream *s = h2s_stream(stream);

	s->sent = true;
	if (h2s_is_tunnel(s) && s->exchange && !stream->body_done)
		return; /* the other direction continues until the client ends it */
	h2s_finish_exchange(s);
}

static void h2s_on_reset(struct h2_stream *stream, enum close_reason reason, bool refused)
{
	struct h2_server_stream *s = h2s_stream(stream);
	void *exchange = TAKE(s->exchange);

	(void)refused; /* meaningless from a client */
	if (exchange)
		s->events->on_gone(exchange, reason);
}

/* The request body timed out. */
static void h2s_on_timeout(struct h2_stream *stream)
{
	struct h2_server_stream *s = h2s_stream(stream);

	if (!s->exchange)
		return;
	stream->wants_body = false;
	s->broken = true;
	if (!stream->head_sent) {
		s->events->on_body_error(s->exchange, REASON_CLIENT_BODY_TIMEOUT);
		return;
	}
	s->events->on_gone(TAKE(s->exchange), REASON_CLIENT_BODY_TIMEOUT);
	h2_stream_close(stream, H2_CANCEL);
}

static void h2s_on_change(struct h2_session *session)
{
	(void)session; /* nothing waits for a client's settings */
}

static void h2s_on_closed(struct h2_session *session)
{
	struct h2_server *server = h2s_of(session);
	struct h2_servers *servers = server->servers;
	bool silent = server->silent;

	LIST_REMOVE(server, link);
	servers->n--;
	OBJ_FREE(server);
	if (!silent && servers->on_closed)
		servers->on_closed(servers->on_closed_arg);
}

static const struct h2_role server_role = {
	.is_server = true,
	.malformed = REASON_CLIENT_MALFORMED,
	.gone = REASON_CLIENT_GONE,
	.abuse = REASON_CLIENT_ABUSE,
	.idle = REASON_CLIENT_IDLE,
	.write_timeout = REASON_CLIENT_WRITE_TIMEOUT,
	.open = h2s_on_open,
	.on_head = h2s_on_head,
	.on_data = h2s_deliver_body,
	.on_deferred = h2s_on_deferred,
	.on_writable = h2s_on_writable,
	.on_sent = h2s_on_sent,
	.on_reset = h2s_on_reset,
	.on_timeout = h2s_on_timeout,
	.release = h2s_release,
	.on_change = h2s_on_change,
	.on_closed = h2s_on_closed,
};

/* ---- the responder ---- */

static struct h2_server_stream *h2s_stream_of(struct responder *responder)
{
	struct h2_server_stream *s = CONTAINER_OF(responder, struct h2_server_stream, responder);

	MUST(!s->stream.closed);
	return s;
}

static int h2s_send_interim(struct responder *responder, const struct http_head *head)
{
	struct h2_server_stream *s = h2s_stream_of(responder);

	MUST(!s->stream.head_sent);
	if (head->status == 100 && !s->continue_due)
		return 0;
	if (head->status == 100)
		s->continue_due = false;
	return err_pass(h2s_send_block(s, head, false, false));
}

static int h2s_send_head(struct responder *responder, const struct http_head *head, bool end)
{
	struct h2_server_stream *s = h2s_stream_of(responder);

	MUST(!s->stream.head_sent);
	s->stream.head_sent = true;
	h2_stream_restart_timer(&s->stream);
	if (head->body == HTTP_BODY_TUNNEL)
		s->stream.head.body = HTTP_BODY_TUNNEL; /* the client's data is now delivered */
	return err_pass(h2s_send_block(s, head, true, end));
}

static int h2s_send_body(struct responder *responder, struct chain *body, bool end)
{
	h2_stream_send_body(&h2s_stream_of(responder)->stream, body, end);
	return 0;
}

static void h2s_set_trailers(struct responder *responder, const struct http_head *trailers)
{
	h2s_stream_of(responder)->stream.out_trailers = trailers;
}

static void h2s_want_body(struct responder *responder)
{
	static const struct http_head proceed = { .status = 100 };
	struct h2_server_stream *s = h2s_stream_of(responder);

	if (s->stream.head.body == HTTP_BODY_NONE || s->broken)
		return;
	if (s->continue_due && !s->stream.head_sent && !receive_buffer_bytes(&s->stream.in))
		h2s_send_block(s, &proceed, false, false); /* the flush detects a failure */
	s->continue_due = false;
	h2_stream_want_body(&s->stream, h2s_body_limit(s));
}

static void h2s_set_timeouts(struct responder *responder, int64_t body_ms, int64_t write_ms)
{
	struct h2_server_stream *s = h2s_stream_of(responder);

	s->body_timeout_ms = body_ms;
	h2_stream_set_write_timeout(&s->stream, write_ms);
}

static void h2s_abort(struct responder *responder, enum close_reason reason)
{
	struct h2_server_stream *s = h2s_stream_of(responder);

	(void)reason; /* the exchange logs it */
	s->exchange = NULL;
	h2_stream_close(&s->stream, H2_INTERNAL_ERROR);
}

static bool h2s_retire(struct responder *responder)
{
	return h2_session_drain(h2s_stream_of(responder)->stream.session);
}

static struct conn_info *h2s_conn_info(struct responder *responder)
{
	return conn_get_info(h2_session_conn(h2s_stream_of(responder)->stream.session));
}

static const struct responder_ops responder_ops = {
	.send_interim = h2s_send_interim,
	.send_head = h2s_send_head,
	.send_body = h2s_send_body,
	.set_trailers = h2s_set_trailers,
	.want_body = h2s_want_body,
	.set_timeouts = h2s_set_timeouts,
	.abort = h2s_abort,
	.retire = h2s_retire,
	.conn = h2s_conn_info,
};

/* ---- public functions ---- */

void h2_servers_init(struct h2_servers *servers, const struct exchange_factory *factory,
		     const struct h2_limits *limits)
{
	*servers = (struct h2_servers){ .factory = factory };
	h2_shared_init(&servers->shared, factory->loop, factory->slab, factory->metrics, limits);
	LIST_INIT(&servers->list);
	SLIST_INIT(&servers->spare);
}

void h2_servers_fini(struct h2_servers *servers)
{
	struct h2_server_stream *s;

	MUST(servers->n == 0 && LIST_EMPTY(&servers->list));
	while ((s = SLIST_FIRST(&servers->spare))) {
		SLIST_REMOVE_HEAD(&servers->spare, spare);
		arena_fini(&s->arena);
		free(s);
	}
	servers->n_spare = 0;
	h2_shared_fini(&servers->shared);
}

void h2_servers_set_limits(struct h2_servers *servers, const struct h2_limits *limits)
{
	servers->shared.limits = *limits;
}

int h2_server_begin(struct h2_servers *servers, struct conn *conn, struct span first)
{
	struct h2_server *server = OBJ_NEW(struct h2_server, H2_SERVER_KIND);

	if (!server) {
		conn_close(conn);
		return err_new(-ENOMEM);
	}
	server->servers = servers;
	int r = h2_session_new(&server_role, &servers->shared, server, conn, &server->session);
	if (r < 0) {
		OBJ_FREE(server);
		return err_pass(r);
	}
	LIST_INSERT_HEAD(&servers->list, server, link);
	servers->n++;
	conn_limit_unsent(conn, H2_UNSENT_BYTES);
	h2_session_start(server->session, first);
	if (servers->draining)
		h2_session_drain(server->session);
	return 0;
}

void h2_servers_drain(struct h2_servers *servers)
{
	struct h2_server *server;

	if (servers->draining)
		return;
	servers->draining = true;
	LIST_FOREACH (server, &servers->list, link)
		h2_session_drain(server->session);
}

void h2_servers_close(struct h2_servers *servers, enum close_reason reason)
{
	struct h2_server *server, *next;

	LIST_FOREACH_SAFE (server, &servers->list, link, next) {
		server->silent = true;
		h2_session_end(server->session, reason);
	}
	MUST(servers->n == 0);
}
