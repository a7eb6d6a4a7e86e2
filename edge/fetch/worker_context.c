/* SPDX-License-Identifier: Apache-2.0
 *
 * worker_context: turns the origins of a view into the members of a worker's pool.
 */
#include "edge/fetch/worker_context.h"

#include "core/base/error.h"
#include "core/base/obj.h"

static bool pool_has_faultless(const struct origin_pool_info *pool)
{
	for (size_t i = 0; i < pool->n_origins; i++) {
		const struct origin_info *info = &pool->origins[i];

		if (info->weight && origin_is_active(info) && info->fault == ORIGIN_NO_FAULT)
			return true;
	}
	return false;
}

/* If every origin has a fault, all are used, so that the first to return is found at once. */
static void member_set_health(struct pool_member *member, const struct origin_info *info,
			      bool panics, bool has_faultless)
{
	const bool has_fault = info->fault != ORIGIN_NO_FAULT;
	const bool gets_trials = info->ejection == ORIGIN_HALF_OPEN ||
				 (info->fault == ORIGIN_SILENT && info->weight && !info->backup);

	member->up =
		(has_fault ? !has_faultless : origin_is_active(info)) || (panics && !info->held);
	member->half_open = !member->up && origin_usable(info) && gets_trials;
	member->is_last_resort = !member->up && has_fault && info->weight;
}

int worker_pool_set(struct worker_pool *pool, const struct origin_pool_info *pool_info)
{
	CLEANUP(free_drop)
	struct pool_member *members = calloc(pool_info->n_origins + 1, sizeof(*members));
	struct origin_set *set = pool->origins;
	const bool has_faultless = pool_has_faultless(pool_info);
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
			.backup = info->backup,
			.remote = info->far,
			.sticky = info->sticky,
			.origin = origin_set_at(set, i),
			.stats = origin_get_stats(origin_set_at(set, i)),
		};
		member_set_health(&members[i], info, pool_info->panics, has_faultless);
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
