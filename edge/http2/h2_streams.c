/* SPDX-License-Identifier: Apache-2.0
 *
 * h2_streams: a session's stream table, and body delivery. The table is a dense array of at most
 * H2_MAX_STREAMS, searched backwards because most frames belong to recent streams.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/http2/h2_session_priv.h"

enum { FIRST_SLOTS = 8 };

struct h2_stream *h2_streams_find(const struct h2_session *session, uint32_t id)
{
	for (size_t i = session->n_streams; i-- > 0;) {
		const struct h2_slot *slot = &session->slots[i];
		if (slot->id == id)
			return slot->stream->closed ? NULL : slot->stream;
	}
	return NULL;
}

int h2_streams_add(struct h2_session *session, struct h2_stream *stream)
{
	if (session->n_streams == session->n_slots) {
		uint32_t n = session->n_slots ? session->n_slots * 2 : FIRST_SLOTS;
		struct h2_slot *slots = realloc(session->slots, n * sizeof(*slots));
		if (!slots)
			return err_new(-ENOMEM);
		session->slots = slots;
		session->n_slots = n;
	}
	stream->slot = session->n_streams++;
	session->slots[stream->slot] = (struct h2_slot){ stream->id, stream };
	session->idle_at = MONO_NEVER;
	return 0;
}

void h2_streams_reap(struct h2_session *session)
{
	for (size_t i = session->n_streams; session->n_closed && i-- > 0;) {
		struct h2_stream *stream = session->slots[i].stream;
		if (!stream->closed)
			continue;
		struct h2_slot *last = &session->slots[--session->n_streams];
		session->slots[stream->slot] = *last;
		last->stream->slot = stream->slot;
		session->n_closed--;
		session->role->release(stream);
	}
}

void h2_streams_record_reset(struct h2_session *session, uint32_t id)
{
	uint32_t *at = &session->reset_ids[session->reset_at++ % H2_RESET_RING];

	session->reset_forgotten = MAX(session->reset_forgotten, *at);
	*at = id;
}

bool h2_streams_is_ignored(const struct h2_session *session, uint32_t id)
{
	if (id <= session->reset_forgotten || (session->goaway_sent && id > session->goaway_id))
		return true;
	for (size_t i = 0; i < H2_RESET_RING; i++) {
		if (session->reset_ids[i] == id)
			return true;
	}
	return false;
}

bool h2_streams_is_idle(const struct h2_session *session, uint32_t id)
{
	bool is_peers = (id & 1) == session->role->is_server;

	return is_peers ? id > session->last_peer_id : id >= session->next_id;
}

void h2_stream_init(struct h2_stream *stream, struct h2_session *session)
{
	*stream = (struct h2_stream){
		.kind = H2_STREAM_KIND,
		.session = session,
		.receive_window = session->stream_window,
		.send_window = session->peer_window,
		.priority = H2_PRIORITY_DEFAULT,
		.wake_at = MONO_NEVER,
		.opened_at = loop_now(session->shared->loop),
		.stall = { .until = MONO_NEVER },
	};
	receive_buffer_init(&stream->in, session->shared->slab, session->stream_window);
}

void h2_stream_defer(struct h2_stream *stream)
{
	struct h2_session *session = stream->session;

	if (stream->queued_due || stream->closed)
		return;
	stream->queued_due = true;
	TAILQ_INSERT_TAIL(&session->due, stream, due_link);
	h2_session_run_later(session);
}

static void h2_deferred_remove(struct h2_stream *stream)
{
	if (!stream->queued_due)
		return;
	stream->queued_due = false;
	TAILQ_REMOVE(&stream->session->due, stream, due_link);
}

void h2_streams_run_deferred(struct h2_session *session)
{
	struct h2_stream *stream;

	while ((stream = TAILQ_FIRST(&session->due))) {
		h2_deferred_remove(stream);
		session->role->on_deferred(stream);
	}
}

void h2_stream_close(struct h2_stream *stream, enum h2_error error)
{
	struct h2_session *session = stream->session;
	bool complete = stream->in_ended && stream->out_ended;
	/* The origin has not seen a request whose head is still held. RST_STREAM on such an idle
	 * stream would be a connection error (RFC 9113 6.4). */
	bool is_idle = !stream->id || (!session->role->is_server && stream->held);

	MUST(stream->kind == H2_STREAM_KIND);
	if (stream->closed)
		return;
	stream->closed = true;
	session->n_closed++;
	h2_held_remove(stream);
	h2_ready_remove(stream);
	h2_deferred_remove(stream);
	if (stream->queued_sent)
		TAILQ_REMOVE(&session->sent, stream, link);
	stream->queued_sent = false;
	receive_buffer_clear(&stream->in);
	chain_clear(&stream->out);
	if (session->headers.stream == stream) {
		session->headers.stream = NULL;
		session->decoder.kind = H2_BLOCK_DISCARD;
		session->decoder.head = NULL;
	}
	if (!complete && session->state != H2_SESSION_CLOSING && !is_idle) {
		h2_put_rst_stream(&session->out, stream->id, error);
		h2_streams_record_reset(session, stream->id);
	}
	h2_session_run_later(session);
}

