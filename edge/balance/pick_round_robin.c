/* SPDX-License-Identifier: Apache-2.0
 *
 * pick_round_robin: smooth weighted round robin, by earliest virtual time. A full origin loses its
 * turn.
 */
#include "edge/balance/pool_priv.h"

static bool skip_full_slot(const struct pick_ctx *ctx, struct pool_slot *slot)
{
	if (!pool_slot_full(slot))
		return false;
	server_heap_advance(ctx, slot);
	return true;
}

struct pool_slot *pick_round_robin(const struct pick_ctx *ctx)
{
	return server_heap_first(ctx, skip_full_slot);
}

void pick_round_robin_acquired(const struct pick_ctx *ctx, struct pool_slot *slot)
{
	server_heap_advance(ctx, slot);
	server_heap_update(ctx->tier, slot);
}
