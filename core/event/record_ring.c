/* SPDX-License-Identifier: Apache-2.0
 *
 * record_ring: the ring is a series of segments. The reader holds one segment at a time, and the
 * writer passes over that one instead of reusing it. A segment is only appended to, so the reader
 * can hold the one that is being filled.
 */
#include "core/event/record_ring.h"

#include <sched.h>

#include "core/base/error.h"
#include "core/base/obj.h"

struct record_segment {
	atomic_bool is_held;
	_Atomic uint64_t first, end; /* the end is UINT64_MAX while it is filled */
};

static void record_ring_enter(struct record_ring *ring, size_t i, uint64_t first)
{
	ring->segments[i].first = first;
	ring->segments[i].end = UINT64_MAX;
	ring->at = ring->bytes + i * RECORD_RING_SEGMENT_BYTES;
	ring->last = ring->at + RECORD_RING_SEGMENT_BYTES - RECORD_RING_MAX_RECORD_BYTES;
	ring->current = i;
}

int record_ring_init(struct record_ring *ring, size_t bytes)
{
	*ring = (struct record_ring){ .n_segments = bytes / RECORD_RING_SEGMENT_BYTES };
	MUST(ring->n_segments >= 3);
	ring->segments = calloc(ring->n_segments, sizeof(*ring->segments));
	ring->bytes = malloc(bytes);
	if (!ring->segments || !ring->bytes)
		return err_new(-ENOMEM);
	record_ring_enter(ring, 0, 0);
	return 0;
}

void record_ring_fini(struct record_ring *ring)
{
	free(TAKE(ring->segments));
	free(TAKE(ring->bytes));
}

void record_ring_advance(struct record_ring *ring)
{
	size_t i = ring->current;

	ring->segments[i].end = ring->end;
	do { /* the records of a segment that is passed over are lost too */
		i = (i + 1) % ring->n_segments;
		if (ring->segments[i].end > ring->floor) {
			ring->floor = ring->segments[i].end;
			ring->has_overflowed = true;
		}
	} while (atomic_exchange(&ring->segments[i].is_held, true));
	record_ring_enter(ring, i, ring->end);
	ring->segments[i].is_held = false;
}

void record_ring_clear(struct record_ring *ring)
{
	ring->floor = ring->end;
	ring->has_overflowed = false;
}

struct record_range record_ring_range(const struct record_ring *ring)
{
	uint64_t first = ring->floor;

	return (struct record_range){ first, ring->end };
}

void record_ring_read(struct record_ring *ring, struct record_range range,
		      bool (*fn)(const void *record, void *arg), void *arg)
{
	size_t oldest = ring->current + 1;

	range.first = MAX(range.first, ring->floor);
	for (size_t k = 0; k < ring->n_segments && range.first < range.end; k++) {
		size_t i = (oldest + k) % ring->n_segments;
		struct record_segment *segment = &ring->segments[i];
		const uint8_t *at = ring->bytes + i * RECORD_RING_SEGMENT_BYTES;

		if (segment->end <= range.first)
			continue;
		while (atomic_exchange(&segment->is_held, true))
			sched_yield();
		for (uint64_t n = segment->first; n < MIN(segment->end, range.end); n++) {
			if (n >= range.first && !fn(at, arg))
				range.end = 0;
			at += *(const uint16_t *)(const void *)at;
		}
		segment->is_held = false;
	}
}
