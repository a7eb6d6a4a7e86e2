/* SPDX-License-Identifier: Apache-2.0
 *
 * pick_random_two: power of two choices. Of two origins drawn by weight, it picks the one with the
 * lower latency * (requests in flight + 1), which is the response time if requests were served
 * serially. Two draws suffice to avoid the worst origins. Randomness keeps workers and edges, which
 * see the same numbers, from all picking the same origin.
 */
#include "core/base/obj.h"
#include "edge/balance/pool_priv.h"

enum { MAX_DRAWS = 12 };

static struct pool_slot *draw_weighted_slot(const struct pick_ctx *ctx)
{
	const struct pool_tier *tier = ctx->tier;
	uint64_t at = rng_below(&ctx->pool->rng, tier->weight_up);
	size_t low = 0, high = tier->n_up - 1;

	while (low < high) {
		size_t middle = (low + high) / 2;
		if (tier->sums[middle] > at)
			high = middle;
		else
			low = middle + 1;
	}
	return tier->up[low];
}

/* During slow start, an origin is accepted with the probability of its ramp. */
static bool accept_drawn_slot(const struct pick_ctx *ctx, const struct pool_slot *slot)
{
	if (!pool_slot_usable(ctx, slot))
		return false;
	uint32_t pct = pool_slot_ramp_pct(ctx, slot);
	return pct == 100 || rng_below(&ctx->pool->rng, 100) < pct;
}

static struct pool_slot *cheaper_slot(const struct pick_ctx *ctx, struct pool_slot *a,
				      struct pool_slot *b)
{
	double latency_a = origin_stats_latency_us(a->member.stats, ctx->now);
	double latency_b = origin_stats_latency_us(b->member.stats, ctx->now);
	double busy_a = 1.0 + origin_stats_busy(a->member.stats);
	double busy_b = 1.0 + origin_stats_busy(b->member.stats);

	if (latency_a == 0 || latency_b == 0) /* a latency is unknown: compare loads only */
		latency_a = latency_b = 1;
	return latency_b * busy_b * a->member.weight < latency_a * busy_a * b->member.weight ? b
											     : a;
}

struct pool_slot *pick_random_two(const struct pick_ctx *ctx)
{
	struct pool_slot *first = NULL;

	if (ctx->tier->n_up == 0)
		return NULL;
	for (unsigned i = 0; i < MAX_DRAWS; i++) {
		struct pool_slot *slot = draw_weighted_slot(ctx);
		if (slot == first || !accept_drawn_slot(ctx, slot))
			continue;
		if (first)
			return cheaper_slot(ctx, first, slot);
		first = slot;
	}
	return first;
}
