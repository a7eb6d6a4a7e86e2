/* SPDX-License-Identifier: Apache-2.0
 *
 * pick_round_robin: smooth weighted round robin, by earliest virtual time. A full origin loses its
 * turn.
 */
#include "edge/balance/pool_priv.h"

static bool full_loses_its_turn(const struct pool_choice *choice, struct pool_seat *seat)
{
	if (!seat_is_full(seat))
		return false;
	seat_turn_over(choice, seat);
	return true;
}

struct pool_seat *pick_round_robin(const struct pool_choice *choice)
{
	return seat_heap_first(choice, full_loses_its_turn);
}

void pick_round_robin_taken(const struct pool_choice *choice, struct pool_seat *seat)
{
	seat_turn_over(choice, seat);
	seat_heap_moved(choice->tier, seat);
}
