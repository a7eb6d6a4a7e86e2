/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/balance/pick_round_robin: smooth weighted turns.
 */
#include "tests/unit/edge/balance/pool_stage.h"

#include <string.h>

static const struct pool_setup turns = { .policy = POOL_ROUND_ROBIN };

static void heavy_one_is_spread_and_not_bunched(void **state)
{
	struct pool_stage stage;
	char got[15] = "";

	(void)state;
	pool_stage_open(&stage, &turns, 3);
	stage.members[0].weight = 5;
	pool_stage_set(&stage);
	for (size_t i = 0; i < 14; i++)
		got[i] = (char)('a' + pool_stage_pick(&stage) - 1);
	assert_memory_equal(got, got + 7, 7);
	assert_null(strstr(got, "aaaa"));
	assert_null(strstr(got, "bb"));
	assert_null(strstr(got, "cc"));
	pool_stage_close(&stage);
}

static void each_gets_its_share_but_for_one_request(void **state)
{
	static const uint32_t weights[] = { 3, 7, 11, 1 };
	struct pool_stage stage;
	uint32_t n[5] = { 0 };

	(void)state;
	pool_stage_open(&stage, &turns, 4);
	for (size_t i = 0; i < 4; i++)
		stage.members[i].weight = weights[i];
	pool_clear(stage.pool); /* else each begins at the turn that it had */
	pool_stage_set(&stage);
	for (size_t i = 0; i < (size_t)22 * 10; i++)
		n[pool_stage_pick(&stage)]++;
	for (size_t i = 0; i < 4; i++)
		assert_in_range(n[i + 1], weights[i] * 10 - 1, weights[i] * 10 + 1);
	pool_stage_close(&stage);
}

static void who_was_down_does_not_catch_up(void **state)
{
	struct pool_stage stage;
	uint32_t n = 0;

	(void)state;
	pool_stage_open(&stage, &turns, 2);
	stage.members[1].up = false;
	pool_stage_set(&stage);
	for (size_t i = 0; i < 1000; i++)
		assert_int_equal(pool_stage_pick(&stage), 1);
	stage.members[1].up = true;
	pool_stage_set(&stage);
	for (size_t i = 0; i < 10; i++)
		n += pool_stage_pick(&stage) == 2;
	assert_int_equal(n, 5);
	pool_stage_close(&stage);
}

static void retries_take_no_turn_and_are_spread(void **state)
{
	struct pool_stage stage;
	uint32_t n_first[4] = { 0 }, n_retried[4] = { 0 };

	(void)state;
	pool_stage_open(&stage, &turns, 3);
	for (size_t i = 0; i < 300; i++) {
		uint64_t id = pool_stage_pick(&stage);
		n_first[id]++;
		if (id != 1)
			continue;
		pool_tried_add(&stage.tried, id);
		n_retried[pool_stage_pick(&stage)]++;
		stage.tried.n = 0;
	}
	for (size_t id = 1; id <= 3; id++)
		assert_int_equal(n_first[id], 100);
	assert_int_equal(n_retried[2] + n_retried[3], 100);
	assert_in_range(n_retried[2], 30, 70);
	pool_stage_close(&stage);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(heavy_one_is_spread_and_not_bunched),
		cmocka_unit_test(each_gets_its_share_but_for_one_request),
		cmocka_unit_test(retries_take_no_turn_and_are_spread),
		cmocka_unit_test(who_was_down_does_not_catch_up),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
