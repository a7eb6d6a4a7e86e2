/* SPDX-License-Identifier: Apache-2.0
 *
 * pick_least_connections: who has the fewest requests in hand for its weight; among equals by
 * turns.
 *
 * The heap knows what each had when it was last looked at. Our own requests are seen as they come
 * and go; those of other workers when a seat is first, and by looking at a few seats with each
 * choice. So the choice is exact for up to REFRESHED origins, and for a thousand it is at most some
 * sixty choices old.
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
	seat->load = load_of(seat, 100); /* who starts slowly is looked at again before its turn */
	seat_heap_moved(&pool->tiers[seat->tier], seat);
}
