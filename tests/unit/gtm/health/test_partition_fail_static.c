/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/gtm/policy/bridge.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void who_loses_most_one_by_one_goes_back_to_what_he_knew(void **state)
{
	(void)state;
	BRIDGE b = bridge_new("", "");

	for (int i = 0; i < N_REGIONS; i++)
		b->edges[i].load_rps[WEB] = 600;
	bridge_pass(b, 20);
	for (int i = DUBLIN; i <= VIRGINIA; i++) {
		b->edges[i].state = MEMBER_DEAD;
		bridge_pass(b, 20);
		assert_int_equal(bridge_share_pct(b, WEB, DUBLIN), i < VIRGINIA ? 0 : 100);
	}
	bridge_pass(b, 3600);
	assert_int_equal(bridge_share_pct(b, WEB, DUBLIN), 100);
	assert_null(bridge_standing(b, VIRGINIA)->why_limited);
	b->edges[PARIS].state = b->edges[VIRGINIA].state = MEMBER_ALIVE;
	bridge_pass(b, 5);
	assert_int_equal(bridge_share_pct(b, WEB, DUBLIN),
			 100); /* it may be the last to be heard again */
	bridge_pass(b, 15);
	assert_int_equal(bridge_share_pct(b, WEB, DUBLIN), 0);
}

static void who_hears_nobody_takes_nothing_out_and_nothing_in(void **state)
{
	(void)state;
	BRIDGE b = bridge_new("", "");

	b->edges[DUBLIN].health[WEB] = HEALTH_DOWN;
	bridge_pass(b, 1);
	b->is_deaf = true;
	for (int i = 0; i < N_REGIONS; i++) {
		b->edges[i].state = MEMBER_DEAD;
		bridge_pass(b, 200);
		assert_int_equal(bridge_share_pct(b, WEB, PARIS), 100);
	}
}

static void processes_that_have_ended_are_no_partition(void **state)
{
	(void)state;
	BRIDGE b = bridge_new("", "");

	for (int i = DUBLIN; i <= VIRGINIA; i++)
		b->edges[i] = (struct bridge_edge){ .state = MEMBER_DEAD, .was_refused = true };
	bridge_pass(b, 1);
	assert_int_equal(bridge_region(b, NOWHERE), SINGAPORE);
}

static void a_region_that_says_goodbye_brings_no_silent_one_back(void **state)
{
	(void)state;
	BRIDGE b = bridge_new("", "");

	b->edges[DUBLIN].state = b->edges[PARIS].state = MEMBER_DEAD;
	bridge_pass(b, 60);
	b->edges[VIRGINIA].state = MEMBER_LEFT;
	bridge_pass(b, 600);
	assert_int_equal(bridge_share_pct(b, WEB, SINGAPORE), 100);
}

static void where_some_edge_is_always_lost_he_does_not_go_back_for_hours(void **state)
{
	(void)state;
	BRIDGE b = bridge_new("steering: {spillover: {lag: 0}}", "");

	b->has_second = true;
	bridge_pass(b, 1);
	for (int i = 0; i < 10; i++) {
		b->edges[SECOND].state = i % 2 ? MEMBER_ALIVE : MEMBER_DEAD;
		b->edges[SINGAPORE].state = i % 2 ? MEMBER_DEAD : MEMBER_ALIVE;
		b->edges[PARIS].load_rps[WEB] = i ? 800 : 1640;
		bridge_pass(b, i ? 100 : 10);
	}
	b->is_deaf = true;
	bridge_pass(b, 1);
	assert_in_range(bridge_standing(b, PARIS)->admits.own_permille, 480, 550);
}

static void when_all_edges_have_left_the_answer_is_the_fallback(void **state)
{
	(void)state;
	BRIDGE b = bridge_new("fallback: {www.test: [192.0.2.1]}", "");

	for (int i = 0; i < N_REGIONS; i++)
		b->edges[i].state = MEMBER_LEFT;
	bridge_pass(b, 1);
	assert_int_equal(bridge_region(b, NOWHERE), -1);
}

