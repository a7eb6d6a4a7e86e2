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

struct send_queue {
	struct slab *slab;   /* borrowed */
	struct block *block; /* text is appended here; an owned reference, or NULL */
	struct slice *open;  /* the last slice, if appended text can extend it; otherwise NULL */
	bool failed;
	uint64_t n_queued;  /* bytes */
	uint64_t n_written; /* bytes that the conn has accepted */
	/* Last, because sendq_init() zeroes only what precedes it. */
	struct chain chain;
};

void sendq_init(struct send_queue *queue, struct slab *slab);
void sendq_fini(struct send_queue *queue);
void sendq_clear(struct send_queue *queue); /* drops unwritten bytes */
void sendq_text_slow(struct send_queue *queue, struct span text);
/* Queues n bytes in the open block, for the caller to fill. NULL: they do not fit there. */
static inline uint8_t *sendq_extend(struct send_queue *queue, size_t n)
{
	struct block *block = queue->block;

	if (!queue->open || block->len + n > BLOCK_BYTES)
		return NULL;
	uint8_t *at = block->bytes + block->len;
	block->len += (uint32_t)n;
	queue->open->len += (uint32_t)n;
	queue->chain.bytes += n;
	queue->n_queued += n;
	return at;
}
/* Copies the text. */
static inline void sendq_text(struct send_queue *queue, struct span text)
{
	uint8_t *at = sendq_extend(queue, text.len);

	if (!at)
		sendq_text_slow(queue, text);
	else if (text.len)
		memcpy(at, text.at, text.len);
}
/* Reserves n contiguous bytes (at most BLOCK_BYTES), or returns NULL. Fill them and call
 * sendq_commit() before queueing anything else. */
uint8_t *sendq_reserve(struct send_queue *queue, size_t n);
/* Returns true if sendq_reserve(n) would get a block. It does not set `failed`, so retry later. */
bool sendq_can_reserve(const struct send_queue *queue, size_t n);
void sendq_commit(struct send_queue *queue, size_t n);
/* Copies the first n bytes, which is cheaper than a slice if they are few. The caller has called
 * sendq_reserve() for them and their framing. */
void sendq_copy(struct send_queue *queue, struct chain *from, size_t n);
/* Moves the first n bytes by reference. The queue must have enough free slices. */
void sendq_move(struct send_queue *queue, struct chain *from, size_t n);
/* Is any of the chain's first n bytes without an owner? Such bytes lie in a request's arena or in
 * the configuration. Once the exchange has ended, that memory may hold another client's data. */
bool sendq_is_borrowed(const struct chain *chain, size_t n);
static inline unsigned sendq_free_slices(const struct send_queue *queue)
{
	return CHAIN_SLICES - (unsigned)queue->chain.n;
}
static inline bool sendq_empty(const struct send_queue *queue)
{
	return chain_empty(&queue->chain);
}
static inline size_t sendq_bytes(const struct send_queue *queue)
{
	return queue->chain.bytes;
}
/* Up to this size, a copy is cheaper than a reference. */
enum { SENDQ_COPY_BYTES = 2048 };
/* Writes until the queue is empty (CONN_OK), or returns CONN_BLOCKED or CONN_BROKEN. */
int sendq_flush(struct send_queue *queue, struct conn *conn);
/* Flushes the last bytes before a close, with conn_writev_last(). */
int sendq_flush_last(struct send_queue *queue, struct conn *conn);
