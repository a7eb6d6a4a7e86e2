/* SPDX-License-Identifier: Apache-2.0
 *
 * h2_write: schedules outgoing frames. Header blocks are short and awaited, so they are queued at
 * once if there is space. Bodies wait until the end of the loop iteration, and are sent in RFC 9218
 * order: by urgency, then one after another, or round robin if they are incremental.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/http2/h2_session_priv.h"
#include "edge/http2/hpack_encode.h"

enum {
	/* The send queue holds at most this plus one frame. */
	MAX_OUT_BYTES = 64 * 1024,
	/* Slices reserved for header blocks and control frames. */
	SPARE_SLICES = 6,
	MAX_STREAM_BYTES = 64 * 1024,
	/* Sending this much body earns the peer one control frame. */
	EARNING_BYTES = 512,
};

struct h2_held_block {
	struct h2_held_block *next;
	struct span block;
	bool end;
};

static bool has_something(const struct h2_stream *stream)
{
	if (stream->closed || !stream->head_sent || stream->out_ended || stream->held)
		return false;
	if (chain_empty(&stream->out))
		return stream->out_closing;
	return stream->send_window > 0;
}

/* Starts the write timeout of a stream that has data but a closed window. */
static void stall_note(struct h2_stream *stream)
{
	struct h2_session *session = stream->session;

	if (chain_empty(&stream->out) || stream->closed || stream->stall.until.ns != MONO_NEVER.ns)
		return;
	progress_begin(&stream->stall, loop_now(session->shared->loop),
		       session->shared->limits.write);
	h2_session_wait(session, stream->stall.until);
}

void h2_ready_add(struct h2_stream *stream)
{
	struct h2_session *session = stream->session;

	if (stream->queued_ready)
		return;
	if (!has_something(stream)) {
		stall_note(stream);
		return;
	}
	TAILQ_INSERT_TAIL(&session->ready[stream->priority.urgency], stream, link);
	stream->queued_ready = true;
	session->n_ready++;
	h2_session_run_later(session);
}

void h2_ready_remove(struct h2_stream *stream)
{
	struct h2_session *session = stream->session;

	if (!stream->queued_ready)
		return;
	TAILQ_REMOVE(&session->ready[stream->priority.urgency], stream, link);
	stream->queued_ready = false;
	session->n_ready--;
}

/* END_STREAM has been queued. */
static void out_end(struct h2_stream *stream)
{
	struct h2_session *session = stream->session;

	stream->out_ended = true;
	stream->sent_at = session->out.n_queued;
	h2_ready_remove(stream);
	TAILQ_INSERT_TAIL(&session->sent, stream, link);
	stream->queued_sent = true;
}

static bool has_room(const struct h2_session *session)
{
	return outlet_bytes(&session->out) < MAX_OUT_BYTES && !session->out.failed &&
	       outlet_slices(&session->out) > SPARE_SLICES + 1;
}

/* ---- header blocks -----------------------------------------------------------------------------
 */

/* Each frame of a large block takes a slice, and one stays free for control frames. */
static bool block_fits(const struct h2_session *session, struct span block)
{
	return has_room(session) &&
	       outlet_slices(&session->out) > block.len / (BLOCK_BYTES - H2_HEADER_BYTES) + 1;
}

static void block_put(struct h2_stream *stream, struct span block, bool end)
{
	h2_put_headers(&stream->session->out, stream->id, block, end);
	if (end)
		out_end(stream);
}

/* With many heads at once, or a peer that is not reading, blocks wait in their streams. */
static int block_hold(struct h2_stream *stream, struct span block, bool end)
{
	struct arena *arena = stream->head.arena;
	struct h2_held_block *held = ARENA_NEW(arena, struct h2_held_block);
	struct h2_held_block **last = &stream->held;
	struct span kept = arena_copy(arena, block);

	if (!held || !kept.at)
		return err_new(-ENOBUFS);
	*held = (struct h2_held_block){ NULL, kept, end };
	while (*last)
		last = &(*last)->next;
	*last = held;
	h2_ready_remove(stream);
	if (!stream->queued_held)
		TAILQ_INSERT_TAIL(&stream->session->held, stream, link);
	stream->queued_held = true;
	return 0;
}

int h2_stream_send_block(struct h2_stream *stream, struct span block, bool end)
{
	struct h2_session *session = stream->session;

	MUST(!stream->out_ended && !stream->closed);
	h2_session_run_later(session);
	/* No block overtakes a held one, because streams must open in the order of their IDs. */
	if (!TAILQ_EMPTY(&session->held) || !block_fits(session, block))
		return err_pass(block_hold(stream, block, end));
	block_put(stream, block, end);
	return session->out.failed ? err_new(-ENOMEM) : 0;
}

void h2_held_remove(struct h2_stream *stream)
{
	if (stream->queued_held)
		TAILQ_REMOVE(&stream->session->held, stream, link);
	stream->queued_held = false;
	stream->held = NULL;
}

static void held_pump(struct h2_session *session)
{
	struct h2_stream *stream;

	while ((stream = TAILQ_FIRST(&session->held))) {
		MUST(stream->held);
		if (!block_fits(session, stream->held->block))
			break;
		struct h2_held_block held = *stream->held;
		stream->held = held.next;
		if (!held.next)
			h2_held_remove(stream);
		block_put(stream, held.block, held.end);
		h2_ready_add(stream);
	}
}

