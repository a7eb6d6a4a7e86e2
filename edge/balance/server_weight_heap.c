/* SPDX-License-Identifier: Apache-2.0
 *
 * server_weight_heap: a min-heap of origins for weighted scheduling. As in fair queueing, each pick
 * advances an origin's virtual time by 1/weight, and the earliest is next. Weights 5, 1, 1 thus
 * give a b a a a c a rather than a a a a a b c, and a pick is O(log n) for any weights.
 */
#include "core/base/obj.h"
#include "edge/balance/pool_priv.h"

/* The steps before a search gives up, and the resolution of virtual time. */
enum { MAX_STEPS = 32, VTIME_BITS = 30 };

/* Virtual times wrap around, so only their difference counts. */
static bool slot_precedes(const struct pool_slot *a, const struct pool_slot *b)
{
	if (a->load != b->load)
		return a->load < b->load;
	return (int64_t)(a->vtime - b->vtime) < 0;
}

static void heap_place_slot(struct pool_tier *tier, size_t pos, struct pool_slot *slot)
{
	tier->up[pos] = slot;
	slot->heap_pos = pos;
}

static void slot_sift_up(struct pool_tier *tier, struct pool_slot *slot)
{
	size_t pos = slot->heap_pos;

	while (pos > 0 && slot_precedes(slot, tier->up[(pos - 1) / 2])) {
		heap_place_slot(tier, pos, tier->up[(pos - 1) / 2]);
		pos = (pos - 1) / 2;
	}
	heap_place_slot(tier, pos, slot);
}

static void slot_sift_down(struct pool_tier *tier, struct pool_slot *slot)
{
	size_t pos = slot->heap_pos;

	for (;;) {
		size_t child = 2 * pos + 1;
		if (child + 1 < tier->n_heap && slot_precedes(tier->up[child + 1], tier->up[child]))
			child++;
		if (child >= tier->n_heap || !slot_precedes(tier->up[child], slot))
			break;
		heap_place_slot(tier, pos, tier->up[child]);
		pos = child;
	}
	heap_place_slot(tier, pos, slot);
}

void server_heap_update(struct pool_tier *tier, struct pool_slot *slot)
{
	MUST(slot->heap_pos < tier->n_heap && tier->up[slot->heap_pos] == slot);
	slot_sift_up(tier, slot);
	slot_sift_down(tier, slot);
}

void server_heap_build(struct pool_tier *tier)
{
	tier->n_heap = tier->n_up;
	for (size_t i = 0; i < tier->n_up; i++)
		tier->up[i]->heap_pos = i;
	for (size_t i = tier->n_up; i-- > 0;)
		slot_sift_down(tier, tier->up[i]);
}

/* Parks the top slot behind the heap until heap_restore(). */
static void heap_detach_top(struct pool_tier *tier)
{
	struct pool_slot *first = tier->up[0];
	struct pool_slot *last = tier->up[--tier->n_heap];

	heap_place_slot(tier, tier->n_heap, first);
	if (last == first)
		return;
	heap_place_slot(tier, 0, last);
	slot_sift_down(tier, last);
}

static void heap_restore(struct pool_tier *tier)
{
	while (tier->n_heap < tier->n_up)
		slot_sift_up(tier, tier->up[tier->n_heap++]);
}

struct pool_slot *server_heap_first(const struct pick_ctx *ctx, slot_refresh_fn refresh)
{
	struct pool_tier *tier = ctx->tier;
	struct pool_slot *found = NULL;

	MUST(tier->n_heap == tier->n_up);
	for (unsigned i = 0; i < MAX_STEPS && tier->n_heap > 0 && !found; i++) {
		struct pool_slot *first = tier->up[0];
		MUST(first);
		if (refresh(ctx, first))
			server_heap_update(tier, first);
		else if (pool_slot_full(first))
			break;
		else if (pool_slot_tried(ctx, first))
			heap_detach_top(tier);
		else
			found = first;
	}
	heap_restore(tier);
	return found;
}

static uint64_t vtime_stride(uint32_t weight, uint32_t pct)
{
	return ((uint64_t)1 << VTIME_BITS) / ((uint64_t)weight * pct);
}

void server_heap_advance(const struct pick_ctx *ctx, struct pool_slot *slot)
{
	struct pool_tier *tier = ctx->tier;
	uint64_t step = vtime_stride(slot->member.weight, pool_slot_ramp_pct(ctx, slot));

	/* A slot that was busy for a long time must not catch up in a burst. */
	if ((int64_t)(tier->vtime - slot->vtime) > (int64_t)step)
		slot->vtime = tier->vtime - step;
	if ((int64_t)(slot->vtime - tier->vtime) > 0)
		tier->vtime = slot->vtime;
	slot->vtime += step;
}

uint64_t server_heap_start_vtime(const struct pool_tier *tier, const struct pool_slot *slot,
				 uint32_t offset)
{
	return tier->vtime + (vtime_stride(slot->member.weight, 100) * offset >> 32);
}
