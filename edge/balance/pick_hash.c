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

enum { MAX_JUMPS = 32 };

/* splitmix64. */
static uint64_t jump(uint64_t hash)
{
	uint64_t z = hash + UINT64_C(0x9e3779b97f4a7c15);

	z = (z ^ (z >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
	z = (z ^ (z >> 27)) * UINT64_C(0x94d049bb133111eb);
	return z ^ (z >> 31);
}

static bool has_too_much(const struct pool_choice *choice, const struct pool_seat *seat)
{
	const struct pool *pool = choice->pool;
	uint64_t mine = (uint64_t)origin_stats_busy(seat->member.stats) + 1;

	if (pool->setup.load_factor_pct == 0 || mine <= pool->setup.load_floor)
		return false;
	uint64_t all = (uint64_t)origin_stats_busy(pool->all) + 1;
	/* load > ceil(factor * total * weight / weights) */
	return (mine - 1) * 100 * choice->tier->weight_up >=
	       pool->setup.load_factor_pct * all * seat->member.weight;
}

/* During slow start, keys move to the origin gradually and then stay. */
static bool takes_key(const struct pool_choice *choice, const struct pool_seat *seat)
{
	uint32_t pct = seat_ramp_pct(choice, seat);

	return pct == 100 || jump(choice->request->key_hash ^ seat->member.id) % 100 < pct;
}

/* Some origin is within its bound, because not all can be above the mean. */
static struct pool_seat *any_with_room(const struct pool_choice *choice)
{
	const struct pool_tier *tier = choice->tier;
	size_t at = choice->request->key_hash % tier->n_seats;

	for (size_t i = 0; i < tier->n_seats; i++) {
		struct pool_seat *seat = tier->seats[(at + i) % tier->n_seats];
		if (seat_fits(choice, seat) && !has_too_much(choice, seat))
			return seat;
	}
	return NULL;
}

struct pool_seat *pick_hash(const struct pool_choice *choice)
{
	const struct pool_tier *tier = choice->tier;
	uint64_t hash = choice->request->key_hash;

	if (hash == 0)
		return pick_random_two(choice);
	if (!tier->table || tier->n_up == 0)
		return NULL;
	for (unsigned i = 0; i < MAX_JUMPS; i++, hash = jump(hash)) {
		struct pool_seat *seat = tier->seats[key_table_find(tier->table, hash)];
		if (seat_fits(choice, seat) && takes_key(choice, seat) &&
		    !has_too_much(choice, seat))
			return seat;
	}
	return any_with_room(choice);
}
