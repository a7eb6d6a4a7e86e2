/* SPDX-License-Identifier: Apache-2.0
 *
 * h2_read: handles incoming frames. DATA and header blocks are processed in pieces as they arrive,
 * and control frames when complete. Bodies refer to the block that they were read into.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/http2/h2_session_priv.h"

enum {
	/* Largest control frame; a longer SETTINGS frame counts as abuse. */
	MAX_CONTROL_BYTES = 1024,
	/* The rest of a GOAWAY is debug data. */
	GOAWAY_BYTES = 8,
	MAX_FRAME_SIZE_LIMIT = (1 << 24) - 1,
};

static struct span h2_unread(const struct h2_session *session)
{
	const struct block *block = session->block;

	return block ? span_of(block->bytes + session->from, block->len - session->from)
		     : SPAN_NONE;
}

static void h2_consume(struct h2_session *session, size_t n)
{
	session->from += (uint32_t)n;
}

static enum http_error_kind h2_error_kind(enum h2_error error)
{
	return error == H2_FLOW_CONTROL_ERROR ? HTTP_ERROR_H2_FLOW_CONTROL : HTTP_ERROR_H2_FRAME;
}

void h2_conn_error(struct h2_session *session, enum h2_error error)
{
	bool is_first = session->state == H2_SESSION_SETTINGS;

	h2_session_reject(session, error, is_first ? HTTP_ERROR_H2_PREFACE : h2_error_kind(error));
}

void h2_stream_error(struct h2_stream *stream, enum h2_error error)
{
	h2_stream_reject(stream, error, h2_error_kind(error));
}

/* ---- DATA ---- */

static void begin_data_frame(struct h2_session *session)
{
	struct h2_incoming *frame = &session->frame;
	struct h2_stream *stream = h2_streams_find(session, frame->header.stream_id);
	bool end = frame->header.flags & H2_FLAG_END_STREAM;

	charge_conn_window(session, frame->header.length);
	if (frame->header.length == 0 && !end && !h2_session_spend(session))
		return;
	frame->skip = !stream;
	if (!stream) {
		if (h2_streams_is_idle(session, frame->header.stream_id))
			h2_conn_error(session, H2_PROTOCOL_ERROR);
		else if (!h2_streams_is_ignored(session, frame->header.stream_id))
			h2_conn_error(session, H2_STREAM_CLOSED);
		return;
	}
	stream->receive_window -= frame->header.length;
	if (stream->in_ended)
		h2_stream_error(stream, H2_STREAM_CLOSED);
	else if (!stream->head_read)
		h2_stream_error(stream, H2_PROTOCOL_ERROR);
	else if (stream->receive_window < 0)
		h2_stream_error(stream, H2_FLOW_CONTROL_ERROR);
}

static void on_data_piece(struct h2_session *session, struct span piece, bool last)
{
	struct h2_stream *stream = h2_streams_find(session, session->frame.header.stream_id);
	bool end = last && (session->frame.header.flags & H2_FLAG_END_STREAM);

	if (!stream)
		return;
	if (piece.len > stream->length_left ||
	    (end && stream->length_left != UINT64_MAX && piece.len != stream->length_left)) {
		/* RFC 9113 8.1.1 */
		h2_stream_reject(stream, H2_PROTOCOL_ERROR, HTTP_ERROR_H2_BODY_LENGTH);
		return;
	}
	if (stream->length_left != UINT64_MAX)
		stream->length_left -= piece.len;
	if (piece.len && !receive_buffer_add(&stream->in, session->block, piece)) {
		h2_stream_close(stream, H2_INTERNAL_ERROR);
		session->role->on_reset(stream, REASON_MEMORY, false);
		return;
	}
	stream->in_ended = end;
	if (piece.len || end)
		session->role->on_data(stream);
}

/* ---- control frames ---- */

static void on_rst_stream(struct h2_session *session, struct span payload)
{
	struct h2_stream *stream = h2_streams_find(session, session->frame.header.stream_id);

	if (h2_streams_is_idle(session, session->frame.header.stream_id)) {
		h2_conn_error(session, H2_PROTOCOL_ERROR);
		return;
	}
	if (!stream) {
		h2_session_spend(session);
		return;
	}
	/* RFC 9113 8.1: the complete response stays valid, even if it has not been delivered yet.
	 */
	if (!session->role->is_server && stream->in_ended && h2_u32(payload.at) == H2_NO_ERROR) {
		if (h2_session_spend(session))
			h2_stream_discard_output(stream);
		return;
	}
	h2_stream_reset(stream, session->role->gone, h2_u32(payload.at) == H2_REFUSED_STREAM);
	if (!stream->head_sent)
		h2_session_spend_cancel(session, stream->opened_at);
}

