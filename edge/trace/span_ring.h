/* SPDX-License-Identifier: Apache-2.0
 *
 * span_ring: a lock-free queue of spans from any number of workers to one reader. It never blocks
 * or allocates; a span is dropped if the ring is full.
 */
#pragma once

#include <stdatomic.h>

#include "edge/trace/span_record.h"

enum { TRACE_RING_RECORDS = 4096 };

/* A zeroed ring is empty. */
struct trace_ring {
	_Atomic uint64_t n_claimed, n_released;
	struct trace_slot {
		_Atomic bool is_ready;
		struct trace_record record;
	} slots[TRACE_RING_RECORDS];
};

/* Returns a record that must be filled and committed at once, or NULL if full. Any thread. */
struct trace_record *trace_ring_claim(struct trace_ring *ring);
void trace_ring_commit(struct trace_record *record);

/* Gets up to `max` of the oldest committed records, which stay until released. Reader only. */
size_t trace_ring_peek(const struct trace_ring *ring, size_t max,
		       const struct trace_record **ret_records);
void trace_ring_release(struct trace_ring *ring, size_t n);
