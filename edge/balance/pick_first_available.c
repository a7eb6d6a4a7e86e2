/* SPDX-License-Identifier: Apache-2.0
 *
 * pick_first_available: picks the first origin, in configuration order, with spare capacity, so
 * that the others can stay idle. It is useful only with max_connections.
 */
#include "edge/balance/pool_priv.h"

struct pool_seat *pick_first_available(const struct pool_choice *choice)
{
	const struct pool_tier *tier = choice->tier;

	for (size_t i = 0; i < tier->n_up; i++) {
		if (seat_fits(choice, tier->up[i]))
			return tier->up[i];
	}
	return NULL;
}