void h2_stream_refuse(struct h2_stream *stream, enum h2_error error)
{
	struct h2_session *session = stream->session;

	h2_stream_close(stream, error);
	h2_session_spend_reset(session);
}

void h2_stream_reset(struct h2_stream *stream, enum close_reason reason, bool refused)
{
	stream->in_ended = stream->out_ended = true; /* suppresses RST_STREAM */
	h2_stream_close(stream, H2_CANCEL);
	stream->session->role->on_reset(stream, reason, refused);
}

void h2_streams_reset_all(struct h2_session *session, enum close_reason reason, uint32_t above,
			  bool refused)
{
	for (size_t i = 0; i < session->n_streams; i++) {
		struct h2_stream *stream = session->slots[i].stream;
		if (!stream->closed && stream->id > above)
			h2_stream_reset(stream, reason, refused);
	}
}

void h2_stream_set_timer(struct h2_stream *stream, int64_t timeout_ms)
{
	stream->timeout_ms = timeout_ms;
	stream->wake_at = timeout_ms ? h2_in_ms(stream->session, timeout_ms) : MONO_NEVER;
	h2_session_arm(stream->session, stream->wake_at);
}

void h2_stream_restart_timer(struct h2_stream *stream)
{
	if (stream->wake_at.ns != MONO_NEVER.ns)
		stream->wake_at = stream->body.until =
			h2_in_ms(stream->session, stream->timeout_ms);
}

static void h2_arm_body_timer(struct h2_stream *stream, struct progress_limit span)
{
	stream->timeout_ms = span.timeout_ms;
	stream->wake_at = stream->wants_body && span.timeout_ms ? stream->body.until : MONO_NEVER;
	h2_session_arm(stream->session, stream->wake_at);
}

void h2_stream_want_body(struct h2_stream *stream, struct progress_limit span)
{
	if (stream->body_done || stream->wants_body || stream->closed)
		return;
	stream->wants_body = true;
	progress_begin(&stream->body, loop_now(stream->session->shared->loop), span);
	h2_arm_body_timer(stream, span);
	if (receive_buffer_bytes(&stream->in) || stream->in_ended)
		h2_stream_defer(stream);
}

void h2_stream_deliver(struct h2_stream *stream, const struct h2_body_sink *sink)
{
	struct receive_buffer *in = &stream->in;
	mono_t now = loop_now(stream->session->shared->loop);
	size_t before = receive_buffer_bytes(in);

	while (stream->wants_body && (receive_buffer_bytes(in) || stream->in_ended)) {
		bool end = receive_buffer_fill_front(in) && stream->in_ended;
		const struct http_head *trailers = end ? TAKE(stream->trailers) : NULL;
		stream->wants_body = false; /* the sink may set it again */
		if (trailers)
			sink->on_trailers(sink->arg, trailers);
		sink->on_body(sink->arg, &in->front, end);
		if (stream->closed)
			return;
		if (!chain_empty(&in->front))
			break; /* until h2_stream_want_body() */
		stream->body_done = end;
		stream->wants_body = !end;
	}
	size_t n = before - receive_buffer_bytes(in);

	if (stream->body_done)
		receive_buffer_clear(in);
	else if (n)
		h2_stream_credit(stream, receive_buffer_credit(
						 in, n, stream->in_ended ? 0 : stream->length_left,
						 now, stream->session->rtt_us));
	stream->session->peak_extra_bytes =
		MAX(stream->session->peak_extra_bytes, in->window.extra_bytes);
	h2_stream_input_progress(stream, n);
	progress_record(&stream->body, now, sink->span, n);
	h2_arm_body_timer(stream, sink->span);
}
