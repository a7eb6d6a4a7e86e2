/* SPDX-License-Identifier: Apache-2.0
 *
 * test_overload: when requests are turned away, which, and when no more.
 */
#include "edge/guard/load_shed.h"

#include "tests/unit/edge/edge_test.h"

enum { MAX_LAG_US = 20000, TURN_MS = 10, EACH = 20 };

struct play {
	struct load_shed overload;
	struct rng rng;
	mono_t now;
	unsigned let_in[LOAD_SHED_N_PRIORITIES];
};

static struct play play_new(void)
{
	struct play play = { .now = mono_add_ms(MONO_ZERO, 5000) };

	load_shed_init(&play.overload);
	rng_seed(&play.rng, 7);
	return play;
}

/* As many of each priority in each turn. */
static void play_turns(struct play *play, int n, int64_t lag_us)
{
	memset(play->let_in, 0, sizeof(play->let_in));
	for (int turn = 0; turn < n; turn++) {
		play->now = mono_add_ms(play->now, TURN_MS);
		for (int i = 0; i < EACH * LOAD_SHED_N_PRIORITIES; i++) {
			enum load_shed_priority priority = i % LOAD_SHED_N_PRIORITIES;
			play->let_in[priority] +=
				load_shed_admits(&play->overload, priority, lag_us, MAX_LAG_US,
						 play->now, &play->rng);
		}
	}
}

static void all_come_in_while_the_wait_is_short(void **state)
{
	struct play play = play_new();

	(void)state;
	play_turns(&play, 100, MAX_LAG_US);
	assert_int_equal(play.let_in[LOAD_SHED_LOW], 100 * EACH);
}

static void burst_turns_nobody_away(void **state)
{
	struct play play = play_new();

	(void)state;
	for (int i = 0; i < 20; i++) {
		play_turns(&play, 8, 10 * MAX_LAG_US);
		assert_int_equal(play.let_in[LOAD_SHED_LOW], 8 * EACH);
		play_turns(&play, 1, 0);
	}
}

static void one_long_turn_turns_nobody_away(void **state)
{
	struct play play = play_new();

	(void)state;
	play_turns(&play, 1, 0);
	play.now = mono_add_ms(play.now, 3000);
	play_turns(&play, 1, 3000000);
	play_turns(&play, 20, 0);
	assert_int_equal(play.let_in[LOAD_SHED_LOW], 20 * EACH);
}

static void low_priority_goes_first_and_high_last(void **state)
{
	struct play play = play_new();

	(void)state;
	play_turns(&play, 30, 2 * MAX_LAG_US);
	play_turns(&play, 1, 2 * MAX_LAG_US);
	assert_int_equal(play.let_in[LOAD_SHED_HIGH], EACH);
	assert_int_equal(play.let_in[LOAD_SHED_NORMAL], EACH);
	assert_in_range(play.let_in[LOAD_SHED_LOW], 0, EACH - 1);
	play_turns(&play, 50, 2 * MAX_LAG_US);
	play_turns(&play, 1, 2 * MAX_LAG_US);
	assert_int_equal(play.let_in[LOAD_SHED_HIGH], EACH);
	assert_in_range(play.let_in[LOAD_SHED_NORMAL], 0, EACH - 1);
	assert_int_equal(play.let_in[LOAD_SHED_LOW], 0);
}

static void some_come_in_always_and_all_again_when_it_is_over(void **state)
{
	struct play play = play_new();

	(void)state;
	play_turns(&play, 2000, 2 * MAX_LAG_US);
	play_turns(&play, 100, 2 * MAX_LAG_US);
	assert_in_range(play.let_in[LOAD_SHED_HIGH], 1, 100 * EACH / 2);
	play_turns(&play, 600, 0);
	play_turns(&play, 100, 0);
	assert_int_equal(play.let_in[LOAD_SHED_LOW], 100 * EACH);
}

static void who_comes_alone_is_let_in(void **state)
{
	struct play play = play_new();

	(void)state;
	play_turns(&play, 200, 2 * MAX_LAG_US);
	for (int i = 0; i < 100; i++) {
		play.now = mono_add_ms(play.now, 25);
		bool in = load_shed_admits(&play.overload, LOAD_SHED_LOW, 2 * MAX_LAG_US,
					   MAX_LAG_US, play.now, &play.rng);
		assert_true(in || i < 8);
	}
}

static void rest_makes_good(void **state)
{
	struct play play = play_new();

	(void)state;
	play_turns(&play, 2000, 2 * MAX_LAG_US);
	play.now = mono_add_ms(play.now, 10000);
	play_turns(&play, 1, 0);
	assert_int_equal(play.let_in[LOAD_SHED_LOW], EACH);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(all_come_in_while_the_wait_is_short),
		cmocka_unit_test(burst_turns_nobody_away),
		cmocka_unit_test(one_long_turn_turns_nobody_away),
		cmocka_unit_test(low_priority_goes_first_and_high_last),
		cmocka_unit_test(some_come_in_always_and_all_again_when_it_is_over),
		cmocka_unit_test(who_comes_alone_is_let_in),
		cmocka_unit_test(rest_makes_good),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
