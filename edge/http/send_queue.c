/* SPDX-License-Identifier: Apache-2.0
 *
 * send_queue: text that directly follows other text in the same block extends its slice.
 */
#include "edge/http/send_queue.h"

#include "core/base/error.h"
#include "core/base/obj.h"

void sendq_init(struct send_queue *queue, struct slab *slab)
{
	memset(queue, 0, offsetof(struct send_queue, chain));
	queue->slab = slab;
	chain_init(&queue->chain);
}

static void sendq_drop_block(struct send_queue *queue)
{
	if (queue->block)
		block_unref(queue->block);
	queue->block = NULL;
	queue->open = NULL;
}

void sendq_clear(struct send_queue *queue)
{
	chain_clear(&queue->chain);
	queue->open = NULL;
}

void sendq_fini(struct send_queue *queue)
{
	sendq_drop_block(queue);
	sendq_clear(queue);
}

static bool sendq_block_has_space(const struct send_queue *queue, size_t n)
{
	return queue->block && BLOCK_BYTES - queue->block->len >= n;
}

bool sendq_can_reserve(const struct send_queue *queue, size_t n)
{
	return sendq_block_has_space(queue, n) || slab_has_block(queue->slab);
}

uint8_t *sendq_reserve(struct send_queue *queue, size_t n)
{
	MUST(n <= BLOCK_BYTES);
	if (!sendq_block_has_space(queue, n)) {
		sendq_drop_block(queue);
		queue->block = slab_take(queue->slab);
	}
	queue->failed |= !queue->block || (chain_full(&queue->chain) && !queue->open);
	return queue->failed ? NULL : queue->block->bytes + queue->block->len;
}

static struct slice *last_slice(struct chain *chain)
{
	return &chain->slices[(chain->first + chain->n + CHAIN_SLICES - 1u) % CHAIN_SLICES];
}

void sendq_commit(struct send_queue *queue, size_t n)
{
	struct block *block = queue->block;

	if (n == 0)
		return;
	MUST(block && n <= BLOCK_BYTES - block->len);
	block->len += (uint32_t)n;
	chain_push_block(&queue->chain, block, block->len - (uint32_t)n, (uint32_t)n);
	queue->open = last_slice(&queue->chain);
	queue->n_queued += n;
}

void sendq_text_slow(struct send_queue *queue, struct span text)
{
	while (text.len && !queue->failed) {
		uint8_t *at = sendq_reserve(queue, 1);
		if (!at)
			return;
		struct span part = span_first(text, BLOCK_BYTES - queue->block->len);
		memcpy(at, part.at, part.len);
		sendq_commit(queue, part.len);
		text = span_from(text, part.len);
	}
}

void sendq_copy(struct send_queue *queue, struct chain *from, size_t n)
{
	while (n && !queue->failed) {
		struct span part = span_first(chain_front(from), n);
		sendq_text(queue, part);
		chain_drop(from, part.len);
		n -= part.len;
	}
}

void sendq_move(struct send_queue *queue, struct chain *from, size_t n)
{
	size_t moved = chain_move(&queue->chain, from, n);

	MUST(moved == n);
	queue->open = NULL;
	queue->n_queued += n;
}

bool sendq_is_borrowed(const struct chain *chain, size_t n)
{
	MUST(n <= chain->bytes);
	for (size_t i = 0, at = 0; at < n; i++) {
		const struct slice *slice = &chain->slices[(chain->first + i) % CHAIN_SLICES];
		if (!slice->owner)
			return true;
		at += slice->len;
	}
	return false;
}

typedef int (*write_fn)(struct conn *conn, const struct iovec *iov, int n_iov, size_t *ret_n);

static int sendq_write(struct send_queue *queue, struct conn *conn, write_fn write)
{
	struct iovec iov[CHAIN_SLICES];
	size_t n;

	while (!chain_empty(&queue->chain)) {
		int r = write(conn, iov, chain_iov(&queue->chain, iov, CHAIN_SLICES), &n);
		if (r != CONN_OK)
			return r;
		queue->n_written += n;
		chain_drop(&queue->chain, n);
		if (chain_empty(&queue->chain))
			queue->open = NULL;
	}
	sendq_drop_block(queue);
	return CONN_OK;
}

int sendq_flush(struct send_queue *queue, struct conn *conn)
{
	return sendq_write(queue, conn, conn_writev);
}

int sendq_flush_last(struct send_queue *queue, struct conn *conn)
{
	return sendq_write(queue, conn, conn_writev_last);
}
