/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/balance/pick_random_two: the better of two drawn by weight.
 */
#include "tests/unit/edge/balance/pool_stage.h"

static const struct pool_setup two = { .policy = POOL_RANDOM_TWO, .seed = 7 };

static void shares_follow_the_weights_when_all_are_alike(void **state)
{
	struct pool_stage stage;
	unsigned n[4] = { 0 };

	(void)state;
	pool_stage_open(&stage, &two, 3);
	for (size_t i = 0; i < 9000; i++)
		n[pool_stage_pick(&stage)]++;
	for (size_t i = 1; i < 4; i++)
		assert_in_range(n[i], 2700, 3300);
	pool_stage_close(&stage);
}

static void of_two_the_slow_one_gets_nothing(void **state)
{
	struct pool_stage stage;

	(void)state;
	pool_stage_open(&stage, &two, 2);
	origin_stats_latency(stage.members[0].stats, 100000, stage.now);
	origin_stats_latency(stage.members[1].stats, 1000, stage.now);
	for (size_t i = 0; i < 100; i++)
		assert_int_equal(pool_stage_pick(&stage), 2);
	pool_stage_close(&stage);
}

static void fast_one_with_too_much_in_hand_is_the_worse_one(void **state)
{
	struct pool_stage stage;

	(void)state;
	pool_stage_open(&stage, &two, 2);
	origin_stats_latency(stage.members[0].stats, 1000, stage.now);
	origin_stats_latency(stage.members[1].stats, 2000, stage.now);
	assert_int_equal(pool_stage_pick(&stage), 1);
	for (size_t i = 0; i < 3; i++)
		origin_stats_enter(stage.members[0].stats, 0);
	assert_int_equal(pool_stage_pick(&stage), 2);
	pool_stage_close(&stage);
}

static void slow_one_is_forgiven_in_time(void **state)
{
	struct pool_stage stage;

	(void)state;
	pool_stage_open(&stage, &two, 2);
	origin_stats_latency(stage.members[0].stats, 100000, stage.now);
	origin_stats_latency(stage.members[1].stats, 1000, stage.now);
	assert_int_equal(pool_stage_pick(&stage), 2);
	stage.now.ns += 60 * 1000 * NS_PER_MS;
	origin_stats_latency(stage.members[1].stats, 1000, stage.now);
	assert_int_equal(pool_stage_pick(&stage), 1);
	pool_stage_close(&stage);
}

static void one_that_fails_fast_does_not_draw_all(void **state)
{
	struct pool_stage stage;
	struct pool_pick pick;

	(void)state;
	pool_stage_open(&stage, &two, 1);
	origin_stats_latency(stage.members[0].stats, 5000, stage.now);
	assert_int_equal(pool_stage_take(&stage, &pick), POOL_PICKED);
	pool_on_response(&pick, 503, 10, stage.now);
	pool_done(&pick, POOL_STATUS);
	assert_int_equal(origin_stats_latency_us(stage.members[0].stats, stage.now), 5000);
	pool_stage_close(&stage);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(shares_follow_the_weights_when_all_are_alike),
		cmocka_unit_test(of_two_the_slow_one_gets_nothing),
		cmocka_unit_test(fast_one_with_too_much_in_hand_is_the_worse_one),
		cmocka_unit_test(slow_one_is_forgiven_in_time),
		cmocka_unit_test(one_that_fails_fast_does_not_draw_all),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
