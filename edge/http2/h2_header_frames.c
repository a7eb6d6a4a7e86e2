/* SPDX-License-Identifier: Apache-2.0
 *
 * h2_header_frames: matches incoming header blocks to streams, and checks that the stream's state
 * allows them. Even a rejected block is decoded, because the HPACK table belongs to the connection.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/http2/h2_session_priv.h"

enum {
	/* Limits a CONTINUATION flood of small frames (CVE-2024-27316). */
	MAX_CONTINUATIONS = 16,
	MAX_INTERIMS = 16,
};

static struct span h2_scheme(const struct h2_session *session)
{
	return conn_has_tls(session->conn) ? SPAN_LIT("https") : SPAN_LIT("http");
}

/* The block is dropped, and the stream reset. */
static void refuse_header_block(struct h2_session *session, enum h2_error error)
{
	session->headers.refused = true;
	session->headers.error = error;
}

static void begin_request_block(struct h2_session *session, uint32_t id)
{
	struct h2_stream *stream;

	session->last_peer_id = id;
	if (session->goaway_sent && id > session->goaway_id)
		return; /* ignored after GOAWAY (RFC 9113 6.8) */
	if (!h2_peer_can_open(session)) {
		refuse_header_block(session, H2_REFUSED_STREAM);
		return;
	}
	stream = session->role->open(session);
	if (!stream) {
		refuse_header_block(session, H2_REFUSED_STREAM);
		return;
	}
	stream->id = id;
	if (h2_streams_add(session, stream) < 0) {
		session->role->release(stream);
		refuse_header_block(session, H2_REFUSED_STREAM);
		return;
	}
	session->headers.stream = stream;
	h2_decode_begin(&session->decoder, H2_BLOCK_REQUEST, &stream->head, h2_scheme(session));
}

static void begin_trailer_block(struct h2_session *session, struct h2_stream *stream, bool end)
{
	struct http_head *trailers;

	if (!end) { /* RFC 9113 8.1 */
		stream->in_ended = true;
		h2_stream_reject(stream, H2_PROTOCOL_ERROR, HTTP_ERROR_TRAILER);
		return;
	}
	trailers = ARENA_NEW(stream->head.arena, struct http_head);
	if (!trailers || http_head_init(trailers, stream->head.arena) < 0)
		return; /* no space: the trailers are dropped */
	stream->trailers = trailers;
	h2_decode_begin(&session->decoder, H2_BLOCK_TRAILERS, trailers, SPAN_NONE);
}

static void on_known_stream_headers(struct h2_session *session, struct h2_stream *stream, bool end)
{
	if (stream->in_ended) { /* RFC 9113 5.1, half-closed (remote) */
		h2_stream_reject(stream, H2_STREAM_CLOSED, HTTP_ERROR_H2_FRAME);
		return;
	}
	session->headers.stream = stream;
	if (stream->head_read) {
		begin_trailer_block(session, stream, end);
	} else {
		if (stream->n_interims)
			http_head_init(&stream->head, stream->head.arena);
		h2_decode_begin(&session->decoder, H2_BLOCK_RESPONSE, &stream->head,
				h2_scheme(session));
	}
}

static void on_unknown_stream_headers(struct h2_session *session, uint32_t id)
{
	if (!h2_streams_is_idle(session, id)) {
		if (!h2_streams_is_ignored(session, id))
			h2_session_fail(session, H2_STREAM_CLOSED, session->role->malformed);
	} else if (!session->role->is_server || (id & 1) == 0) {
		h2_session_fail(session, H2_PROTOCOL_ERROR, session->role->malformed);
	} else {
		begin_request_block(session, id);
	}
}

void h2_headers_begin(struct h2_session *session, const struct h2_header *header)
{
	struct h2_incoming_block *block = &session->headers;
	struct h2_stream *stream;

	if (header->type == H2_CONTINUATION) {
		if (++block->n_continuations > MAX_CONTINUATIONS)
			h2_session_reject(session, H2_ENHANCE_YOUR_CALM, HTTP_ERROR_CONTINUATIONS);
		return;
	}
	stream = h2_streams_find(session, header->stream_id);
	*block = (struct h2_incoming_block){
		.stream_id = header->stream_id,
		.end_stream = header->flags & H2_FLAG_END_STREAM,
	};
	session->head_at = h2_in_ms(session, session->shared->limits.head_timeout_ms);
	h2_session_arm(session, session->head_at);
	h2_decode_begin(&session->decoder, H2_BLOCK_DISCARD, NULL, SPAN_NONE);
	if (stream)
		on_known_stream_headers(session, stream, block->end_stream);
	else
		on_unknown_stream_headers(session, header->stream_id);
}

