/* SPDX-License-Identifier: Apache-2.0
 *
 * pool_pick: what all policies share: slots, eligibility and result accounting.
 */
#include "edge/balance/pool_pick.h"

#include "core/base/error.h"
#include "edge/balance/pool_priv.h"

enum { MAX_RACES = 4 };

int pool_new(const struct pool_setup *setup, struct pool **ret_pool)
{
	struct pool *pool = OBJ_NEW(struct pool, POOL_KIND);

	if (!pool)
		return err_new(-ENOMEM);
	pool->setup = *setup;
	rng_seed(&pool->rng, setup->seed);
	pool->all = origin_stats_new(0);
	if (!pool->all) {
		OBJ_FREE(pool);
		return err_new(-ENOMEM);
	}
	*ret_pool = pool;
	return 0;
}

static void pool_reset_slots(struct pool *pool)
{
	pool->slots = NULL;
	pool->by_id = pool->by_sticky = pool->trials = NULL;
	pool->n_slots = pool->n_sticky = pool->n_trials = 0;
}

static void pool_free_slots(struct pool *pool)
{
	pool_tiers_free(pool);
	free(pool->slots);
	free(pool->by_id);
	free(pool->by_sticky);
	free(pool->trials);
	pool_reset_slots(pool);
}

void pool_free(struct pool *pool)
{
	if (!pool)
		return;
	pool_free_slots(pool);
	origin_stats_unref(pool->all);
	OBJ_FREE(pool);
}

void pool_share_stats(struct pool *pool, struct origin_stats *all)
{
	if (all == pool->all)
		return;
	MUST(pool->kind == POOL_KIND && origin_stats_busy(pool->all) == 0);
	origin_stats_unref(pool->all);
	pool->all = origin_stats_ref(all);
}

/* ---- slots ---- */

static int compare_slot_keys(uint64_t a, uint64_t b)
{
	return a < b ? -1 : a > b ? 1 : 0;
}

static int compare_slot_ids(const void *a, const void *b)
{
	const struct pool_slot *const *lhs = a, *const *rhs = b;

	return compare_slot_keys((*lhs)->member.id, (*rhs)->member.id);
}

static int compare_slot_stickies(const void *a, const void *b)
{
	const struct pool_slot *const *lhs = a, *const *rhs = b;

	return compare_slot_keys((*lhs)->member.sticky, (*rhs)->member.sticky);
}

static struct pool_slot *pool_slot_by_id(const struct pool *pool, uint64_t id)
{
	const struct pool_slot key = { .member = { .id = id } };
	const struct pool_slot *key_ptr = &key;
	struct pool_slot **found = NULL;

	if (pool->n_slots)
		found = bsearch(&key_ptr, pool->by_id, pool->n_slots, sizeof(struct pool_slot *),
				compare_slot_ids);
	return found ? *found : NULL;
}

static struct pool_slot *pool_slot_by_sticky(const struct pool *pool, uint64_t sticky)
{
	const struct pool_slot key = { .member = { .sticky = sticky } };
	const struct pool_slot *key_ptr = &key;
	struct pool_slot **found = NULL;

	if (sticky && pool->n_sticky)
		found = bsearch(&key_ptr, pool->by_sticky, pool->n_sticky,
				sizeof(struct pool_slot *), compare_slot_stickies);
	return found ? *found : NULL;
}

static void pool_slot_init(const struct pool *old, const struct pool_member *member,
			   struct pool_slot *slot)
{
	const struct pool_slot *known = pool_slot_by_id(old, member->id);

	MUST(member->stats);
	*slot = (struct pool_slot){ .member = *member, .heap_pos = SIZE_MAX };
	if (!known)
		return;
	slot->load = known->load;
	slot->vtime = known->vtime;
	slot->heap_pos = known->heap_pos;
	slot->tier = known->tier;
}

static int pool_build_slots(struct pool *pool, const struct pool *old,
			    const struct pool_member *members, size_t n_members)
{
	pool->slots = calloc(n_members + 1, sizeof(*pool->slots));
	pool->by_id = calloc(n_members + 1, sizeof(struct pool_slot *));
	pool->by_sticky = calloc(n_members + 1, sizeof(struct pool_slot *));
	pool->trials = calloc(n_members + 1, sizeof(struct pool_slot *));
	if (!pool->slots || !pool->by_id || !pool->by_sticky || !pool->trials)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < n_members; i++) {
		struct pool_slot *slot = &pool->slots[i];
		pool_slot_init(old, &members[i], slot);
		pool->by_id[pool->n_slots++] = slot;
		if (members[i].sticky)
			pool->by_sticky[pool->n_sticky++] = slot;
		if (members[i].half_open)
			pool->trials[pool->n_trials++] = slot;
	}
	qsort(pool->by_id, pool->n_slots, sizeof(struct pool_slot *), compare_slot_ids);
	qsort(pool->by_sticky, pool->n_sticky, sizeof(struct pool_slot *), compare_slot_stickies);
	return 0;
}

