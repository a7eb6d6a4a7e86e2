/* SPDX-License-Identifier: Apache-2.0
 *
 * h1_timeouts: the timeouts of an HTTP/1.1 client connection: keep-alive, headers, body and write.
 * The connection has one deadline, which is the earliest of those that apply in its state.
 */
#include "core/base/obj.h"
#include "edge/http1/h1_server_priv.h"

enum {
	/* A placeholder deadline: moving a deadline costs less than setting one. */
	FAR_MS = 3600 * 1000,
	/* Retry interval when no block was available. */
	BLOCK_RETRY_MS = 20,
	/* A client that reads less than this in limits.pressure_ms counts as stalled. */
	STALL_BYTES = 4096,
	/* A connection with only smaller writes keeps the listener's limit on unsent data. */
	ADAPT_MIN_BYTES = 8192,
};

static struct progress_limit h1s_write_limit(const struct h1_request *request)
{
	return progress_limit_with(request->server->servers->limits.write,
				   request->write_timeout_ms);
}

/* When h1s_check_socket_queue() is due: soon after the last write, to get a baseline, and then at
 * the other deadlines. */
static mono_t h1s_socket_check_at(const struct h1_request *request)
{
	const struct h1_server *server = request->server;

	if (!server->unsent.was_raised || request->unacked_bytes)
		return MONO_NEVER;
	return h1s_in_ms(
		server,
		MIN(h1s_write_limit(request).timeout_ms, server->servers->limits.pressure_ms) / 8);
}

void h1s_set_deadline(struct h1_server *server)
{
	const struct h1_server_limits *limits = &server->servers->limits;
	struct h1_request *request = server->request;
	mono_t at = h1s_in_ms(server, FAR_MS);

	switch ((enum h1_server_state)server->state) {
	case H1_SERVER_IDLE:
		at = h1s_in_ms(server,
			       server->used ? limits->idle_timeout_ms : limits->head_timeout_ms);
		if (server->used && server->servers->draining)
			at = h1s_in_ms(server,
				       MIN(limits->drain_grace_ms, limits->idle_timeout_ms));
		break;
	case H1_SERVER_HEAD:
		at = request->read.until;
		break;
	case H1_SERVER_EXCHANGE:
		if (request->wants_body && !request->tunnel) /* a tunnel may idle */
			at = mono_min(at, request->read.until);
		if (!h1_out_empty(&request->out)) {
			at = mono_min(at, mono_min(request->write.until, request->check_at));
			at = mono_min(at, h1s_socket_check_at(request));
		}
		at = mono_min(at, h1_disconnect_check_at(request, h1s_can_read(server)));
		break;
	case H1_SERVER_DRAIN:
		at = request->read.until;
		break;
	case H1_SERVER_CLOSING:
		at = request->write.until;
		break;
	}
	if (server->no_block)
		at = mono_min(at, h1s_in_ms(server, BLOCK_RETRY_MS));
	conn_set_deadline(server->conn, at);
}

/* Once the response has started, the stream may be interactive, so any byte counts as progress. */
static struct progress_limit h1s_body_limit(const struct h1_request *request)
{
	struct progress_limit span = progress_limit_with(request->server->servers->limits.body,
							 request->body_timeout_ms);

	if (request->head_sent)
		span.min_bytes = 0;
	return span;
}

/* A client may postpone reading the response while it sends the request, except in a tunnel. */
void h1s_body_progress(struct h1_request *request, size_t n)
{
	mono_t now = loop_now(h1s_loop(request->server));

	request->received_at = now;
	progress_record(&request->read, now, h1s_body_limit(request), n);
	if (request->exchange && !request->tunnel && request->write.until.ns != MONO_NEVER.ns)
		progress_record(&request->write, now, h1s_write_limit(request), n);
}

static void h1s_adapt_unsent(struct h1_request *request, mono_t now, uint64_t n)
{
	unsigned max_bytes = request->is_spliced ? H1_UNSENT_SPLICED_BYTES
			     : request->tunnel   ? H1_UNSENT_MIN_BYTES
						 : H1_UNSENT_COPIED_BYTES;

	if (!request->is_spliced && request->out.queue.n_written % CONN_UNSENT_CHECK_BYTES < n)
		request->needed_unsent_bytes = conn_unsent_needed(request->server->conn);
	unsigned bytes =
		h1_unsent_update(&request->server->unsent, now, n,
				 request->is_spliced ? 0 : request->needed_unsent_bytes, max_bytes);

	request->unacked_bytes = 0;
	if (bytes)
		conn_limit_unsent(request->server->conn, bytes);
}

/* A fast client that slows down can take longer than the write timeout to make its socket writable
 * again. What leaves the socket in the meantime counts as progress. */
