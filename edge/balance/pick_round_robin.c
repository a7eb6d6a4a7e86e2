/* SPDX-License-Identifier: Apache-2.0
 *
 * pick_round_robin: smooth weighted round robin, by earliest virtual time. A full origin loses its
 * turn. A retry takes nobody's turn, or a failing origin would get every first try.
 */
#include "edge/balance/pool_priv.h"

static bool skip_full_slot(const struct pick_ctx *ctx, struct pool_slot *slot)
{
	if (!pool_slot_full(slot))
		return false;
	server_heap_advance(ctx, slot);
	return true;
}

/* At random, by weight, so that the retries of many requests do not all go to the next origin. */
static struct pool_slot *pick_for_retry(const struct pick_ctx *ctx)
{
	struct pool_slot *chosen = NULL;
	uint64_t sum = 0;

	for (size_t i = 0; i < ctx->tier->n_up; i++) {
		struct pool_slot *slot = ctx->tier->up[i];

		if (!pool_slot_usable(ctx, slot))
			continue;
		uint64_t weight = (uint64_t)slot->member.weight * pool_slot_ramp_pct(ctx, slot);
		sum += weight;
		if (rng_below(&ctx->pool->rng, sum) < weight)
			chosen = slot;
	}
	return chosen;
}

struct pool_slot *pick_round_robin(const struct pick_ctx *ctx)
{
	return ctx->tried->n ? pick_for_retry(ctx) : server_heap_first(ctx, skip_full_slot);
}

void pick_round_robin_acquired(const struct pick_ctx *ctx, struct pool_slot *slot)
{
	if (ctx->tried->n)
		return;
	server_heap_advance(ctx, slot);
	server_heap_update(ctx->tier, slot);
}
