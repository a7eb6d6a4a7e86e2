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
		.receive_window = session->shared->limits.window_bytes,
		.send_window = session->peer_window,
		.priority = H2_PRIORITY_DEFAULT,
		.wake_at = MONO_NEVER,
		.stall = { .until = MONO_NEVER },
	};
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
	chain_clear(&stream->in);
	chain_clear(&stream->out);
	if (session->headers.stream == stream) {
		session->headers.stream = NULL;
		session->decoder.kind = H2_BLOCK_DISCARD;
		session->decoder.head = NULL;
	}
	if (!complete && session->state != H2_SESSION_CLOSING && stream->id) {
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

void h2_streams_reset_all(struct h2_session *session, enum close_reason reason, uint32_t above,
			  bool refused)
{
	for (size_t i = 0; i < session->n_streams; i++) {
		struct h2_stream *stream = session->slots[i].stream;
		if (stream->closed || stream->id <= above)
			continue;
		stream->in_ended = true; /* suppresses RST_STREAM: the peer is done with it */
		stream->out_ended = true;
		h2_stream_close(stream, H2_CANCEL);
		session->role->on_reset(stream, reason, refused);
	}
}

void h2_stream_set_timer(struct h2_stream *stream, mono_t at)
{
	stream->wake_at = at;
	h2_session_arm(stream->session, at);
}

static void h2_arm_body_timer(struct h2_stream *stream, struct progress_limit span)
{
	h2_stream_set_timer(stream, stream->wants_body && span.timeout_ms ? stream->body.until
									  : MONO_NEVER);
}

void h2_stream_want_body(struct h2_stream *stream, struct progress_limit span)
{
	if (stream->body_done || stream->wants_body || stream->closed)
		return;
	stream->wants_body = true;
	progress_begin(&stream->body, loop_now(stream->session->shared->loop), span);
	h2_arm_body_timer(stream, span);
	if (!chain_empty(&stream->in) || stream->in_ended)
		h2_stream_defer(stream);
}

void h2_stream_deliver(struct h2_stream *stream, const struct h2_body_sink *sink)
{
	size_t n = 0;

	while (stream->wants_body && (!chain_empty(&stream->in) || stream->in_ended)) {
		size_t before = stream->in.bytes;
		bool end = stream->in_ended;
		const struct http_head *trailers = end ? TAKE(stream->trailers) : NULL;
		stream->wants_body = false; /* the sink may set it again */
		if (trailers)
			sink->on_trailers(sink->arg, trailers);
		sink->on_body(sink->arg, &stream->in, end);
		if (stream->closed)
			return;
		h2_stream_credit(stream, before - stream->in.bytes);
		n += before - stream->in.bytes;
		if (!chain_empty(&stream->in))
			break; /* until h2_stream_want_body() */
		stream->body_done = end;
		stream->wants_body = !end;
	}
	progress_record(&stream->body, loop_now(stream->session->shared->loop), sink->span, n);
	h2_arm_body_timer(stream, sink->span);
}
