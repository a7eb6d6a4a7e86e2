/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_sse: each reader is a request with an endless chunked response. evhttp frees the request if
 * this side closes the connection, but not if the reader does.
 */
#include "core/admin/admin_sse.h"

#include <event2/buffer.h>

#include "core/admin/admin_priv.h"
#include "core/log/log.h"

enum { SNDBUF_BYTES = 32 << 10, MAX_INPUT_BYTES = 4096, STALLED_S = 30 };
_Static_assert(4 * ADMIN_SSE_MAX_READERS <= ADMIN_MAX_CONNS, "operators have the rest");

/* Disables the connection's events, for the same reason as in admin.c. */
static void on_sse_closed(struct evhttp_connection *conn, void *arg)
{
	struct evhttp_request **slot = arg, *reader = TAKE(*slot);

	bufferevent_disable(evhttp_connection_get_bufferevent(conn), EV_READ | EV_WRITE);
	if (!evhttp_request_get_connection(reader))
		evhttp_request_free(reader);
}

static void sse_reader_send(struct evhttp_request *reader, const char *field, struct span text)
{
	struct evhttp_connection *conn = evhttp_request_get_connection(reader);
	size_t backlog_bytes = evbuffer_get_length(
		bufferevent_get_output(evhttp_connection_get_bufferevent(conn)));
	struct evbuffer *chunk =
		backlog_bytes <= ADMIN_SSE_MAX_BACKLOG_BYTES ? evbuffer_new() : NULL;

	if (chunk && evbuffer_add_printf(chunk, "%s: %.*s\n\n", field, SPAN_FMT(text)) > 0) {
		evhttp_send_reply_chunk(reader, chunk);
	} else {
		LOG_WARN("admin.reader_dropped", kv_uint("behind_bytes", backlog_bytes));
		evhttp_connection_free(conn);
	}
	if (chunk)
		evbuffer_free(chunk);
}

static void sse_schedule_heartbeat(struct admin_sse *stream)
{
	if (admin_sse_has_readers(stream))
		loop_timer_set(&stream->heartbeat, mono_add_ms(loop_now(stream->heartbeat.loop),
							       ADMIN_SSE_HEARTBEAT_MS));
}

static void sse_broadcast(struct admin_sse *stream, const char *field, struct span text)
{
	for (size_t i = 0; i < ADMIN_SSE_MAX_READERS; i++) {
		if (!stream->readers[i])
			continue;
		struct evhttp_connection *conn = evhttp_request_get_connection(stream->readers[i]);

		if (admin_client_is_valid(stream->admin, &stream->keys[i], conn))
			sse_reader_send(stream->readers[i], field, text);
		else
			evhttp_connection_free(conn);
	}
	sse_schedule_heartbeat(stream);
}

/* A field without a name is a comment. */
static void on_sse_heartbeat(void *arg)
{
	sse_broadcast(arg, "", SPAN_LIT("heartbeat"));
}

void admin_sse_send(struct admin_sse *stream, struct span data)
{
	MUST(span_find(data, '\n') == data.len);
	sse_broadcast(stream, "data", data);
}

/* Replaces the normal reply. A reader may stay silent, and its further input is capped. A small
 * send buffer keeps the kernel from queueing megabytes for a stalled reader. */
static void sse_reader_start(struct admin_request *request, void *arg)
{
	struct evhttp_connection *conn = evhttp_request_get_connection(request->http);
	struct bufferevent *bev = evhttp_connection_get_bufferevent(conn);

	admin_add_headers(request->http, request->content_type);
	evhttp_connection_set_closecb(conn, on_sse_closed, arg);
	evhttp_send_reply_start(request->http, 200, "OK");
	bufferevent_set_timeouts(bev, NULL, &(struct timeval){ .tv_sec = STALLED_S });
	bufferevent_setwatermark(bev, EV_READ, 0, MAX_INPUT_BYTES);
	(void)setsockopt(bufferevent_getfd(bev), SOL_SOCKET, SO_SNDBUF, &(int){ SNDBUF_BYTES },
			 sizeof(int));
}

void admin_sse_join(struct admin_sse *stream, struct admin_request *request)
{
	if (!request->http) {
		admin_fail(request, 400,
			   "a stream cannot be forwarded; connect to that member's own endpoint");
		return;
	}
	request->content_type = "text/event-stream";
	if (evhttp_request_get_command(request->http) == EVHTTP_REQ_HEAD)
		return;
	for (size_t i = 0; i < ADMIN_SSE_MAX_READERS; i++) {
		if (stream->readers[i])
			continue;
		stream->readers[i] = request->http;
		stream->keys[i] = request->caller.key;
		stream->admin = request->admin;
		request->reply = sse_reader_start;
		request->reply_arg = &stream->readers[i];
		sse_schedule_heartbeat(stream);
		return;
	}
	admin_fail(request, 503,
		   "too many dashboards are open on this member; close one, or use another member");
}

bool admin_sse_has_readers(const struct admin_sse *stream)
{
	for (size_t i = 0; i < ADMIN_SSE_MAX_READERS; i++) {
		if (stream->readers[i])
			return true;
	}
	return false;
}

void admin_sse_init(struct admin_sse *stream, struct loop *loop)
{
	memset(stream, 0, sizeof(*stream));
	loop_timer_init(&stream->heartbeat, loop, on_sse_heartbeat, stream);
}

void admin_sse_disconnect(struct admin_sse *stream)
{
	for (size_t i = 0; i < ADMIN_SSE_MAX_READERS; i++) {
		if (stream->readers[i])
			evhttp_connection_free(evhttp_request_get_connection(stream->readers[i]));
	}
	loop_timer_stop(&stream->heartbeat);
}
