/* SPDX-License-Identifier: Apache-2.0
 *
 * worker_context: turns the origins of a view into the members of a worker's pool.
 */
#include "edge/fetch/worker_context.h"

#include "core/base/error.h"
#include "core/base/obj.h"

int exchange_pool_set(struct exchange_pool *pool, const struct origin_pool_fact *facts)
{
	CLEANUP(free_drop)
	struct pool_member *members = calloc(facts->n_origins + 1, sizeof(*members));
	struct origin_set *set = pool->origins;
	bool any_is_up = false;

	if (!members)
		return err_new(-ENOMEM);
	int r = origin_set_update(set, facts->origins, facts->n_origins);
	if (r < 0)
		return err_pass(r);
	for (size_t i = 0; i < facts->n_origins; i++) {
		const struct origin_fact *fact = &facts->origins[i];
		members[i] = (struct pool_member){
			.id = fact->id,
			.weight = fact->weight,
			.max_busy = fact->max_connections,
			.up = origin_is_in(fact) || (facts->panics && !fact->held),
			.on_trial = origin_usable(fact) && !facts->panics &&
				    fact->standing == ORIGIN_ON_TRIAL,
			.backup = fact->backup,
			.far = fact->far,
			.sticky = fact->sticky,
			.origin = origin_set_at(set, i),
			.stats = origin_own_stats(origin_set_at(set, i)),
		};
		any_is_up |= members[i].up;
	}
	pool->is_failing |= !any_is_up;
	if (facts->stats)
		pool_share(pool->pool, facts->stats);
	r = pool_set(pool->pool, members, facts->n_origins);
	if (r < 0)
		pool_clear(pool->pool); /* some members may have been freed */
	return err_pass(r);
}
