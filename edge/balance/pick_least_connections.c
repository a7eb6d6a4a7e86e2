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

static uint64_t load_of(const struct pool_seat *seat, uint32_t ramp_pct)
{
	if (seat_is_full(seat))
		return UINT64_MAX;
	return ((uint64_t)origin_stats_busy(seat->member.stats) << LOAD_BITS) /
	       ((uint64_t)seat->member.weight * ramp_pct);
}

static bool load_renew(const struct pool_choice *choice, struct pool_seat *seat)
{
	uint64_t load = load_of(seat, seat_ramp_pct(choice, seat));

	if (load == seat->load)
		return false;
	seat->load = load;
	return true;
}

struct pool_seat *pick_least_connections(const struct pool_choice *choice)
{
	struct pool_tier *tier = choice->tier;

	for (size_t i = 0; i < MIN(REFRESHED, tier->n_seats); i++) {
		struct pool_seat *seat = tier->seats[tier->cursor];
		if (seat->place != SIZE_MAX && load_renew(choice, seat))
			seat_heap_moved(tier, seat);
		tier->cursor = tier->cursor + 1 < tier->n_seats ? tier->cursor + 1 : 0;
	}
	return seat_heap_first(choice, load_renew);
}

void pick_least_connections_taken(const struct pool_choice *choice, struct pool_seat *seat)
{
	seat_turn_over(choice, seat);
	load_renew(choice, seat);
	seat_heap_moved(choice->tier, seat);
}

void pick_least_connections_done(struct pool *pool, struct pool_seat *seat)
{
	if (seat->place == SIZE_MAX)
		return;
	seat->load = load_of(seat, 100); /* slow start is applied again before a pick */
	seat_heap_moved(&pool->tiers[seat->tier], seat);
}