static void a_restarted_gtm_removes_a_region_that_others_report_dead(void **state)
{
	(void)state;
	for (int n_dead = 1; n_dead <= 3; n_dead += 2) { /* with 3, it is cut off */
		BRIDGE b = bridge_new("", "");

		for (int i = 0; i < N_REGIONS; i++)
			b->edges[i].is_cached = true;
		bridge_restart(b, 60);
		bridge_pass(b, 1);
		assert_int_equal(bridge_share_pct(b, WEB, DUBLIN), 100);
		for (int i = 0; i < N_REGIONS; i++) {
			b->edges[i].is_cached = false;
			b->edges[i].state = i < n_dead ? MEMBER_DEAD : MEMBER_ALIVE;
		}
		bridge_pass(b, 1);
		assert_int_equal(bridge_share_pct(b, WEB, DUBLIN), n_dead == 1 ? 0 : 100);
		bridge_pass(b, 30);
		b->edges[PARIS].state = b->edges[VIRGINIA].state = MEMBER_ALIVE;
		bridge_pass(b, 1);
		assert_int_equal(bridge_share_pct(b, WEB, DUBLIN), n_dead == 1 ? 0 : 100);
	}
}

static int count_answers_with(const struct bridge *b, int edge)
{
	int n = 0;

	for (uint8_t i = 0; i < 100; i++) {
		const struct rrset_wire *record =
			bridge_ask(b, WEB, span_of((uint8_t[]){ 10, 0, i }, 3)).records[0];

		n += record->bytes[record->len - 1] == edge;
	}
	return n;
}

static void the_last_known_state_omits_a_forgotten_edge(void **state)
{
	(void)state;
	BRIDGE b = bridge_new("", "");

	b->has_second = true;
	bridge_pass(b, 600);
	b->is_deaf = true;
	for (int i = 0; i <= SECOND; i++)
		b->edges[i].state = MEMBER_DEAD;
	bridge_pass(b, 10);
	assert_in_range(count_answers_with(b, SECOND), 20, 80);
	b->forgets_last_edge = true;
	bridge_pass(b, 1);
	assert_int_equal(count_answers_with(b, DUBLIN), 100);
}

static void a_region_that_only_probes_reach_omits_a_forgotten_edge(void **state)
{
	(void)state;
	BRIDGE b = bridge_new("", "");

	b->has_second = true;
	bridge_pass_probes(b);
	bridge_pass(b, 600);
	b->edges[DUBLIN].state = b->edges[SECOND].state = MEMBER_DEAD;
	bridge_pass(b, 10);
	assert_in_range(count_answers_with(b, SECOND), 20, 80);
	b->forgets_last_edge = true;
	bridge_pass(b, 1);
	assert_int_equal(count_answers_with(b, DUBLIN), 100);
}

static void the_last_known_state_omits_an_edge_that_died_before_a_restart(void **state)
{
	(void)state;
	for (int after_s = 2; after_s <= 30; after_s += 28) { /* 2: one partition causes both */
		BRIDGE b = bridge_new("", "");

		b->has_second = true;
		for (int i = 0; i <= SECOND; i++)
			b->edges[i].is_cached = true;
		bridge_restart(b, 60);
		bridge_pass(b, 1);
		for (int i = 0; i <= SECOND; i++)
			b->edges[i].is_cached = false;
		b->edges[SECOND].state = MEMBER_DEAD;
		bridge_pass(b, after_s);
		b->is_deaf = true;
		bridge_pass(b, 1);
		assert_int_equal(count_answers_with(b, SECOND) > 0, after_s == 2);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(who_loses_most_one_by_one_goes_back_to_what_he_knew),
		cmocka_unit_test(who_hears_nobody_takes_nothing_out_and_nothing_in),
		cmocka_unit_test(processes_that_have_ended_are_no_partition),
		cmocka_unit_test(a_region_that_says_goodbye_brings_no_silent_one_back),
		cmocka_unit_test(where_some_edge_is_always_lost_he_does_not_go_back_for_hours),
		cmocka_unit_test(when_all_edges_have_left_the_answer_is_the_fallback),
		cmocka_unit_test(a_restarted_gtm_removes_a_region_that_others_report_dead),
		cmocka_unit_test(the_last_known_state_omits_a_forgotten_edge),
		cmocka_unit_test(a_region_that_only_probes_reach_omits_a_forgotten_edge),
		cmocka_unit_test(the_last_known_state_omits_an_edge_that_died_before_a_restart),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
