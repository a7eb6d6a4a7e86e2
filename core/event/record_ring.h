/* SPDX-License-Identifier: Apache-2.0
 *
 * record_ring: the latest records of one writing thread, for one reading thread. New records
 * replace the oldest. The writer never waits, allocates or locks.
 *
 * A record starts with its length as a uint16_t, which is a multiple of 8. Records are numbered
 * from 0.
 */
#pragma once

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { RECORD_RING_SEGMENT_BYTES = 32 << 10, RECORD_RING_MAX_RECORD_BYTES = 4 << 10 };

struct record_segment;

struct record_ring {
	uint8_t *at, *last;         /* the writer's: the next record, and the last place for one */
	_Atomic uint64_t end;       /* the next record's number */
	_Atomic uint64_t floor;     /* the oldest record's */
	atomic_bool has_overflowed; /* since it was cleared */
	_Atomic size_t current;
	size_t n_segments;
	struct record_segment *segments;
	uint8_t *bytes;
};

/* The memory is touched only as records arrive. Errors: -ENOMEM. */
int record_ring_init(struct record_ring *ring, size_t bytes);
void record_ring_fini(struct record_ring *ring);

/* ---- the writer ---- */

void record_ring_advance(struct record_ring *ring);
/* Returns space for the largest record. */
static inline void *record_ring_reserve(struct record_ring *ring)
{
	if (__builtin_expect(ring->at > ring->last, 0))
		record_ring_advance(ring);
	return ring->at;
}
/* Sets the reserved record's length, and publishes it. `end` follows its last byte. */
static inline void record_ring_commit(struct record_ring *ring, const uint8_t *end)
{
	size_t len = ((size_t)(end - ring->at) + 7) & ~(size_t)7;

	*(uint16_t *)(void *)ring->at = (uint16_t)len;
	ring->at += len;
	atomic_store_explicit(&ring->end,
			      atomic_load_explicit(&ring->end, memory_order_relaxed) + 1,
			      memory_order_release);
}
/* Hides all records so far from the reader. */
void record_ring_clear(struct record_ring *ring);

/* ---- the reader ---- */

struct record_range {
	uint64_t first, end;
};
/* The records that the ring has now. */
struct record_range record_ring_range(const struct record_ring *ring);
/* Calls `fn` for the records of the range that the ring still has, oldest first, until it returns
 * false. */
void record_ring_read(struct record_ring *ring, struct record_range range,
		      bool (*fn)(const void *record, void *arg), void *arg);
