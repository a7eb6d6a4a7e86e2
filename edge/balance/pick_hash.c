/* SPDX-License-Identifier: Apache-2.0
 *
 * pick_hash: consistent hashing. If a key's origin is unavailable, the key is rehashed in a fixed
 * sequence. This spreads the origin's keys over all others, instead of its neighbour on the ring.
 *
 * Bounded loads (Mirrokni, Thorup, Zadimoghaddam, 2016): no origin gets more than load_factor times
 * its share of the requests in flight, so a hot key cannot overload it. The bound does not apply up
 * to load_floor requests.
 */
#include "core/base/obj.h"
#include "edge/balance/pool_priv.h"

enum { MAX_REHASHES = 32 };

/* splitmix64. */
static uint64_t rehash_key(uint64_t hash)
{
	uint64_t z = hash + UINT64_C(0x9e3779b97f4a7c15);

	z = (z ^ (z >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
	z = (z ^ (z >> 27)) * UINT64_C(0x94d049bb133111eb);
	return z ^ (z >> 31);
}

static bool over_load_bound(const struct pick_ctx *ctx, const struct pool_slot *slot)
{
	const struct pool *pool = ctx->pool;
	uint64_t load = (uint64_t)origin_stats_busy(slot->member.stats) + 1;

	if (pool->setup.load_factor_pct == 0 || load <= pool->setup.load_floor)
		return false;
	uint64_t total = (uint64_t)origin_stats_busy(pool->all) + 1;
	/* load > ceil(factor * total * weight / weights) */
	return (load - 1) * 100 * ctx->tier->weight_up >=
	       pool->setup.load_factor_pct * total * slot->member.weight;
}

/* During slow start, keys move to the origin gradually and then stay. */
static bool ramp_admits_key(const struct pick_ctx *ctx, const struct pool_slot *slot)
{
	uint32_t pct = pool_slot_ramp_pct(ctx, slot);

	return pct == 100 || rehash_key(ctx->request->key_hash ^ slot->member.id) % 100 < pct;
}

/* Some origin is within its bound, because not all can be above the mean. */
static struct pool_slot *pick_within_bound(const struct pick_ctx *ctx)
{
	const struct pool_tier *tier = ctx->tier;
	size_t at = ctx->request->key_hash % tier->n_slots;

	for (size_t i = 0; i < tier->n_slots; i++) {
		struct pool_slot *slot = tier->slots[(at + i) % tier->n_slots];
		if (pool_slot_usable(ctx, slot) && !over_load_bound(ctx, slot))
			return slot;
	}
	return NULL;
}

struct pool_slot *pick_hash(const struct pick_ctx *ctx)
{
	const struct pool_tier *tier = ctx->tier;
	uint64_t hash = ctx->request->key_hash;

	if (hash == 0)
		return pick_random_two(ctx);
	if (!tier->table || tier->n_up == 0)
		return NULL;
	for (unsigned i = 0; i < MAX_REHASHES; i++, hash = rehash_key(hash)) {
		struct pool_slot *slot = tier->slots[chash_find(tier->table, hash)];
		if (pool_slot_usable(ctx, slot) && ramp_admits_key(ctx, slot) &&
		    !over_load_bound(ctx, slot))
			return slot;
	}
	return pick_within_bound(ctx);
}
