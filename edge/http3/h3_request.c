/* SPDX-License-Identifier: Apache-2.0
 *
 * h3_request: the life cycle of a request, and all calls to its exchange.
 *
 * A request is over when its exchange has ended. It is released when QUIC has closed its stream
 * too, which takes until the client has acknowledged the response.
 */
#include "edge/http3/h3_priv.h"

enum { MAX_SPARE = 256 };

/* ---- life cycle ---- */

static struct h3_request *request_alloc(struct h3_server *server)
{
	struct h3_request *request = TAILQ_FIRST(&server->spare);

	if (!request)
		return calloc(1, sizeof(*request));
	TAILQ_REMOVE(&server->spare, request, link);
	server->n_spare--;
	return request;
}

static void request_dealloc(struct h3_request *request)
{
	quic_stream_fini(&request->stream.quic);
	arena_fini(&request->arena);
	free(request);
}

void h3_request_free_spares(struct h3_server *server)
{
	while (server->n_spare)
		request_dealloc(request_alloc(server));
}

struct h3_request *h3_request_new(struct h3_conn *conn, int64_t id)
{
	struct h3_request *request = request_alloc(conn->server);

	if (!request)
		return NULL;
	const struct arena arena = request->arena; /* both keep their memory for reuse */
	const struct quic_stream quic = request->stream.quic;

	*request = (struct h3_request){
		.stream = { .kind = H3_STREAM_KIND, .conn = conn, .quic = quic },
		.responder = { &h3_responder_ops },
		.arena = arena,
		.error = REASON_DONE,
		.head_deadline = mono_add_ms(h3_now(conn), conn->server->limits.head_timeout_ms),
		.write_progress.until = MONO_NEVER,
	};
	request->arena.max_bytes = HTTP_ARENA_BYTES;
	http_head_init(&request->head, &request->arena);
	TAILQ_INSERT_TAIL(&conn->requests, request, link);
	if (conn->n_active++ == 0)
		quic_conn_keep_alive(conn->quic, true);
	h3_timer_arm(conn, request->head_deadline);
	if (conn->state == H3_CONN_GOING_AWAY && id >= conn->next_id) {
		h3_request_cancel(request, H3_REQUEST_REJECTED, REASON_SHUTDOWN);
		return request;
	}
	conn->n_accepted++;
	conn->next_id = MAX(conn->next_id, id + 4);
	return request;
}

static void request_set_over(struct h3_request *request)
{
	struct h3_conn *conn = request->stream.conn;

	MUST(!request->exchange);
	if (request->is_over)
		return;
	request->is_over = true;
	request->input = H3_INPUT_DISCARD;
	request->head_deadline = MONO_NEVER;
	request->wants_body = request->wants_space = false;
	conn->body_bytes -= request->in.bytes;
	chain_clear(&request->in);
	h3_payload_clear(&request->stream);
	arena_reset(&request->arena);
	if (request->has_begun)
		conn->idle_since = h3_now(conn);
	if (--conn->n_active == 0)
		quic_conn_keep_alive(conn->quic, false);
}

static void request_end_exchange(struct h3_request *request, enum close_reason reason)
{
	void *exchange = TAKE(request->exchange);

	if (exchange)
		request->events->on_gone(exchange, reason);
	request_set_over(request);
}

void h3_request_free(struct h3_request *request, enum close_reason reason)
{
	struct h3_conn *conn = request->stream.conn;
	struct h3_server *server = conn->server;

	request_end_exchange(request, reason);
	if (request->stream.quic.fin_sent)
		conn->delivered_at = h3_now(conn);
	if (request->is_due)
		TAILQ_REMOVE(&conn->due, request, due_link);
	TAILQ_REMOVE(&conn->requests, request, link);
	quic_stream_release(&request->stream.quic);
	request->stream.kind = 0;
	if (server->n_spare == MAX_SPARE) {
		request_dealloc(request);
		return;
	}
	TAILQ_INSERT_HEAD(&server->spare, request, link);
	server->n_spare++;
}

/* ---- events ---- */

void h3_request_defer(struct h3_request *request)
{
	struct h3_conn *conn = request->stream.conn;

	if (request->is_due)
		return;
	request->is_due = true;
	TAILQ_INSERT_TAIL(&conn->due, request, due_link);
	quic_conn_wake(conn->quic);
}

void h3_request_cancel(struct h3_request *request, enum h3_error error, enum close_reason reason)
{
	if (request->is_over || request->reset_error)
		return;
	request->reset_error = error;
	request->reset_reason = reason;
	request->input = H3_INPUT_DISCARD;
	h3_request_defer(request);
	if (error != H3_INTERNAL_ERROR && error != H3_REQUEST_REJECTED)
		h3_conn_spend_reset(request->stream.conn);
}

