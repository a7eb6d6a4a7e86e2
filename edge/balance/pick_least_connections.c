/* SPDX-License-Identifier: Apache-2.0
 *
 * pick_least_connections: picks the fewest requests in flight per weight; ties go round robin.
 *
 * The heap caches each load. This worker's requests update it at once. Those of other workers show
 * when a slot reaches the top, or is among the few refreshed by each pick. A pick is thus exact for
 * up to REFRESHED origins; with 1,000, the loads are at most about 60 picks old.
 */
#include "core/base/obj.h"
#include "edge/balance/pool_priv.h"

enum { REFRESHED = 16, LOAD_BITS = 30 };

static uint64_t weighted_load(const struct pool_slot *slot, uint32_t ramp_pct)
{
	if (pool_slot_full(slot))
		return UINT64_MAX;
	return ((uint64_t)origin_stats_busy(slot->member.stats) << LOAD_BITS) /
	       ((uint64_t)slot->member.weight * ramp_pct);
}

static bool refresh_slot_load(const struct pick_ctx *ctx, struct pool_slot *slot)
{
	uint64_t load = weighted_load(slot, pool_slot_ramp_pct(ctx, slot));

	if (load == slot->load)
		return false;
	slot->load = load;
	return true;
}

struct pool_slot *pick_least_connections(const struct pick_ctx *ctx)
{
	struct pool_tier *tier = ctx->tier;

	for (size_t i = 0; i < MIN(REFRESHED, tier->n_slots); i++) {
		struct pool_slot *slot = tier->slots[tier->cursor];
		if (slot->heap_pos != SIZE_MAX && refresh_slot_load(ctx, slot))
			server_heap_update(tier, slot);
		tier->cursor = tier->cursor + 1 < tier->n_slots ? tier->cursor + 1 : 0;
	}
	return server_heap_first(ctx, refresh_slot_load);
}

void pick_least_connections_acquired(const struct pick_ctx *ctx, struct pool_slot *slot)
{
	if (ctx->tried->n == 0) /* a retry takes nobody's turn */
		server_heap_advance(ctx, slot);
	refresh_slot_load(ctx, slot);
	server_heap_update(ctx->tier, slot);
}

void pick_least_connections_done(struct pool *pool, struct pool_slot *slot)
{
	if (slot->heap_pos == SIZE_MAX)
		return;
	slot->load = weighted_load(slot, 100); /* slow start is applied again before a pick */
	server_heap_update(&pool->tiers[slot->tier], slot);
}
