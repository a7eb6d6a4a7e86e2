/* SPDX-License-Identifier: Apache-2.0
 *
 * pool_tier: builds the local, remote and backup tiers for each new view, ahead of any pick.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/balance/pool_priv.h"

static bool is_hashing(const struct pool *pool)
{
	return pool->setup.policy == POOL_HASH || pool->setup.policy == POOL_CLIENT_HASH;
}

static bool has_heap(const struct pool *pool)
{
	return pool->setup.policy == POOL_ROUND_ROBIN ||
	       pool->setup.policy == POOL_LEAST_CONNECTIONS;
}

static size_t tier_of(const struct pool_member *member)
{
	if (member->weight == 0)
		return N_TIERS;
	if (member->backup)
		return TIER_BACKUP;
	return member->far ? TIER_FAR : TIER_NEAR;
}

static void seat_add(struct pool_tier *tier, struct pool_seat *seat)
{
	const struct pool_member *member = &seat->member;

	tier->seats[tier->n_seats++] = seat;
	tier->weight += member->weight;
	if (!member->up) {
		seat->place = SIZE_MAX;
		return;
	}
	tier->weight_up += member->weight;
	tier->sums[tier->n_up] = tier->weight_up;
	tier->up[tier->n_up++] = seat;
}

/* Each tier gets space for all slots. */
static int tiers_alloc(struct pool *pool)
{
	size_t n = pool->n_seats + 1;

	for (size_t i = 0; i < N_TIERS; i++) {
		struct pool_tier *tier = &pool->tiers[i];
		tier->n_seats = tier->n_up = tier->n_heap = 0;
		tier->seats = calloc(n, sizeof(struct pool_seat *));
		tier->up = calloc(n, sizeof(struct pool_seat *));
		tier->sums = calloc(n, sizeof(*tier->sums));
		if (!tier->seats || !tier->up || !tier->sums)
			return err_new(-ENOMEM);
	}
	return 0;
}

void tiers_free(struct pool *pool)
{
	for (size_t i = 0; i < N_TIERS; i++) {
		struct pool_tier *tier = &pool->tiers[i];
		free(tier->seats);
		free(tier->up);
		free(tier->sums);
		key_table_free(tier->table);
		*tier = (struct pool_tier){ .turn = tier->turn };
	}
}

/* ---- virtual times ---- */

/* A low-discrepancy sequence, which spreads new members evenly over their first round. */
static uint32_t chance_of(const struct pool *pool, size_t i)
{
	return (uint32_t)(pool->setup.seed + i * UINT64_C(0x9e3779b9));
}

static void turns_make(struct pool *pool, struct pool_tier *tier)
{
	for (size_t i = 0; i < tier->n_up; i++) {
		struct pool_seat *seat = tier->up[i];
		if (seat->place == SIZE_MAX)
			seat->turn = seat_turn_first(tier, seat, chance_of(pool, i));
	}
	seat_heap_make(tier);
}

/* ---- hashing ---- */

static bool same_keys(const struct pool_tier *a, const struct pool_tier *b)
{
	if (a->n_seats != b->n_seats)
		return false;
	for (size_t i = 0; i < a->n_seats; i++) {
		const struct pool_member *one = &a->seats[i]->member, *two = &b->seats[i]->member;
		if (one->id != two->id || one->weight != two->weight)
			return false;
	}
	return true;
}

/* A down member stays in the table: its keys are rehashed, and return when it recovers. */
static int table_make(const struct pool *pool, struct pool_tier *tier)
{
	CLEANUP(free_drop)
	struct key_table_member *members = calloc(tier->n_seats + 1, sizeof(*members));

	if (!members)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < tier->n_seats; i++)
		members[i] = (struct key_table_member){ tier->seats[i]->member.id,
							tier->seats[i]->member.weight };
	enum key_table_kind kind =
		pool->setup.table == POOL_RING ? KEY_TABLE_RING : KEY_TABLE_MAGLEV;
	return err_pass(key_table_new(kind, members, tier->n_seats, &tier->table));
}

static int tables_make(struct pool *pool, const struct pool *before)
{
	for (size_t i = 0; i < N_TIERS; i++) {
		struct pool_tier *tier = &pool->tiers[i];
		if (tier->n_seats == 0 || same_keys(tier, &before->tiers[i]))
			continue;
		int r = table_make(pool, tier);
		if (r < 0)
			return err_pass(r);
	}
	return 0;
}

/* Moves the unchanged tables over. Call this only when nothing can fail any more. */
static void tables_take(struct pool *pool, struct pool *before)
{
	for (size_t i = 0; i < N_TIERS; i++) {
		if (!pool->tiers[i].table && pool->tiers[i].n_seats)
			pool->tiers[i].table = TAKE(before->tiers[i].table);
	}
}

/* ---- tiers ---- */

/* Local origins get all requests while enough of them are up. Remote ones get the shortfall. */
static uint32_t near_pct(const struct pool *pool)
{
	const struct pool_tier *near = &pool->tiers[TIER_NEAR];
	uint32_t min_pct = pool->setup.zone_min_up_pct;

	if (near->weight_up == 0)
		return 0;
	if (pool->tiers[TIER_FAR].weight_up == 0 || min_pct == 0)
		return 100;
	return (uint32_t)MIN(100, near->weight_up * 100 * 100 / (near->weight * min_pct));
}

int tiers_make(struct pool *pool, struct pool *before)
{
	struct pool_seat **order = pool->by_id;
	bool hashing = is_hashing(pool);
	int r = tiers_alloc(pool);

	for (size_t i = 0; r == 0 && i < pool->n_seats; i++) {
		struct pool_seat *seat = hashing ? order[i] : &pool->seats[i];
		size_t before_tier = seat->tier;
		seat->tier = tier_of(&seat->member);
		if (seat->tier == N_TIERS || seat->tier != before_tier)
			seat->place = SIZE_MAX; /* virtual times are per tier */
		if (seat->tier < N_TIERS)
			seat_add(&pool->tiers[seat->tier], seat);
	}
	if (r == 0 && hashing)
		r = tables_make(pool, before);
	if (r < 0)
		return err_pass(r);
	tables_take(pool, before);
	for (size_t i = 0; has_heap(pool) && i < N_TIERS; i++)
		turns_make(pool, &pool->tiers[i]);
	pool->near_pct = near_pct(pool);
	return 0;
}

struct pool_seat *tier_any(const struct pool_choice *choice)
{
	struct pool_tier *tier = choice->tier;

	for (size_t i = 0; i < tier->n_seats; i++) {
		tier->cursor = tier->cursor + 1 < tier->n_seats ? tier->cursor + 1 : 0;
		if (seat_fits(choice, tier->seats[tier->cursor]))
			return tier->seats[tier->cursor];
	}
	return NULL;
}