void h3_request_on_change(struct h3_request *request)
{
	const struct quic_stream *quic = &request->stream.quic;

	if ((quic->is_stopped || quic->is_closed) && !quic->fin_sent)
		h3_request_cancel(request, H3_REQUEST_CANCELLED, REASON_CLIENT_GONE);
	if (quic->is_closed || (quic->fin_sent && !request->is_over) ||
	    (request->wants_space && quic_stream_has_space(quic)))
		h3_request_defer(request);
}

/* ---- calling the exchange ---- */

/* The exchange applies a tunnel's idle timeout. An interactive stream (gRPC, or any request whose
 * response has started) has no minimum rate. */
struct progress_limit h3_request_body_limit(const struct h3_request *request)
{
	struct progress_limit limit = progress_limit_with(request->stream.conn->server->limits.body,
							  request->body_timeout_ms);

	if (request->head_sent || http_head_is_grpc(&request->head))
		limit.min_bytes = 0;
	return limit;
}

static void request_begin_exchange(struct h3_request *request)
{
	const struct exchange_factory *factory = request->stream.conn->server->factory;

	request->has_begun = true;
	metric_add(factory->metrics, EDGE_METRIC_HTTP3_REQUESTS, 1);
	request->exchange = factory->begin(factory->arg, &request->responder, &request->head,
					   request->error, &request->arena, &request->events);
	if (request->was_aborted)
		request->exchange = NULL;
	else if (!request->exchange)
		h3_request_cancel(request, H3_INTERNAL_ERROR, REASON_MEMORY);
}

static void request_deliver_body(struct h3_request *request)
{
	struct h3_conn *conn = request->stream.conn;
	size_t total = 0;

	while (request->wants_body && request->exchange && !request->reset_error &&
	       (!chain_empty(&request->in) || request->input == H3_INPUT_ENDED)) {
		size_t before = request->in.bytes;
		bool end = request->input == H3_INPUT_ENDED;

		request->wants_body = false; /* the exchange may set it again */
		if (end && request->trailers)
			request->events->on_trailers(request->exchange, TAKE(request->trailers));
		if (request->exchange)
			request->events->on_body(request->exchange, &request->in, end);
		total += before - request->in.bytes;
		if (!chain_empty(&request->in))
			break; /* until want_body() */
		request->body_done = end;
		request->wants_body = !end;
	}
	if (total == 0)
		return;
	conn->body_bytes -= total;
	progress_record(&request->body_progress, h3_now(conn), h3_request_body_limit(request),
			total);
	if (!request->has_fin)
		quic_stream_credit(&request->stream.quic, total);
}

/* RFC 9114 4.1: the rest of the request is not needed. */
static void request_finish(struct h3_request *request)
{
	request->events->on_sent(TAKE(request->exchange));
	request_set_over(request);
	if (!request->has_fin)
		quic_stream_stop_reading(&request->stream.quic, H3_NO_ERROR);
}

static void request_serve(struct h3_request *request)
{
	const struct quic_stream *quic = &request->stream.quic;

	if (!request->has_begun && request->head_deadline.ns == MONO_NEVER.ns)
		request_begin_exchange(request);
	request_deliver_body(request);
	if (!request->exchange || request->reset_error)
		return;
	if (request->wants_space && quic_stream_has_space(quic)) {
		request->wants_space = false;
		request->events->on_writable(request->exchange);
	} else if (quic->fin_sent && (!h3_request_is_tunnel(request) || request->body_done)) {
		/* A tunnel lasts until the client has ended its side too. */
		request_finish(request);
	}
}

static void request_reset(struct h3_request *request)
{
	bool is_counted = request->exchange || request->was_aborted ||
			  request->reset_reason == REASON_CLIENT_GONE ||
			  request->reset_reason == REASON_SHUTDOWN;

	if (!is_counted)
		edge_metrics_ended(request->stream.conn->server->factory->metrics,
				   request->reset_reason);
	quic_stream_reset(&request->stream.quic, request->reset_error);
	request_end_exchange(request, request->reset_reason);
}

void h3_request_run(struct h3_request *request)
{
	if (!request->is_over && !request->reset_error)
		request_serve(request);
	if (!request->is_over && request->reset_error)
		request_reset(request);
	if (request->is_over && request->stream.quic.is_closed)
		h3_request_free(request, REASON_DONE);
}