static void h1s_check_socket_queue(struct h1_request *request, mono_t now)
{
	size_t bytes = conn_unacked_bytes(request->server->conn);
	size_t n = request->unacked_bytes - MIN(bytes, request->unacked_bytes);

	request->unacked_bytes = bytes;
	request->checked_bytes -= n; /* may wrap; only the difference to n_written is used */
	progress_record(&request->write, now, h1s_write_limit(request), n);
}

void h1_request_wrote(struct h1_request *request, bool was_empty, uint64_t n)
{
	mono_t now = loop_now(h1s_loop(request->server));
	struct progress_limit limit = h1s_write_limit(request);

	if (n >= ADAPT_MIN_BYTES || (n && request->server->unsent.was_raised))
		h1s_adapt_unsent(request, now, n);
	if (n && request->head_sent && request->wants_body) /* the stream is not idle */
		progress_begin(&request->read, now, h1s_body_limit(request));
	if (was_empty || request->write.until.ns == MONO_NEVER.ns)
		progress_begin(&request->write, now, limit);
	else
		progress_record(&request->write, now, limit, n);
}

void h1s_arm_stall_check(struct h1_server *server)
{
	struct h1_request *request = server->request;

	request->checked_bytes = request->out.queue.n_written;
	request->check_at = h1s_in_ms(server, server->servers->limits.pressure_ms);
}

/* Blocks ran short, and this client holds some while reading almost nothing. */
static bool h1s_is_stalled(const struct h1_server *server)
{
	const struct h1_request *request = server->request;

	return slab_ran_short(server->servers->factory->slab) &&
	       !sendq_empty(&request->out.queue) &&
	       request->out.queue.n_written - request->checked_bytes < STALL_BYTES;
}

static void h1s_on_stall_check(struct h1_server *server)
{
	if (h1s_is_stalled(server)) {
		h1s_fail_exchange(server, REASON_CLIENT_WRITE_TIMEOUT);
		return;
	}
	h1s_arm_stall_check(server);
	h1s_set_deadline(server);
}

static void h1s_on_exchange_deadline(struct h1_server *server)
{
	struct h1_request *request = server->request;
	mono_t now = loop_now(h1s_loop(server));

	if (server->unsent.was_raised && !h1_out_empty(&request->out))
		h1s_check_socket_queue(request, now);
	if (request->wants_body && !request->tunnel && !mono_before(now, request->read.until))
		h1s_fail_exchange(server, REASON_CLIENT_BODY_TIMEOUT);
	else if (!h1_out_empty(&request->out) && !mono_before(now, request->write.until))
		h1s_fail_exchange(server, REASON_CLIENT_WRITE_TIMEOUT);
	else if (!h1_out_empty(&request->out) && !mono_before(now, request->check_at))
		h1s_on_stall_check(server);
	else if (h1_disconnect_check(request, h1s_can_read(server)))
		h1s_fail_exchange(server, REASON_CLIENT_GONE);
	else
		h1s_set_deadline(server);
}

/* After a close, the end of a response in the socket is lost if the client sends another request,
 * or if the edge's container or host stops. So an idle connection waits up to the write timeout. */
static bool h1s_postpone_idle_close(struct h1_server *server)
{
	int64_t max_waits = MIN(server->servers->limits.write.timeout_ms / MS_PER_S, UINT8_MAX);

	if (!server->unsent.was_raised || server->unsent.n_waits >= max_waits ||
	    !conn_unacked_bytes(server->conn))
		return false;
	server->unsent.n_waits++;
	conn_set_deadline(server->conn, h1s_in_ms(server, MS_PER_S));
	return true;
}

void h1s_on_deadline(struct conn *conn, void *arg)
{
	struct h1_server *server = OBJ_CAST(struct h1_server, arg, H1_SERVER_KIND);

	MUST(server->conn == conn);
	if (server->no_block) {
		server->no_block = false;
		h1s_set_deadline(server);
		h1s_update_interest(server, h1s_can_read(server));
		if (server->request)
			h1_server_run_later(server->request);
		return;
	}
	switch ((enum h1_server_state)server->state) {
	case H1_SERVER_IDLE:
		if (h1s_postpone_idle_close(server))
			return;
		h1_server_end(server,
			      server->used ? REASON_CLIENT_IDLE : REASON_CLIENT_HEAD_TIMEOUT, true);
		return;
	case H1_SERVER_HEAD:
		h1s_reject(server, REASON_CLIENT_HEAD_TIMEOUT);
		return;
	case H1_SERVER_EXCHANGE:
		h1s_on_exchange_deadline(server);
		return;
	case H1_SERVER_DRAIN:
		h1s_close_lingering(server);
		return;
	case H1_SERVER_CLOSING:
		h1_server_end(server, REASON_DONE, true);
		return;
	}
	UNREACHABLE();
}

void h1_server_stop_idle(struct h1_server *server)
{
	if (server->state == H1_SERVER_IDLE)
		h1s_set_deadline(server);
}
