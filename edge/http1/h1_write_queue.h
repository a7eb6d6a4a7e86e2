/* SPDX-License-Identifier: Apache-2.0
 *
 * h1_write_queue: the output queue of an HTTP/1.1 client or server. Heads and chunk lines are
 * copied into a block, bodies are referenced, and one write sends the chain. Internal to http1/.
 */
#pragma once

#include "edge/http/message.h"
#include "edge/http/send_queue.h"

enum { H1_OUT_CHUNK_LINE = 20 }; /* 16 digits, CRLF */

struct h1_out {
	enum http_body framing; /* of the current message */
	uint64_t length_left;   /* HTTP_BODY_LENGTH */
	/* Sent after a chunked body; borrowed until its end; NULL: none. */
	const struct http_head *trailers;
	/* Body that is sent after everything queued; borrowed until empty; NULL: none. */
	struct splice_pipe *pipe;
	char line[H1_OUT_CHUNK_LINE]; /* the size line of the pipe's chunk */
	bool ended;                   /* the whole message is queued or sent */
	bool is_fast;                 /* the peer reads fast, which doubles H1_OUT_MAX_BYTES */
	bool first_byte_sent; /* by h1_out_send_first_byte(), and not yet dropped from a response */
	/* Last, because h1_out_init() zeroes only what precedes it. */
	struct send_queue queue; /* if `failed`, the message is lost */
};

/* Queued bytes are limited to this plus one slice, or to one block while blocks are tight. */
enum { H1_OUT_MAX_BYTES = 64 * 1024 };

void h1_out_init(struct h1_out *out, struct slab *slab);
void h1_out_fini(struct h1_out *out);
/* Copies text. One h1_out_check() at the end suffices. */
static inline void h1_out_text(struct h1_out *out, struct span text)
{
	sendq_text(&out->queue, text);
}
void h1_out_headers(struct h1_out *out, const struct http_head *head);
void h1_out_number(struct h1_out *out, uint64_t value);
/* Returns 0, or -ENOMEM if text could not be queued. */
int h1_out_check(const struct h1_out *out);
/* Frames and queues as much of `body` as fits; nothing while the slab has no block. `end` ends the
 * message once the chain is empty. Errors: -ENOMEM; -EMSGSIZE: the length is not as declared. */
int h1_out_body(struct h1_out *out, struct chain *body, bool end);
/* Frames and queues the pipe's contents. No other pipe may be queued. Errors: as h1_out_body(). */
int h1_out_pipe(struct h1_out *out, struct splice_pipe *pipe);
bool h1_out_has_space(const struct h1_out *out);
/* Writes until all is sent (CONN_OK), or CONN_BLOCKED, or CONN_BROKEN. `last`: the connection will
 * be closed after this message. */
int h1_out_flush(struct h1_out *out, struct conn *conn, bool last);
/* Between two responses, interim or final: sends the next one's first byte now, unless that was
 * done or other output is waiting. Outcomes: as h1_out_flush(). */
int h1_out_send_first_byte(struct h1_out *out, struct conn *conn);
static inline bool h1_out_empty(const struct h1_out *out)
{
	return sendq_empty(&out->queue) && !out->pipe;
}
