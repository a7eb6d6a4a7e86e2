/* SPDX-License-Identifier: Apache-2.0
 *
 * h1_write_queue: a short message is copied into one slice. A long body is queued by reference.
 */
#include "edge/http1/h1_write_queue.h"

#include "core/base/error.h"
#include "core/base/obj.h"

enum {
	/* Slices reserved for the text around the body. */
	TEXT_SLICES = 4,
	/* The most text around one piece of body: two lines, a number, the last chunk. */
	FRAME_BYTES = 64,
};

void h1_out_init(struct h1_out *out, struct slab *slab)
{
	memset(out, 0, offsetof(struct h1_out, queue));
	sendq_init(&out->queue, slab);
}

void h1_out_fini(struct h1_out *out)
{
	sendq_fini(&out->queue);
}

void h1_out_number(struct h1_out *out, uint64_t value)
{
	uint8_t digits[U64_MAX_DIGITS];

	h1_out_text(out, span_of_u64(value, digits));
}

void h1_out_headers(struct h1_out *out, const struct http_head *head)
{
	for (size_t i = 0; i < head->n_headers; i++) {
		struct span name = head->headers[i].name, value = head->headers[i].value;
		uint8_t *at =
			value.len ? sendq_extend(&out->queue, name.len + value.len + 4) : NULL;

		if (at) {
			at = mempcpy(mempcpy(at, name.at, name.len), ": ", 2);
			mempcpy(mempcpy(at, value.at, value.len), "\r\n", 2);
			continue;
		}
		h1_out_text(out, name);
		h1_out_text(out, SPAN_LIT(": "));
		h1_out_text(out, value);
		h1_out_text(out, SPAN_LIT("\r\n"));
	}
}

int h1_out_check(const struct h1_out *out)
{
	return out->queue.failed ? err_new(-ENOMEM) : 0;
}

static size_t h1_out_limit(const struct h1_out *out)
{
	if (slab_is_tight(out->queue.slab))
		return BLOCK_BYTES;
	return out->is_fast ? 2 * H1_OUT_MAX_BYTES : H1_OUT_MAX_BYTES;
}

bool h1_out_has_space(const struct h1_out *out)
{
	return !out->pipe && sendq_bytes(&out->queue) < h1_out_limit(out) &&
	       sendq_free_slices(&out->queue) > TEXT_SLICES;
}

/* How many leading bytes of `body` fit in the queue. */
static size_t h1_out_piece_bytes(const struct h1_out *out, const struct chain *body)
{
	size_t bytes = 0, max = h1_out_limit(out) - sendq_bytes(&out->queue);
	struct iovec iov[CHAIN_SLICES];

	if (body->bytes <= SENDQ_COPY_BYTES)
		return MIN(body->bytes, max);
	int n = chain_iov(body, iov, (int)(sendq_free_slices(&out->queue) - TEXT_SLICES));
	for (int i = 0; i < n; i++)
		bytes += iov[i].iov_len;
	return MIN(bytes, max);
}

static struct span chunk_line(char line[H1_OUT_CHUNK_LINE], size_t bytes)
{
	size_t at = H1_OUT_CHUNK_LINE;

	line[--at] = '\n';
	line[--at] = '\r';
	do {
		line[--at] = "0123456789abcdef"[bytes % 16];
		bytes /= 16;
	} while (bytes);
	return span_of(line + at, H1_OUT_CHUNK_LINE - at);
}

enum piece_outcome { PIECE_QUEUED = 0, PIECE_WAITS = 1 };

static int h1_out_piece(struct h1_out *out, struct chain *body)
{
	size_t bytes = h1_out_piece_bytes(out, body);
	bool copied = bytes <= SENDQ_COPY_BYTES;
	size_t text = FRAME_BYTES + (copied ? bytes : 0);
	char line[H1_OUT_CHUNK_LINE];

	if (out->framing == HTTP_BODY_LENGTH && bytes > out->length_left)
		return err_new(-EMSGSIZE);
	/* Queue all of a chunk's framing, or none of it. */
	if (copied || out->framing == HTTP_BODY_STREAM) {
		if (!sendq_can_reserve(&out->queue, text))
			return PIECE_WAITS;
		if (!sendq_reserve(&out->queue, text))
			return err_new(-ENOMEM);
	}
	if (out->framing == HTTP_BODY_STREAM)
		h1_out_text(out, chunk_line(line, bytes));
	if (out->framing == HTTP_BODY_LENGTH)
		out->length_left -= bytes;
	if (copied)
		sendq_copy(&out->queue, body, bytes);
	else
		sendq_move(&out->queue, body, bytes);
	if (out->framing == HTTP_BODY_STREAM)
		h1_out_text(out, SPAN_LIT("\r\n"));
	return h1_out_check(out);
}