/* Returns H2_NO_ERROR, or the error for an invalid value (RFC 9113 6.5.2). */
static enum h2_error apply_h2_setting(struct h2_session *session, uint16_t id, uint32_t value)
{
	switch (id) {
	case H2_SETTING_ENABLE_PUSH:
		return value > session->role->is_server ? H2_PROTOCOL_ERROR : H2_NO_ERROR;
	case H2_SETTING_MAX_CONCURRENT_STREAMS:
		session->peer_max_streams = value;
		return H2_NO_ERROR;
	case H2_SETTING_INITIAL_WINDOW_SIZE:
		if (value > H2_WINDOW_MAX || !h2_streams_set_window(session, value))
			return H2_FLOW_CONTROL_ERROR;
		return H2_NO_ERROR;
	case H2_SETTING_MAX_FRAME_SIZE:
		return value < H2_FRAME_MAX_BYTES || value > MAX_FRAME_SIZE_LIMIT
			       ? H2_PROTOCOL_ERROR
			       : H2_NO_ERROR;
	case H2_SETTING_ENABLE_CONNECT_PROTOCOL:
		session->peer_allows_connect = value == 1;
		return value > 1 ? H2_PROTOCOL_ERROR : H2_NO_ERROR;
	default: /* the encoder has no table whose size could matter */
		return H2_NO_ERROR;
	}
}

enum { DISTANT_RTT_US = 20 * 1000 };

/* Unlike the kernel's round-trip time, this one reaches past a TCP load balancer. */
static void on_settings_ack(struct h2_session *session)
{
	mono_t now = loop_now(session->shared->loop);
	struct conn_rtt path;

	if (session->settings_at.ns == MONO_NEVER.ns)
		return;
	session->rtt_us = (uint32_t)MIN((now.ns - session->settings_at.ns) / NS_PER_US, UINT32_MAX);
	session->settings_at = MONO_NEVER;
	/* A busy peer is late too, but its kernel is not. */
	session->is_distant = !session->role->is_server && session->rtt_us >= DISTANT_RTT_US &&
			      conn_rtt(session->conn, &path) == 0 && path.min_us >= DISTANT_RTT_US;
}

static void on_settings_frame(struct h2_session *session, struct span payload)
{
	if (session->frame.header.flags & H2_FLAG_ACK) {
		on_settings_ack(session);
		return;
	}
	if (!h2_session_spend(session))
		return;
	for (; payload.len; payload = span_from(payload, 6)) {
		uint16_t id = (uint16_t)(payload.at[0] << 8 | payload.at[1]);
		enum h2_error error = apply_h2_setting(session, id, h2_u32(payload.at + 2));
		if (error != H2_NO_ERROR) {
			h2_conn_error(session, error);
			return;
		}
	}
	session->has_settings = true;
	h2_put_settings_ack(&session->out);
	h2_session_run_later(session);
	session->role->on_change(session);
}

static void on_ping_frame(struct h2_session *session, struct span payload)
{
	if ((session->frame.header.flags & H2_FLAG_ACK) || !h2_session_spend(session))
		return;
	h2_put_ping(&session->out, payload.at, true);
	h2_session_run_later(session);
}

static void on_goaway_frame(struct h2_session *session, struct span payload)
{
	uint32_t last_id = h2_u32(payload.at) & H2_STREAM_MAX;

	session->goaway_received = true;
	if (!session->role->is_server)
		h2_streams_reset_all(session, session->role->gone, last_id, true);
	session->role->on_change(session);
	h2_session_run_later(session);
}

typedef void (*frame_handler_fn)(struct h2_session *session, struct span payload);
static const frame_handler_fn frame_handlers[] = {
	[H2_PRIORITY] = on_priority_frame,
	[H2_RST_STREAM] = on_rst_stream,
	[H2_SETTINGS] = on_settings_frame,
	[H2_PING] = on_ping_frame,
	[H2_GOAWAY] = on_goaway_frame,
	[H2_WINDOW_UPDATE] = on_window_update,
	[H2_PRIORITY_UPDATE] = on_priority_update,
};

/* ---- frames ---- */

static bool is_streamed_frame(uint8_t type)
{
	return type == H2_DATA || type == H2_HEADERS || type == H2_CONTINUATION;
}

static bool is_frame_allowed(struct h2_session *session, const struct h2_header *header)
{
	bool in_block = session->headers.stream_id != 0;
	bool continues =
		header->type == H2_CONTINUATION && header->stream_id == session->headers.stream_id;
	bool settings = header->type == H2_SETTINGS && !(header->flags & H2_FLAG_ACK);

	if (session->state == H2_SESSION_SETTINGS && !settings)
		return false;
	if (in_block ? !continues : header->type == H2_CONTINUATION)
		return false;
	return header->type != H2_PUSH_PROMISE; /* push is never enabled */
}

