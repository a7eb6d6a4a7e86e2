/* SPDX-License-Identifier: Apache-2.0
 *
 * receive_buffer: a chain, and behind it a list of full blocks.
 */
#include "edge/http/receive_buffer.h"

#include "core/base/obj.h"
#include "core/base/slab_credit.h"

enum {
	/* This many pieces within this size are copied together, so that each does not pin a block.
	 */
	MAX_FRAGMENTS = 4,
	FRAGMENT_BYTES = 4096,
	/* A full chain with fewer bytes is compacted too. */
	SPARSE_BYTES = CHAIN_SLICES * BLOCK_BYTES / 2,
	/* Until the consumer has shown its rate, a window gets this fraction of the usual limit. */
	ADVANCE_DIVISOR = 4,
};

static struct block *backlog_pop(struct receive_buffer *buffer)
{
	struct block *block = buffer->first;

	buffer->first = block->next_free;
	buffer->backlog_bytes -= block->len;
	return block;
}

void receive_buffer_clear(struct receive_buffer *buffer)
{
	chain_clear(&buffer->front);
	while (buffer->first)
		block_unref(backlog_pop(buffer));
	if (buffer->window.extra_bytes)
		slab_credit_replace(buffer->slab, buffer->window.extra_bytes, 0);
	buffer->window.extra_bytes = 0;
}

bool receive_buffer_copy(struct receive_buffer *buffer, struct span bytes)
{
	while (bytes.len) {
		if (!buffer->first || buffer->last->len == BLOCK_BYTES) {
			struct block *block =
				slab_is_spent(buffer->slab) ? NULL : slab_take(buffer->slab);
			if (!block)
				return false;
			*(buffer->first ? &buffer->last->next_free : &buffer->first) = block;
			buffer->last = block;
		}
		struct span part = span_first(bytes, BLOCK_BYTES - buffer->last->len);

		memcpy(buffer->last->bytes + buffer->last->len, part.at, part.len);
		buffer->last->len += (uint32_t)part.len;
		buffer->backlog_bytes += part.len;
		bytes = span_from(bytes, part.len);
	}
	return true;
}

bool receive_buffer_add(struct receive_buffer *buffer, struct block *block, struct span bytes)
{
	struct chain *front = &buffer->front;
	bool is_sparse = chain_full(front)
				 ? front->bytes <= SPARSE_BYTES
				 : front->n >= MAX_FRAGMENTS && front->bytes <= FRAGMENT_BYTES;

	if (is_sparse && !chain_compact(front, buffer->slab))
		return false;
	if (buffer->first || chain_full(front))
		return receive_buffer_copy(buffer, bytes);
	chain_push_block(front, block, (uint32_t)(bytes.at - block->bytes), (uint32_t)bytes.len);
	return true;
}

bool receive_buffer_fill_front(struct receive_buffer *buffer)
{
	/* A block that is still being filled waits for an empty chain, or each of a slow consumer's
	 * slices could pin a block for a few bytes. */
	while (buffer->first && !chain_full(&buffer->front) &&
	       (buffer->first->len == BLOCK_BYTES || chain_empty(&buffer->front))) {
		struct block *block = backlog_pop(buffer);

		chain_push(&buffer->front,
			   (struct slice){ block->bytes, block->len, &block->owner });
	}
	return !buffer->first;
}

size_t receive_buffer_advance(struct receive_buffer *buffer, size_t wanted_bytes)
{
	size_t max_bytes = MIN(slab_credit_max(buffer->slab, 0), (size_t)RECEIVE_MAX_WINDOW_BYTES);

	MUST(!buffer->window.extra_bytes);
	buffer->window.extra_bytes = (uint32_t)MIN(wanted_bytes, max_bytes / ADVANCE_DIVISOR);
	slab_credit_replace(buffer->slab, 0, buffer->window.extra_bytes);
	return buffer->window.extra_bytes;
}

size_t receive_buffer_credit(struct receive_buffer *buffer, size_t n, uint64_t n_expected,
			     mono_t now, int64_t rtt_us)
{
	struct flow_window *window = &buffer->window;
	size_t before = window->extra_bytes, n_buffered = receive_buffer_bytes(buffer);
	size_t max_extra = MIN(slab_credit_max(buffer->slab, before),
			       RECEIVE_MAX_WINDOW_BYTES - window->initial_bytes);

	window->has_known_end = n_expected != UINT64_MAX;
	if (n_expected < max_extra)
		max_extra = MIN(max_extra, n_expected + n_buffered);
	if (n_buffered) /* the consumer limits the rate, not the window */
		max_extra = MIN(max_extra, before);
	size_t credit = flow_window_consume(window, n, now, rtt_us, max_extra);

	slab_credit_replace(buffer->slab, before, window->extra_bytes);
	return credit;
}
