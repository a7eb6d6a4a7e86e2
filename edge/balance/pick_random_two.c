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

static struct pool_seat *draw(const struct pool_choice *choice)
{
	const struct pool_tier *tier = choice->tier;
	uint64_t at = rng_below(&choice->pool->rng, tier->weight_up);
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
static bool is_eligible(const struct pool_choice *choice, const struct pool_seat *seat)
{
	if (!seat_fits(choice, seat))
		return false;
	uint32_t pct = seat_ramp_pct(choice, seat);
	return pct == 100 || rng_below(&choice->pool->rng, 100) < pct;
}

static struct pool_seat *better(const struct pool_choice *choice, struct pool_seat *a,
				struct pool_seat *b)
{
	double latency_a = origin_stats_latency_us(a->member.stats, choice->now);
	double latency_b = origin_stats_latency_us(b->member.stats, choice->now);
	double busy_a = 1.0 + origin_stats_busy(a->member.stats);
	double busy_b = 1.0 + origin_stats_busy(b->member.stats);

	if (latency_a == 0 || latency_b == 0) /* a latency is unknown: compare loads only */
		latency_a = latency_b = 1;
	return latency_b * busy_b * a->member.weight < latency_a * busy_a * b->member.weight ? b
											     : a;
}

struct pool_seat *pick_random_two(const struct pool_choice *choice)
{
	struct pool_seat *one = NULL;

	if (choice->tier->n_up == 0)
		return NULL;
	for (unsigned i = 0; i < MAX_DRAWS; i++) {
		struct pool_seat *seat = draw(choice);
		if (seat == one || !is_eligible(choice, seat))
			continue;
		if (one)
			return better(choice, one, seat);
		one = seat;
	}
	return one;
}
