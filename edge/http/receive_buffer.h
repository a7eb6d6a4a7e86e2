/* SPDX-License-Identifier: Apache-2.0
 *
 * receive_buffer: the body bytes of an HTTP/2 or HTTP/3 stream that have arrived but are not
 * consumed yet, and the stream's receive window, which bounds them. A connection cannot stop
 * reading for one stream, so a whole window must fit. Its growth is reserved in the slab. Worker
 * thread only.
 */
#pragma once

#include "core/base/chain.h"
#include "edge/http/flow_window.h"

enum { RECEIVE_MAX_WINDOW_BYTES = 16 * 1024 * 1024 };

struct receive_buffer {
	struct slab *slab; /* borrowed */
	struct flow_window window;
	struct chain front; /* the oldest bytes; the consumer takes them from here */
	/* Copies of the bytes that follow `front`; owned, and linked by next_free. */
	struct block *first, *last;
	size_t backlog_bytes;
};

static inline void receive_buffer_init(struct receive_buffer *buffer, struct slab *slab,
				       uint32_t window_bytes)
{
	/* The caller has zeroed it. */
	buffer->slab = slab;
	buffer->window.initial_bytes = window_bytes;
}

/* Drops the bytes and releases the reservation, when no more bytes will be accepted. */
void receive_buffer_clear(struct receive_buffer *buffer);

static inline size_t receive_buffer_bytes(const struct receive_buffer *buffer)
{
	return buffer->front.bytes + buffer->backlog_bytes;
}

/* Both append bytes, and return false if blocks have run out. The second avoids the copy while the
 * consumer keeps up; `bytes` lie in `block`. */
bool receive_buffer_copy(struct receive_buffer *buffer, struct span bytes);
bool receive_buffer_add(struct receive_buffer *buffer, struct block *block, struct span bytes);
/* Moves bytes up to `front`. Returns true if none remain behind it. */
bool receive_buffer_fill_front(struct receive_buffer *buffer);
/* Grows the window before the first byte, by at most `wanted_bytes`. Returns the credit. */
size_t receive_buffer_advance(struct receive_buffer *buffer, size_t wanted_bytes);
/* The consumer has taken n bytes from `front`. Returns the credit for the peer, which has at most
 * `n_expected` more bytes to send (UINT64_MAX: unknown). */
size_t receive_buffer_credit(struct receive_buffer *buffer, size_t n, uint64_t n_expected,
			     mono_t now, int64_t rtt_us);