/* ---- bodies ------------------------------------------------------------------------------------
 */

void h2_stream_send_body(struct h2_stream *stream, struct chain *body, bool end)
{
	MUST(stream->head_sent && !stream->out_closing && !stream->closed);
	if (stream->out_ended) /* by h2_stream_discard_output() */
		chain_clear(body);
	else if (stream->out.bytes < MAX_STREAM_BYTES)
		chain_move(&stream->out, body, MAX_STREAM_BYTES - stream->out.bytes);
	stream->starved = !chain_empty(body);
	stream->out_closing = end && chain_empty(body);
	h2_ready_add(stream);
}

void h2_stream_hush(struct h2_stream *stream)
{
	stream->out_ended = true;
	stream->stall.until = MONO_NEVER;
	h2_held_remove(stream);
	h2_ready_remove(stream);
	chain_clear(&stream->out);
	if (!stream->starved)
		return;
	stream->starved = false;
	stream->session->role->on_room(stream);
}

/* Copies the frame header and the payload into one slice. */
static void copy_put(struct h2_stream *stream, size_t n, bool last)
{
	struct outlet *out = &stream->session->out;

	if (!outlet_room(out, H2_HEADER_BYTES + n))
		return;
	h2_put_data_header(out, stream->id, n, last);
	outlet_copy(out, &stream->out, n);
}

/* How many leading bytes fit in the send queue's free slices. */
static size_t piece_bytes(const struct h2_stream *stream)
{
	const struct outlet *out = &stream->session->out;
	struct iovec iov[CHAIN_SLICES];
	size_t bytes = 0;
	int n = chain_iov(&stream->out, iov, (int)(outlet_slices(out) - SPARE_SLICES));

	for (int i = 0; i < n; i++)
		bytes += iov[i].iov_len;
	return bytes;
}

/* A window that opens only a few bytes at a time still counts as stalled. */
static void stall_ease(struct progress *stall, size_t n, bool over)
{
	if (over || (n && n >= stall->due_bytes))
		stall->until = MONO_NEVER;
	else
		stall->due_bytes -= n;
}

/* One DATA frame, or the trailers, or an empty frame that ends the stream. */
static void frame_send(struct h2_stream *stream)
{
	struct h2_session *session = stream->session;
	int64_t window = session->send_window < stream->send_window ? session->send_window
								    : stream->send_window;
	size_t n = MIN(MIN(stream->out.bytes, (size_t)(window > 0 ? window : 0)),
		       (size_t)H2_FRAME_MAX_BYTES);

	if (n > OUTLET_COPY_BYTES)
		n = MIN(n, piece_bytes(stream));
	bool rest = n == stream->out.bytes && stream->out_closing;
	bool last = rest && !stream->out_trailers;
	if (n > OUTLET_COPY_BYTES) {
		h2_put_data_header(&session->out, stream->id, n, last);
		/* A reset frees the stream while its frames are still queued. */
		if (outlet_is_borrowed(&stream->out, n))
			outlet_copy(&session->out, &stream->out, n);
		else
			outlet_move(&session->out, &stream->out, n);
	} else if (n || last) {
		copy_put(stream, n, last);
	}
	/* A peer that reads in small pieces may update both windows after each, but may not force
	 * tiny frames (CVE-2019-9511). */
	h2_budget_earn(&session->controls, &session->shared->limits.controls,
		       (unsigned)n / EARNING_BYTES + (n && chain_empty(&stream->out) ? 2 : 0));
	stall_ease(&stream->stall, n, chain_empty(&stream->out));
	stall_ease(&session->window, n, false);
	session->send_window -= (int64_t)n;
	stream->send_window -= (int64_t)n;
	if (rest && !last) {
		struct buf *block = &session->shared->scratch;
		buf_empty(block);
		h2_encode_trailers(block, stream->out_trailers);
		h2_put_headers(&session->out, stream->id, buf_span(block), true);
	}
	if (rest)
		out_end(stream);
}

/* With the connection's window closed, only an empty END_STREAM or trailers can be sent. */
static bool can_send(const struct h2_stream *stream)
{
	return stream->session->send_window > 0 || chain_empty(&stream->out);
}

static void urgency_pump(struct h2_session *session, struct h2_stream_queue *queue)
{
	struct h2_stream *stream, *next;

	for (stream = TAILQ_FIRST(queue); stream && has_room(session); stream = next) {
		next = TAILQ_NEXT(stream, link);
		if (!can_send(stream))
			continue;
		frame_send(stream);
		if (stream->out_ended)
			continue;
		if (!has_something(stream)) {
			h2_ready_remove(stream);
			stall_note(stream);
		} else if (stream->priority.incremental) {
			TAILQ_REMOVE(queue, stream, link);
			TAILQ_INSERT_TAIL(queue, stream, link);
			next = next ? next : stream;
		} else {
			next = stream;
		}
	}
}

void h2_pump(struct h2_session *session)
{
	held_pump(session);
	for (size_t i = 0; i < H2_URGENCIES && session->n_ready; i++)
		urgency_pump(session, &session->ready[i]);
}

void h2_tell_sent(struct h2_session *session)
{
	struct h2_stream *stream;

	while ((stream = TAILQ_FIRST(&session->sent)) &&
	       stream->sent_at <= session->out.n_written) {
		TAILQ_REMOVE(&session->sent, stream, link);
		stream->queued_sent = false;
		session->role->on_sent(stream);
	}
}