static int h1_out_end(struct h1_out *out)
{
	if (out->framing == HTTP_BODY_LENGTH && out->length_left)
		return err_new(-EMSGSIZE);
	if (out->framing == HTTP_BODY_STREAM) {
		h1_out_text(out, SPAN_LIT("0\r\n"));
		if (out->trailers)
			h1_out_headers(out, out->trailers);
		h1_out_text(out, SPAN_LIT("\r\n"));
	}
	out->ended = true;
	return h1_out_check(out);
}

int h1_out_body(struct h1_out *out, struct chain *body, bool end)
{
	int r = 0;

	MUST(!out->ended && !out->pipe);
	if (out->framing == HTTP_BODY_NONE) /* a response to HEAD has no body */
		chain_clear(body);
	while (r == PIECE_QUEUED && !chain_empty(body) && h1_out_has_space(out))
		r = h1_out_piece(out, body);
	if (r == PIECE_QUEUED && end && chain_empty(body))
		r = h1_out_end(out);
	out->queue.failed |= r < 0;
	return r < 0 ? err_pass(r) : 0;
}

/* References text that stays valid until it is sent, so that a pipe needs no block. */
static void h1_out_text_ref(struct h1_out *out, struct span text)
{
	struct chain chain = { 0 };

	chain_push(&chain, (struct slice){ text.at, (uint32_t)text.len, NULL });
	sendq_move(&out->queue, &chain, text.len);
}

static int h1_out_frame_pipe(struct h1_out *out, size_t bytes)
{
	if (out->framing == HTTP_BODY_LENGTH) {
		if (bytes > out->length_left)
			return err_new(-EMSGSIZE);
		out->length_left -= bytes;
	} else if (out->framing == HTTP_BODY_STREAM) {
		if (!sendq_free_slices(&out->queue))
			return err_new(-ENOMEM);
		h1_out_text_ref(out, chunk_line(out->line, bytes));
	}
	return h1_out_check(out);
}

int h1_out_pipe(struct h1_out *out, struct splice_pipe *pipe)
{
	MUST(!out->ended && !out->pipe && pipe->bytes);
	int r = h1_out_frame_pipe(out, pipe->bytes);
	if (r == 0)
		out->pipe = pipe;
	out->queue.failed |= r < 0;
	return err_pass(r);
}

static int h1_out_flush_pipe(struct h1_out *out, struct conn *conn)
{
	size_t n;
	int r = conn_splice_out(conn, out->pipe, &n);

	out->queue.n_written += n;
	if (out->pipe->bytes) /* after a short write, the socket is full */
		return r == CONN_OK ? CONN_BLOCKED : r;
	out->pipe = NULL;
	if (out->framing != HTTP_BODY_STREAM)
		return CONN_OK;
	h1_out_text_ref(out, SPAN_LIT("\r\n"));
	return sendq_flush(&out->queue, conn);
}

int h1_out_send_first_byte(struct h1_out *out, struct conn *conn)
{
	uint8_t byte = 'H';
	const struct iovec iov = { &byte, 1 };
	size_t n;

	if (out->first_byte_sent || !h1_out_empty(out))
		return CONN_OK;
	int r = conn_writev(conn, &iov, 1, &n);
	out->first_byte_sent = r == CONN_OK;
	return r;
}

int h1_out_flush(struct h1_out *out, struct conn *conn, bool last)
{
	if (out->first_byte_sent && !sendq_empty(&out->queue)) {
		MUST(span_starts(chain_front(&out->queue.chain), SPAN_LIT("H")));
		chain_drop(&out->queue.chain, 1);
		out->first_byte_sent = false;
	}
	/* Text before a pipe shares a packet with the pipe's first bytes. */
	int r = out->pipe || (last && out->ended) ? sendq_flush_last(&out->queue, conn)
						  : sendq_flush(&out->queue, conn);

	return r == CONN_OK && out->pipe ? h1_out_flush_pipe(out, conn) : r;
}