void h2_headers_priority(struct h2_session *session, uint32_t depends_on)
{
	struct h2_stream *stream = session->headers.stream;

	if ((depends_on & H2_STREAM_MAX) != session->headers.stream_id)
		return;
	/* RFC 7540 5.3.1: a stream cannot depend on itself. */
	if (stream)
		h2_stream_reject(stream, H2_PROTOCOL_ERROR, HTTP_ERROR_H2_FRAME);
}

static void h2_expect_body(struct h2_stream *stream, bool end)
{
	const struct http_head *head = &stream->head;

	stream->head_read = true;
	stream->length_left = head->has_length ? head->body_length : UINT64_MAX;
	if (end)
		stream->in_ended = true;
}

static void end_response_block(struct h2_session *session, struct h2_stream *stream, int outcome,
			       bool end)
{
	bool interim = outcome == H2_DECODED && stream->head.status < 200;

	if (!interim)
		h2_expect_body(stream, end);
	else if (end)
		session->error = HTTP_ERROR_INTERIM;
	else if (stream->head.status == 101)
		session->error = HTTP_ERROR_UPGRADE;
	else if (stream->n_interims++ == MAX_INTERIMS)
		session->error = HTTP_ERROR_INTERIMS;
	if (interim && session->error)
		outcome = H2_DECODED_MALFORMED;
	session->role->on_head(stream, (enum h2_decoded)outcome);
}

static void end_trailer_block(struct h2_session *session, struct h2_stream *stream, int outcome)
{
	if (outcome == H2_DECODED_MALFORMED ||
	    (stream->length_left && stream->length_left != UINT64_MAX)) {
		stream->in_ended = true;
		h2_stream_reject(stream, H2_PROTOCOL_ERROR,
				 outcome == H2_DECODED_MALFORMED ? session->error
								 : HTTP_ERROR_H2_BODY_LENGTH);
		return;
	}
	if (outcome != H2_DECODED)
		stream->trailers = NULL; /* over the limit: the message continues without them */
	stream->in_ended = true;
	session->role->on_data(stream);
}

static void end_header_block(struct h2_session *session)
{
	struct h2_incoming_block block = session->headers;
	struct h2_stream *stream = block.stream;
	int outcome = h2_decode_end(&session->decoder, block.end_stream);

	session->headers = (struct h2_incoming_block){ 0 };
	session->head_at = MONO_NEVER;
	if (block.refused) {
		h2_put_rst_stream(&session->out, block.stream_id, block.error);
		h2_streams_record_reset(session, block.stream_id);
		h2_session_run_later(session);
		if (!h2_session_spend_reset(session))
			return;
	}
	if (!stream || stream->closed)
		return;
	session->error = session->decoder.error;
	switch (session->decoder.kind) {
	case H2_BLOCK_REQUEST:
		h2_expect_body(stream, block.end_stream);
		session->role->on_head(stream, (enum h2_decoded)outcome);
		return;
	case H2_BLOCK_RESPONSE:
		end_response_block(session, stream, outcome, block.end_stream);
		return;
	case H2_BLOCK_TRAILERS:
		end_trailer_block(session, stream, outcome);
		return;
	case H2_BLOCK_DISCARD: /* trailers for which there was no space */
		end_trailer_block(session, stream, H2_DECODED_LARGE);
		return;
	}
}

void h2_headers_piece(struct h2_session *session, struct span piece, bool last_of_frame)
{
	bool last = last_of_frame && (session->frame.header.flags & H2_FLAG_END_HEADERS);
	int r = H2_DECODED;

	/* nghttp2 must be told of the end even if the last piece is empty. */
	if (piece.len || last)
		r = h2_decode_feed(&session->decoder, piece, last);
	if (r == H2_DECODED_BOMB)
		h2_session_reject(session, H2_ENHANCE_YOUR_CALM, HTTP_ERROR_HEAD_BYTES);
	else if (r < 0)
		h2_session_fail(session, H2_INTERNAL_ERROR, REASON_MEMORY);
	else if (r != H2_DECODED)
		h2_session_reject(session, H2_COMPRESSION_ERROR, HTTP_ERROR_H2_HPACK);
	else if (last)
		end_header_block(session);
	if (last) /* an invalid header's name is in the arena of a stream that may end now */
		session->error = session->decoder.error = HTTP_ERROR_NONE;
}
