/* SPDX-License-Identifier: Apache-2.0
 *
 * worker_context: turns the origins of a view into the members of a worker's pool.
 */
#include "edge/fetch/worker_context.h"

#include "core/base/error.h"
#include "core/base/obj.h"

int worker_pool_set(struct worker_pool *pool, const struct origin_pool_info *pool_info)
{
	CLEANUP(free_drop)
	struct pool_member *members = calloc(pool_info->n_origins + 1, sizeof(*members));
	struct origin_set *set = pool->origins;
	bool any_is_up = false;

	if (!members)
		return err_new(-ENOMEM);
	int r = origin_set_update(set, pool_info->origins, pool_info->n_origins);
	if (r < 0)
		return err_pass(r);
	for (size_t i = 0; i < pool_info->n_origins; i++) {
		const struct origin_info *info = &pool_info->origins[i];
		members[i] = (struct pool_member){
			.id = info->id,
			.weight = info->weight,
			.max_busy = info->max_connections,
			.up = origin_is_active(info) || (pool_info->panics && !info->held),
			.half_open = origin_usable(info) && !pool_info->panics &&
				     info->ejection == ORIGIN_HALF_OPEN,
			.backup = info->backup,
			.remote = info->far,
			.sticky = info->sticky,
			.origin = origin_set_at(set, i),
			.stats = origin_get_stats(origin_set_at(set, i)),
		};
		any_is_up |= members[i].up;
	}
	pool->is_failing |= !any_is_up;
	if (pool_info->stats)
		pool_share_stats(pool->pool, pool_info->stats);
	r = pool_set(pool->pool, members, pool_info->n_origins);
	if (r < 0)
		pool_clear(pool->pool); /* some members may have been freed */
	return err_pass(r);
}
