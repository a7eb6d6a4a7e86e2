/* SPDX-License-Identifier: Apache-2.0
 *
 * span_ring: records on their way from any number of workers to one reader. Nobody waits, locks or
 * allocates: who finds it full goes without.
 */
#pragma once

#include <stdatomic.h>

#include "edge/trace/span_record.h"

enum { TRACE_RING_RECORDS = 4096 };

/* Zeroed, it is empty. */
struct trace_ring {
	_Atomic uint64_t n_claimed, n_released;
	struct trace_slot {
		_Atomic bool is_ready;
		struct trace_record record;
	} slots[TRACE_RING_RECORDS];
};

/* A record to be filled and committed at once. NULL: it is full. Any thread. */
struct trace_record *trace_ring_claim(struct trace_ring *ring);
void trace_ring_commit(struct trace_record *record);

/* The oldest that are ready, at most `max`; how many. They stay until they are released. The
 * reader's. */
size_t trace_ring_peek(const struct trace_ring *ring, size_t max,
		       const struct trace_record **ret_records);
void trace_ring_release(struct trace_ring *ring, size_t n);
