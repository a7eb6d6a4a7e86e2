/* SPDX-License-Identifier: Apache-2.0
 *
 * span_ring: a writer owns a slot from its claim until it is ready. The reader then owns it until
 * n_released has passed it.
 */
#include "edge/trace/span_ring.h"

#include "core/base/obj.h"

struct trace_record *trace_ring_claim(struct trace_ring *ring)
{
	uint64_t at = ring->n_claimed;

	do {
		if (at >= ring->n_released + TRACE_RING_RECORDS)
			return NULL;
	} while (!atomic_compare_exchange_weak(&ring->n_claimed, &at, at + 1));
	return &ring->slots[at % TRACE_RING_RECORDS].record;
}

void trace_ring_commit(struct trace_record *record)
{
	struct trace_slot *slot = CONTAINER_OF(record, struct trace_slot, record);

	atomic_store_explicit(&slot->is_ready, true, memory_order_release);
}

size_t trace_ring_peek(const struct trace_ring *ring, size_t max,
		       const struct trace_record **ret_records)
{
	uint64_t first = ring->n_released;

	MUST(max <= TRACE_RING_RECORDS);
	for (size_t i = 0; i < max; i++) {
		const struct trace_slot *slot = &ring->slots[(first + i) % TRACE_RING_RECORDS];

		if (!slot->is_ready)
			return i;
		ret_records[i] = &slot->record;
	}
	return max;
}

void trace_ring_release(struct trace_ring *ring, size_t n)
{
	uint64_t first = ring->n_released;

	for (size_t i = 0; i < n; i++)
		ring->slots[(first + i) % TRACE_RING_RECORDS].is_ready = false;
	ring->n_released = first + n;
}