int pool_set(struct pool *pool, const struct pool_member *members, size_t n_members)
{
	struct pool next = *pool;

	MUST(pool->kind == POOL_KIND);
	pool_reset_slots(&next);
	for (size_t i = 0; i < N_TIERS; i++)
		next.tiers[i] = (struct pool_tier){ .vtime = pool->tiers[i].vtime };
	int r = pool_build_slots(&next, pool, members, n_members);
	if (r == 0)
		r = pool_tiers_build(&next, pool);
	if (r < 0) {
		pool_free_slots(&next);
		return err_pass(r);
	}
	next.generation++;
	pool_free_slots(pool);
	*pool = next;
	return 0;
}

void pool_clear(struct pool *pool)
{
	pool_free_slots(pool);
	pool->generation++;
}

/* ---- eligibility ---- */

void pool_tried_add(struct pool_tried *tried, uint64_t id)
{
	if (tried->n < POOL_MAX_TRIED)
		tried->ids[tried->n++] = id;
}

bool pool_slot_tried(const struct pick_ctx *ctx, const struct pool_slot *slot)
{
	for (size_t i = 0; i < ctx->tried->n; i++) {
		if (ctx->tried->ids[i] == slot->member.id)
			return true;
	}
	return false;
}

bool pool_slot_full(const struct pool_slot *slot)
{
	const struct pool_member *member = &slot->member;

	return member->max_busy && origin_stats_busy(member->stats) >= member->max_busy;
}

/* ---- picking ---- */

static struct pool_slot *pick_by_policy(const struct pick_ctx *ctx)
{
	switch (ctx->pool->setup.policy) {
	case POOL_ROUND_ROBIN:
		return pick_round_robin(ctx);
	case POOL_LEAST_CONNECTIONS:
		return pick_least_connections(ctx);
	case POOL_RANDOM_TWO:
		return pick_random_two(ctx);
	case POOL_CLIENT_HASH:
	case POOL_HASH:
		return pick_hash(ctx);
	case POOL_FIRST_AVAILABLE:
		return pick_first_available(ctx);
	}
	UNREACHABLE();
}

static void policy_on_acquired(const struct pick_ctx *ctx, struct pool_slot *slot)
{
	switch (ctx->pool->setup.policy) {
	case POOL_ROUND_ROBIN:
		pick_round_robin_acquired(ctx, slot);
		return;
	case POOL_LEAST_CONNECTIONS:
		pick_least_connections_acquired(ctx, slot);
		return;
	case POOL_RANDOM_TWO:
	case POOL_CLIENT_HASH:
	case POOL_HASH:
	case POOL_FIRST_AVAILABLE:
		return;
	}
	UNREACHABLE();
}

static bool pool_slot_acquire(const struct pool_slot *slot)
{
	return origin_stats_enter(slot->member.stats, slot->member.max_busy);
}

/* Repeats the pick if another worker fills the origin between the check and the increment. */
struct pool_slot *acquire_by_policy(const struct pick_ctx *ctx)
{
	struct pool_slot *slot = NULL;
	bool entered = false;

	for (unsigned i = 0; i < MAX_RACES && !entered; i++) {
		slot = pick_by_policy(ctx);
		if (!slot)
			break;
		entered = pool_slot_acquire(slot);
	}
	while (!entered && (slot = pool_tier_scan(ctx)))
		entered = pool_slot_acquire(slot);
	if (!entered)
		return NULL;
	policy_on_acquired(ctx, slot);
	return slot;
}

/* Makes this the trial request of a half-open origin, unless it is a retry. */
static struct pool_slot *acquire_half_open(const struct pick_ctx *ctx)
{
	const struct pool *pool = ctx->pool;

	for (size_t i = 0; i < pool->n_trials && ctx->tried->n == 0; i++) {
		struct pool_slot *slot = pool->trials[i];
		if (!origin_half_open_claim(&slot->member.stats->outcomes))
			continue;
		if (pool_slot_acquire(slot))
			return slot;
		origin_half_open_release(&slot->member.stats->outcomes);
	}
	return NULL;
}

/* In a rolling restart, the origin that was unreachable a moment ago may be the one that works. */
static struct pool_slot *acquire_last_resort(const struct pick_ctx *ctx)
{
	for (size_t i = 0; i < ctx->pool->n_slots; i++) {
		struct pool_slot *slot = &ctx->pool->slots[i];

		if (slot->member.is_last_resort && !pool_slot_tried(ctx, slot) &&
		    pool_slot_acquire(slot))
			return slot;
	}
	return NULL;
}

