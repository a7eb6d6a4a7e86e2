/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/gtm/policy/bridge.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define NO_TRIALS "steering: {latency: {exploration_share: 0}}\n"

static void a_ranking_needs_samples_a_margin_and_time_and_ages_into_geography(void **state)
{
	(void)state;
	BRIDGE b = bridge_new(GEOGRAPHY NO_TRIALS, "");
	const uint32_t few = IRISH + 0x1000, close = IRISH + 0x2000, alone = IRISH + 0x3000;

	for (uint32_t ip = IRISH; ip <= alone; ip += 0x1000) {
		if (ip != alone)
			bridge_measure(b, ip, DUBLIN, 30, 64);
		bridge_measure(b, ip, PARIS, ip == close ? 28 : 20, ip == few ? 4 : 8);
	}
	bridge_pass(b, 290);
	assert_int_equal(bridge_region(b, IRISH), DUBLIN);
	bridge_pass(b, 30);
	assert_int_equal(bridge_region(b, IRISH), PARIS);
	assert_int_equal(bridge_region(b, IRISH + 0xf00), PARIS); /* its resolver, say */
	for (uint32_t ip = few; ip <= alone + 0x1000; ip += 0x1000)
		assert_int_equal(bridge_region(b, ip), DUBLIN);

	bridge_measure(b, IRISH, PARIS, 500, 1); /* of an edge that has started anew */
	bridge_pass(b, 400);
	assert_int_equal(bridge_region(b, IRISH), PARIS);
	bridge_restart(b, 3 * 86400 - 1500);
	assert_int_equal(bridge_region(b, IRISH), PARIS);
	bridge_pass(b, 1500);
	assert_int_equal(bridge_region(b, IRISH), DUBLIN);
	assert_int_equal(rtt_store_counts(planner_rtts(b->pilot)).n_networks, 0);
}

static void measurements_outlast_any_reload(void **state)
{
	(void)state;
	BRIDGE b = bridge_new(NO_TRIALS, "");

	bridge_measure(b, NOWHERE, SINGAPORE, 5, 8);
	bridge_pass(b, 320);
	bridge_reload(b, NO_TRIALS, "ttl: 5s");
	assert_int_equal(bridge_region(b, NOWHERE), SINGAPORE);
	bridge_reload(b, NO_TRIALS, "policy: latency");
	assert_int_equal(bridge_region(b, NOWHERE), SINGAPORE);
}

/* Of so many, those in which the Irish network is sent there. */
static int minutes_at(struct bridge *b, int region, int n_minutes)
{
	int n = 0;

	for (int i = 0; i < n_minutes; i++) {
		b->moment = (struct steer_time){ mono_add_ms(b->moment.now, 59000),
						 b->moment.wall_ms + 59000 };
		bridge_pass(b, 1);
		int its = bridge_ask(b, API, SPAN_LIT("\xc1\x01\x00")).region;
		assert_true(its == region || its == DUBLIN);
		assert_int_equal(bridge_region(b, IRISH), DUBLIN); /* which does not explore */
		n += its == region;
	}
	return n;
}

static void trials_are_few_never_absurd_and_end(void **state)
{
	(void)state;
	BRIDGE b = bridge_new(GEOGRAPHY "steering: {latency: {exploration_share: 0.15}}",
			      "explore: false");

	bridge_measure(b, IRISH, DUBLIN, 30, 64);
	b->edges[PARIS].load_rps[WEB] = 850;
	bridge_pass(b, 60);
	assert_int_equal(minutes_at(b, PARIS, 100), 0);
	b->edges[PARIS].load_rps[WEB] = 0;
	assert_int_equal(minutes_at(b, PARIS, 1300), 2);
	bridge_measure(b, IRISH, DUBLIN, 30, 64);
	bridge_measure(b, IRISH, PARIS, 40, 8);
	assert_int_equal(minutes_at(b, PARIS, 500), 0);
}

static void memory_is_bounded_and_half_of_it_is_for_those_who_count(void **state)
{
	(void)state;
	BRIDGE b = bridge_new("steering: {latency: {max_networks: 100}}", "");

	for (uint32_t i = 0; i < 400; i++) {
		bridge_measure(b, NOWHERE + 256 * i, PARIS, 20, i < 200 ? 1 : 8);
		assert_in_range(rtt_store_counts(planner_rtts(b->pilot)).n_networks, 1,
				i < 200 ? 50 : 100);
	}
	assert_int_equal(rtt_store_counts(planner_rtts(b->pilot)).n_networks, 100);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_ranking_needs_samples_a_margin_and_time_and_ages_into_geography),
		cmocka_unit_test(measurements_outlast_any_reload),
		cmocka_unit_test(trials_are_few_never_absurd_and_end),
		cmocka_unit_test(memory_is_bounded_and_half_of_it_is_for_those_who_count),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