static void h2_begin_frame(struct h2_session *session)
{
	struct h2_incoming *frame = &session->frame;
	struct h2_header header = h2_header_read(h2_unread(session));
	enum h2_error error = h2_header_check(&header);

	h2_consume(session, H2_HEADER_BYTES);
	if (error == H2_NO_ERROR && !is_frame_allowed(session, &header))
		error = H2_PROTOCOL_ERROR;
	if (error != H2_NO_ERROR) {
		h2_conn_error(session, error);
		return;
	}
	if (session->state == H2_SESSION_SETTINGS) {
		h2_session_state_set(session, H2_SESSION_OPEN);
		session->head_at = MONO_NEVER;
	}
	*frame = (struct h2_incoming){ .header = header, .left = header.length, .begun = true };
	if (header.type == H2_DATA)
		begin_data_frame(session);
	else if (header.type == H2_HEADERS || header.type == H2_CONTINUATION)
		h2_headers_begin(session, &header);
	else
		frame->skip =
			header.type >= ARRAY_LEN(frame_handlers) || !frame_handlers[header.type];
	if (frame->skip && !is_streamed_frame(header.type))
		h2_session_spend(session);
}

/* The size of the Pad Length and priority fields of DATA and HEADERS. */
static size_t frame_prefix_bytes(const struct h2_header *header)
{
	size_t n = 0;

	if (header->type != H2_CONTINUATION && (header->flags & H2_FLAG_PADDED))
		n += 1;
	if (header->type == H2_HEADERS && (header->flags & H2_FLAG_PRIORITY))
		n += 5;
	return n;
}

/* Returns false if the prefix is incomplete or invalid. */
static bool read_frame_prefix(struct h2_session *session)
{
	struct h2_incoming *frame = &session->frame;
	size_t n = frame_prefix_bytes(&frame->header);
	struct span bytes = h2_unread(session);

	if (n > frame->left) {
		h2_conn_error(session, H2_FRAME_SIZE_ERROR);
		return false;
	}
	if (bytes.len < n)
		return false;
	bool padded = n == 1 || n == 6;
	frame->pad = padded ? bytes.at[0] : 0;
	frame->left -= (uint32_t)n;
	if (frame->pad > frame->left) {
		h2_conn_error(session, H2_PROTOCOL_ERROR);
		return false;
	}
	if (n >= 5)
		h2_headers_priority(session, h2_u32(bytes.at + padded));
	h2_consume(session, n);
	frame->prefix_read = true;
	return true;
}

/* This and the next three functions return false if more input is needed. */
static bool read_frame_piece(struct h2_session *session)
{
	struct h2_incoming *frame = &session->frame;

	if (!frame->prefix_read && !read_frame_prefix(session))
		return false;
	size_t wanted = frame->left - frame->pad;
	struct span piece = span_first(h2_unread(session), wanted);
	bool last = piece.len == wanted;
	if (piece.len == 0 && !last)
		return false;
	h2_consume(session, piece.len);
	frame->left -= (uint32_t)piece.len;
	frame->skip = last; /* what follows is padding */
	if (last)
		padding_credit(session, frame);
	if (frame->header.type == H2_DATA)
		on_data_piece(session, piece, last);
	else
		h2_headers_piece(session, piece, last);
	return true;
}

static bool skip_frame_rest(struct h2_session *session)
{
	struct h2_incoming *frame = &session->frame;
	size_t n = MIN(h2_unread(session).len, (size_t)frame->left);

	h2_consume(session, n);
	frame->left -= (uint32_t)n;
	if (frame->left)
		return false;
	frame->begun = false;
	return true;
}

static bool read_control_frame(struct h2_session *session)
{
	struct h2_incoming *frame = &session->frame;
	size_t n = frame->header.type == H2_GOAWAY ? GOAWAY_BYTES : frame->left;

	if (n > MAX_CONTROL_BYTES) {
		h2_session_fail(session, H2_ENHANCE_YOUR_CALM, session->role->abuse);
		return false;
	}
	struct span payload = span_first(h2_unread(session), n);
	if (payload.len < n)
		return false;
	frame_handlers[frame->header.type](session, payload);
	h2_consume(session, n);
	frame->left -= (uint32_t)n;
	frame->skip = true;
	return true;
}

static bool h2_read_step(struct h2_session *session)
{
	const struct h2_incoming *frame = &session->frame;

	if (!frame->begun) {
		if (h2_unread(session).len < H2_HEADER_BYTES)
			return false;
		h2_begin_frame(session);
		return true;
	}
	if (frame->skip)
		return skip_frame_rest(session);
	return is_streamed_frame(frame->header.type) ? read_frame_piece(session)
						     : read_control_frame(session);
}

static bool h2_read_preface(struct h2_session *session)
{
	struct span left = h2_unread(session);
	struct span expected = span_first(H2_PREFACE, left.len);

	if (!span_eq(span_first(left, H2_PREFACE.len), expected)) {
		h2_conn_error(session, H2_PROTOCOL_ERROR);
		return false;
	}
	if (left.len < H2_PREFACE.len)
		return false;
	h2_consume(session, H2_PREFACE.len);
	h2_session_state_set(session, H2_SESSION_SETTINGS);
	return true;
}

void h2_read_frames(struct h2_session *session)
{
	if (session->state == H2_SESSION_PREFACE && !h2_read_preface(session))
		return;
	while (session->state != H2_SESSION_CLOSING && h2_read_step(session))
		;
}