/* A sticky or pinned request waits for its origin if that is full. */
static enum pool_outcome acquire_origin(struct pick_ctx *ctx, struct pool_slot **ret_slot)
{
	const struct pool_request *request = ctx->request;
	struct pool_slot *bound = request->pinned ? pool_slot_by_id(ctx->pool, request->pinned)
						  : pool_slot_by_sticky(ctx->pool, request->sticky);

	if (!bound || !bound->member.up || pool_slot_tried(ctx, bound)) {
		*ret_slot = acquire_half_open(ctx);
		return *ret_slot ? POOL_PICKED : acquire_balanced(ctx, ret_slot);
	}
	if (!pool_slot_acquire(bound))
		return POOL_ALL_BUSY;
	*ret_slot = bound;
	return POOL_PICKED;
}

int pool_pick(struct pool *pool, const struct pool_request *request, const struct pool_tried *tried,
	      mono_t now, struct pool_pick *ret_pick)
{
	struct pick_ctx ctx = { pool, NULL, request, tried, now };
	struct pool_slot *slot = NULL;

	MUST(pool->kind == POOL_KIND);
	enum pool_outcome outcome = acquire_origin(&ctx, &slot);
	if (outcome == POOL_ALL_TRIED)
		slot = acquire_last_resort(&ctx);
	if (!slot)
		return (int)outcome;
	const struct pool_member *member = &slot->member;
	origin_stats_enter(pool->all, 0);
	*ret_pick = (struct pool_pick){
		.pool = pool,
		.origin = member->origin,
		.stats = member->stats,
		.id = member->id,
		.sticky = member->sticky == request->sticky ? 0 : member->sticky,
		.slot = slot,
		.generation = pool->generation,
		.is_trial = member->half_open && outcome == POOL_PICKED,
	};
	return POOL_PICKED;
}

/* ---- results ---- */

static void pool_record_outlier(struct pool_pick *pick, enum origin_result fault)
{
	struct origin_outcomes *record = &pick->stats->outcomes;

	if (!pick->pool->setup.record_results)
		return;
	origin_record_result(record, fault);
	if (pick->is_trial)
		origin_half_open_end(record, fault);
	pick->is_trial = false;
}

void pool_on_response(struct pool_pick *pick, unsigned status, int64_t latency_us, mono_t now)
{
	uint32_t latency = (uint32_t)MIN(latency_us, INT32_MAX);

	MUST(pick->pool && !pick->responded && latency_us >= 0);
	pick->responded = true;
	origin_stats_note(pick->stats, ORIGIN_SIGN_ANSWERED);
	/* Fast errors must not lower the latency, or a failing origin would attract all requests.
	 */
	if (status < 500 || latency > origin_stats_latency_us(pick->stats, now))
		origin_stats_latency(pick->stats, latency, now);
	origin_stats_result(pick->stats, status >= 500);
	if (status < 500 && pick->pool->setup.record_results)
		origin_record_latency(&pick->stats->outcomes, latency);
	pool_record_outlier(pick, origin_result_of(status));
}

static void pool_record_result(struct pool_pick *pick, enum pool_result result)
{
	switch (result) {
	case POOL_OK:
	case POOL_STATUS:
		if (pick->responded)
			return;
		origin_stats_result(pick->stats, result == POOL_STATUS);
		pool_record_outlier(pick, result == POOL_STATUS ? ORIGIN_ERROR : ORIGIN_OK);
		return;
	case POOL_UNREACHABLE:
	case POOL_BROKEN:
		if (!pick->responded)
			origin_stats_note(pick->stats, result == POOL_BROKEN
							       ? ORIGIN_SIGN_DROPPED
							       : ORIGIN_SIGN_UNREACHABLE);
		origin_stats_result(pick->stats, true);
		pool_record_outlier(pick, ORIGIN_UNANSWERED);
		return;
	case POOL_CANCELLED: /* outlier detection waits for a result; passive_check.c does not */
		if (pick->is_trial && pick->pool->setup.record_results)
			origin_half_open_release(&pick->stats->outcomes);
		return;
	}
	UNREACHABLE();
}

void pool_done(struct pool_pick *pick, enum pool_result result)
{
	struct pool *pool = pick->pool;

	if (!pool)
		return;
	MUST(pool->kind == POOL_KIND);
	pool_record_result(pick, result);
	pick->pool = NULL;
	origin_stats_exit(pick->stats);
	origin_stats_exit(pool->all);
	if (pool->setup.policy == POOL_LEAST_CONNECTIONS && pick->generation == pool->generation)
		pick_least_connections_done(pool, pick->slot);
}
