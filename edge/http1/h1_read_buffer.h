/* SPDX-License-Identifier: Apache-2.0
 *
 * h1_read_buffer: the input buffer of an HTTP/1.1 client or server: one block, from which the body
 * is decoded by reference. Internal to http1/.
 */
#pragma once

#include "core/base/chain.h"
#include "core/net/conn.h"
#include "edge/http1/h1_body_decode.h"

struct h1_in {
	struct slab *slab;   /* borrowed */
	struct block *block; /* owned reference; NULL: nothing is held */
	uint32_t from;       /* offset of the first unread byte in the block */
	uint32_t n_stashed;
	/* Unread bytes held outside the block; owned; NULL: none. Without a block, these are a few
	 * bytes. With one, they are a head that outgrew the block, which stays reserved for the
	 * bytes after the head, and so that the slab bounds the number of such connections. */
	uint8_t *stash;
	struct h1_body decoder;
	/* The trailer section so far, as h1_body_decode.h returns it; owned reference; NULL: none.
	 */
	struct block *trailers;
	/* Last, because h1_in_init() zeroes only what precedes it. */
	struct chain body; /* decoded but not yet delivered */
};

void h1_in_init(struct h1_in *in, struct slab *slab);
void h1_in_fini(struct h1_in *in);
/* Borrowed until the next read. */
struct span h1_in_unread(const struct h1_in *in);
/* Releases the block if no unread bytes remain. */
void h1_in_consume(struct h1_in *in, size_t n);
/* Moves a few unread bytes to the heap, so that they do not pin a 16 KiB block while waiting. */
void h1_in_stash(struct h1_in *in);
/* Reads once. With CONN_OK, *ret_more is true if the read filled the space. A full buffer gives
 * CONN_BLOCKED. With `head`, the unread bytes are an incomplete head, which may use blocks that
 * bodies do not get and grows by up to a block per read; the caller checks its limit. Errors:
 * -ENOMEM: blocks are scarce; try again later. */
int h1_in_read(struct h1_in *in, struct conn *conn, bool head, bool *ret_more);
bool h1_in_has_space(const struct h1_in *in);
void h1_in_drop_body(struct h1_in *in);
/* Decodes unread bytes into `body` while that has space. Outcomes: H1_BODY_MORE, H1_BODY_END (all
 * is in `body` and `trailers`), H1_BODY_MALFORMED. Errors: -ENOMEM: the message is lost. */
int h1_in_decode(struct h1_in *in);
