/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/balance/pick_hash: the same key, the same origin; and the bound on what one gets.
 */
#include "core/base/hash.h"
#include "tests/unit/edge/balance/pool_stage.h"

enum { N_MEMBERS = 100, N_KEYS = 20000, MAX_OUT = 10000 };

static const struct pool_setup ring = { .policy = POOL_HASH, .table = POOL_RING, .seed = 1 };
static const struct pool_setup maglev = { .policy = POOL_HASH, .table = POOL_MAGLEV, .seed = 1 };
static const struct pool_setup bounded = {
	.policy = POOL_HASH, .table = POOL_RING, .load_factor_pct = 125, .seed = 1
};

static uint64_t owner(struct pool_stage *stage, uint64_t key)
{
	stage->request.key_hash = hash_fixed(span_of(&key, sizeof(key)), 0) | 1;
	return pool_stage_pick(stage);
}

/* Who has which key before and after one of them goes down. */
static void one_down_moves_its_keys_alone(const struct pool_setup *setup)
{
	static uint64_t before[N_KEYS];
	struct pool_stage stage;
	size_t n_moved = 0;

	pool_stage_open(&stage, setup, N_MEMBERS);
	for (uint64_t key = 0; key < N_KEYS; key++)
		before[key] = owner(&stage, key);
	stage.members[41].up = false;
	pool_stage_set(&stage);
	for (uint64_t key = 0; key < N_KEYS; key++) {
		bool moved = owner(&stage, key) != before[key];
		assert_int_equal(moved, before[key] == 42);
		n_moved += moved;
	}
	assert_in_range(n_moved, 1, N_KEYS * 13 / 1000);
	stage.members[41].up = true;
	pool_stage_set(&stage);
	for (uint64_t key = 0; key < N_KEYS; key++)
		assert_int_equal(owner(&stage, key), before[key]);
	pool_stage_close(&stage);
}

static void who_goes_down_moves_its_keys_alone_and_gets_them_back(void **state)
{
	(void)state;
	one_down_moves_its_keys_alone(&ring);
	one_down_moves_its_keys_alone(&maglev);
}

static void all_workers_choose_alike(void **state)
{
	struct pool_stage one, two;
	struct pool_setup other = ring;

	(void)state;
	other.seed = 77;
	pool_stage_open(&one, &ring, 10);
	pool_stage_open(&two, &other, 10);
	for (size_t i = 0; i < 5; i++) { /* and the order that they are told in counts nothing */
		struct pool_member member = two.members[i];
		two.members[i] = two.members[9 - i];
		two.members[9 - i] = member;
	}
	pool_stage_set(&two);
	for (uint64_t key = 0; key < 1000; key++)
		assert_int_equal(owner(&one, key), owner(&two, key));
	pool_stage_close(&one);
	pool_stage_close(&two);
}

/* So many requests at once, with keys as they come: the most that one of them has. */
static uint32_t fill(struct pool_stage *stage, size_t n, uint64_t n_keys, struct pool_pick *picks)
{
	uint32_t most = 0;

	for (size_t i = 0; i < n; i++) {
		uint64_t key = i * i % n_keys; /* some far more beloved than others */
		stage->request.key_hash = hash_fixed(span_of(&key, sizeof(key)), 0) | 1;
		assert_int_equal(pool_stage_take(stage, &picks[i]), POOL_PICKED);
	}
	for (size_t i = 0; i < stage->n; i++)
		most = MAX(most, origin_stats_busy(stage->members[i].stats));
	return most;
}

static void nobody_has_more_than_five_quarters_of_the_mean(void **state)
{
	static struct pool_pick picks[MAX_OUT];
	static const struct {
		size_t n_members, n;
		uint64_t n_keys;
	} rows[] = { { 100, 10000, 1 }, { 100, 10000, 7 },    { 100, 10000, 1000 },
		     { 20, 1000, 3 },   { 100, 150, 1 },      { 10, 25, 4 },
		     { 3, 300, 50 },    { 100, 3000, 100000 } };

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct pool_stage stage;
		size_t n = rows[i].n;
		pool_stage_open(&stage, &bounded, rows[i].n_members);
		uint32_t most = fill(&stage, n, rows[i].n_keys, picks);
		/* ceil(1.25 * mean) */
		assert_in_range(most, 1, (n * 125 / rows[i].n_members + 99) / 100);
		for (size_t j = 0; j < n; j++)
			pool_done(&picks[j], POOL_OK);
		pool_stage_close(&stage);
	}
}

static void few_requests_of_one_key_stay_together(void **state)
{
	static const struct pool_setup floor = { .policy = POOL_HASH,
						 .table = POOL_RING,
						 .load_factor_pct = 125,
						 .load_floor = 16,
						 .seed = 1 };
	static struct pool_pick picks[16];
	struct pool_stage stage;

	(void)state;
	pool_stage_open(&stage, &floor, 10);
	assert_int_equal(fill(&stage, 16, 1, picks), 16);
	for (size_t j = 0; j < 16; j++)
		pool_done(&picks[j], POOL_OK);
	pool_stage_close(&stage);
}

static void bound_holds_over_all_workers(void **state)
{
	static struct pool_pick picks[2][400];
	struct pool_stage one, two;
	struct origin_stats *all = origin_stats_new(0);

	(void)state;
	assert_non_null(all);
	pool_stage_open(&one, &bounded, 10);
	pool_stage_open(&two, &bounded, 10);
	pool_share_stats(one.pool, all);
	pool_share_stats(two.pool, all);
	for (size_t i = 0; i < 10; i++) { /* the same lines for both */
		origin_stats_unref(two.members[i].stats);
		two.members[i].stats = origin_stats_ref(one.members[i].stats);
	}
	pool_stage_set(&two);
	fill(&one, 400, 1, picks[0]);
	assert_in_range(fill(&two, 400, 1, picks[1]), 80, 100);
	for (size_t i = 0; i < 400; i++) {
		pool_done(&picks[0][i], POOL_OK);
		pool_done(&picks[1][i], POOL_OK);
	}
	assert_int_equal(origin_stats_busy(all), 0);
	pool_stage_close(&two);
	pool_stage_close(&one);
	origin_stats_unref(all);
}

static void without_a_key_chance_decides(void **state)
{
	struct pool_stage stage;
	unsigned seen = 0;

	(void)state;
	pool_stage_open(&stage, &ring, 5);
	stage.request.key_hash = 0;
	for (size_t i = 0; i < 200; i++)
		seen |= 1U << pool_stage_pick(&stage);
	assert_int_equal(seen, 0x3e);
	pool_stage_close(&stage);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(who_goes_down_moves_its_keys_alone_and_gets_them_back),
		cmocka_unit_test(all_workers_choose_alike),
		cmocka_unit_test(nobody_has_more_than_five_quarters_of_the_mean),
		cmocka_unit_test(few_requests_of_one_key_stay_together),
		cmocka_unit_test(bound_holds_over_all_workers),
		cmocka_unit_test(without_a_key_chance_decides),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
