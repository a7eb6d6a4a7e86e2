/* SPDX-License-Identifier: Apache-2.0
 *
 * pick_first_available: picks the first origin, in configuration order, with spare capacity, so
 * that the others can stay idle. It is useful only with max_connections.
 */
#include "edge/balance/pool_priv.h"

struct pool_slot *pick_first_available(const struct pick_ctx *ctx)
{
	const struct pool_tier *tier = ctx->tier;

	for (size_t i = 0; i < tier->n_up; i++) {
		if (pool_slot_usable(ctx, tier->up[i]))
			return tier->up[i];
	}
	return NULL;
}
