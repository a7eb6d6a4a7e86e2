/* SPDX-License-Identifier: Apache-2.0
 *
 * send_queue: the output that waits to be written to a conn. Text is copied into a block, bodies
 * are queued by reference, and one write sends both. Adjacent text shares a slice.
 *
 * Errors are sticky: if blocks or slices run out, `failed` is set and further text is ignored, so a
 * caller checks once, at the end. One worker thread only.
 */
#pragma once

#include "core/base/chain.h"
#include "core/net/conn.h"

struct outlet {
	struct slab *slab;   /* borrowed */
	struct block *block; /* text is appended here; an owned reference, or NULL */
	struct chain chain;
	struct slice *open; /* the last slice, if appended text can extend it; otherwise NULL */
	bool failed;
	uint64_t n_queued;  /* bytes */
	uint64_t n_written; /* bytes that the conn has accepted */
};

void outlet_init(struct outlet *outlet, struct slab *slab);
void outlet_fini(struct outlet *outlet);
void outlet_clear(struct outlet *outlet); /* drops unwritten bytes */
void outlet_text_slow(struct outlet *outlet, struct span text);
/* Copies the text. */
static inline void outlet_text(struct outlet *outlet, struct span text)
{
	struct block *block = outlet->block;

	if (!outlet->open || block->len + text.len > BLOCK_BYTES) {
		outlet_text_slow(outlet, text);
	} else if (text.len) {
		memcpy(block->bytes + block->len, text.at, text.len);
		block->len += (uint32_t)text.len;
		outlet->open->len += (uint32_t)text.len;
		outlet->chain.bytes += text.len;
		outlet->n_queued += text.len;
	}
}
/* Reserves n contiguous bytes (at most BLOCK_BYTES), or returns NULL. Fill them and call
 * sendq_commit() before queueing anything else. */
uint8_t *outlet_room(struct outlet *outlet, size_t n);
/* Returns true if sendq_reserve(n) would get a block. It does not set `failed`, so retry later. */
bool outlet_may_have_room(const struct outlet *outlet, size_t n);
void outlet_grew(struct outlet *outlet, size_t n);
/* Copies the first n bytes, which is cheaper than a slice if they are few. The caller has called
 * sendq_reserve() for them and their framing. */
void outlet_copy(struct outlet *outlet, struct chain *from, size_t n);
/* Moves the first n bytes by reference. The queue must have enough free slices. */
void outlet_move(struct outlet *outlet, struct chain *from, size_t n);
/* Is any of the chain's first n bytes without an owner? Such bytes lie in a request's arena or in
 * the configuration. Once the exchange has ended, that memory may hold another client's data. */
bool outlet_is_borrowed(const struct chain *chain, size_t n);
static inline unsigned outlet_slices(const struct outlet *outlet)
{
	return CHAIN_SLICES - (unsigned)outlet->chain.n;
}
static inline bool outlet_empty(const struct outlet *outlet)
{
	return chain_empty(&outlet->chain);
}
static inline size_t outlet_bytes(const struct outlet *outlet)
{
	return outlet->chain.bytes;
}
/* Up to this size, a copy is cheaper than a reference. */
enum { OUTLET_COPY_BYTES = 2048 };
/* Writes until the queue is empty (CONN_OK), or returns CONN_BLOCKED or CONN_BROKEN. */
int outlet_flush(struct outlet *outlet, struct conn *conn);
/* Flushes the last bytes before a close, with conn_writev_last(). */
int outlet_flush_last(struct outlet *outlet, struct conn *conn);
