/* SPDX-License-Identifier: Apache-2.0
 *
 * h2_flow_control: sends and handles WINDOW_UPDATE for a connection and its streams (RFC 9113 6.9).
 * h2_write.c spends the send windows.
 */
#include "edge/http2/h2_session_priv.h"

/* The whole frame counts, even padding and discarded data (RFC 9113 6.9). */
void charge_conn_window(struct h2_session *session, uint32_t n)
{
	session->uncredited += n;
	if (session->uncredited < CONNECTION_WINDOW_BYTES / 2)
		return;
	h2_put_window_update(&session->out, 0, session->uncredited);
	session->uncredited = 0;
	h2_session_run_later(session);
}

void h2_stream_credit(struct h2_stream *stream, size_t n)
{
	struct h2_session *session = stream->session;
	const struct flow_window *window = &stream->in.window;
	/* After a request has ended, updates still tell a forwarding edge that the origin is
	 * reading the buffered rest, which may take longer than its first-byte timeout. */
	bool is_useful = !stream->in_ended || (window->extra_bytes && !stream->out_ended);

	stream->uncredited += (uint32_t)n;
	/* A window that shrinks returns half as much credit, but must do so equally often. */
	if (stream->closed || !is_useful ||
	    stream->uncredited < window->initial_bytes / (window->extra_bytes ? 4 : 2))
		return;
	h2_put_window_update(&session->out, stream->id, stream->uncredited);
	stream->receive_window += stream->uncredited;
	stream->uncredited = 0;
	h2_session_run_later(session);
}

/* On a connection that has carried a large response, the sender's congestion window may exceed the
 * initial stream window, which would then cost a round trip. Only a connection's sole stream gets
 * the credit, so that slow readers cannot multiply it. */
void h2_stream_advance_window(struct h2_stream *stream)
{
	struct h2_session *session = stream->session;

	if (!session->peak_extra_bytes || stream->held || h2_session_n_streams(session) > 1 ||
	    !h2_session_is_distant(session))
		return;
	h2_stream_credit(stream, receive_buffer_advance(&stream->in, session->peak_extra_bytes));
}

/* Padding counts against the stream's window too, but is never delivered. */
void padding_credit(struct h2_session *session, const struct h2_incoming *frame)
{
	size_t n = frame->header.type == H2_DATA && (frame->header.flags & H2_FLAG_PADDED)
			   ? (size_t)frame->pad + 1
			   : 0;
	struct h2_stream *stream = n ? h2_streams_find(session, frame->header.stream_id) : NULL;

	if (stream)
		h2_stream_credit(stream, n);
}

void on_window_update(struct h2_session *session, struct span payload)
{
	uint32_t id = session->frame.header.stream_id;
	uint32_t by = h2_u32(payload.at) & H2_STREAM_MAX;
	struct h2_stream *stream = id ? h2_streams_find(session, id) : NULL;

	if (!h2_session_spend(session))
		return;
	if (id == 0) {
		session->send_window += by;
		if (by == 0 || session->send_window > H2_WINDOW_MAX)
			h2_conn_error(session, by ? H2_FLOW_CONTROL_ERROR : H2_PROTOCOL_ERROR);
		else if (session->n_ready)
			h2_session_run_later(session);
	} else if (stream) {
		stream->send_window += by;
		if (!session->role->is_server) /* the origin is still reading the request */
			h2_stream_restart_timer(stream);
		if (by == 0 || stream->send_window > H2_WINDOW_MAX)
			h2_stream_error(stream, by ? H2_FLOW_CONTROL_ERROR : H2_PROTOCOL_ERROR);
		else
			h2_ready_add(stream);
	} else if (h2_streams_is_idle(session, id)) {
		h2_conn_error(session, H2_PROTOCOL_ERROR);
	}
}

bool h2_streams_set_window(struct h2_session *session, uint32_t window)
{
	int64_t by = (int64_t)window - session->peer_window;

	session->peer_window = window;
	for (size_t i = 0; i < session->n_streams; i++) {
		struct h2_stream *stream = session->slots[i].stream;
		stream->send_window += by;
		if (stream->send_window > H2_WINDOW_MAX)
			return false;
		if (!stream->closed)
			h2_ready_add(stream);
	}
	return true;
}
