/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/gtm/policy/bridge.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

/* Dublin is far too full, and Paris has room for 220 to 280 more. */
static void crowd(struct bridge *b, uint32_t each_rps)
{
	b->edges[DUBLIN].load_rps[WEB] = b->edges[DUBLIN].load_rps[API] = each_rps;
	b->edges[PARIS].load_rps[WEB] = 600;
}

static int sent_rps(const struct bridge *b, int region)
{
	return 8 * (bridge_share_pct(b, WEB, region) + bridge_share_pct(b, API, region));
}

static void two_services_are_not_promised_the_same_room(void **state)
{
	(void)state;
	BRIDGE b = bridge_new("", "");

	crowd(b, 800);
	bridge_pass(b, 10);
	assert_in_range(sent_rps(b, DUBLIN), 800, 880);
	assert_in_range(sent_rps(b, PARIS), 190, 280);
	assert_in_range(sent_rps(b, VIRGINIA), 480, 600);
}

static void nor_is_it_by_two_gtms_whose_views_differ(void **state)
{
	(void)state;
	BRIDGE a = bridge_new("", "");
	BRIDGE b = bridge_new("", "");

	a->peer = b;
	b->peer = a;
	crowd(a, 800);
	crowd(b, 700);
	b->edges[PARIS].load_rps[WEB] = 100;
	for (int i = 0; i < 13; i++) {
		bridge_pass(b, 1);
		bridge_pass(a, 1);
	}
	for (uint32_t i = 0; i < 1000; i++)
		assert_int_equal(bridge_region(a, NOWHERE + 256 * i),
				 bridge_region(b, NOWHERE + 256 * i));
	assert_in_range(sent_rps(b, PARIS), 100, 280);
	assert_in_range(sent_rps(b, DUBLIN), 700, 1000); /* as he who was first has it */
}

static void a_lost_region_fills_its_neighbour_no_further_than_is_good(void **state)
{
	(void)state;
	BRIDGE b = bridge_new("", "");

	b->edges[DUBLIN].load_rps[WEB] = b->edges[PARIS].load_rps[WEB] = 600;
	bridge_pass(b, 15);
	b->edges[DUBLIN].state = MEMBER_DEAD;
	bridge_pass(b, 1);
	assert_in_range(6 * bridge_share_pct(b, WEB, PARIS), 200, 280);
}

static void who_has_moved_stays_until_there_is_room_and_a_pin_never_moves(void **state)
{
	(void)state;
	BRIDGE b = bridge_new("steering: {pins: [{clients: [193.1.0.0/16], regions: [dublin]}], "
			      "spillover: {lag: 0}}",
			      "");

	b->edges[DUBLIN].load_rps[WEB] = 1640;
	bridge_pass(b, 10);
	b->edges[DUBLIN].load_rps[WEB] = b->edges[PARIS].load_rps[WEB] = 750;
	bridge_pass(b, 600);
	bridge_restart(b, 5);
	assert_in_range(bridge_share_pct(b, WEB, DUBLIN), 50, 55);
	for (uint32_t i = 0; i < 256; i++)
		assert_int_equal(bridge_region(b, IRISH + 256 * i), DUBLIN);
	b->edges[DUBLIN].load_rps[WEB] = 300;
	bridge_pass(b, 600);
	assert_int_equal(bridge_share_pct(b, WEB, DUBLIN), 100);
}

/* Returns the share that Dublin keeps, if `followed_pct` of the moved clients leave within a TTL.
 */
static int kept_pct_after_a_ttl(uint32_t followed_pct, bool has_keep_alive)
{
	BRIDGE b = bridge_new("", "");

	b->edges[PARIS].says_no_capacity = true;
	b->edges[DUBLIN].load_rps[WEB] = 1640;
	bridge_pass(b, 10);
	if (has_keep_alive)
		planner_expect_keep_alive(b->pilot, WEB, b->moment.now);
	uint32_t moved_rps = 1640 * (100 - (uint32_t)bridge_share_pct(b, WEB, DUBLIN)) / 100;
	for (uint32_t i = 1; i <= 30; i++) {
		b->edges[PARIS].load_rps[WEB] = moved_rps * followed_pct / 100 * i / 30;
		b->edges[DUBLIN].load_rps[WEB] = 1640 - b->edges[PARIS].load_rps[WEB];
		bridge_pass(b, 1);
	}
	return bridge_share_pct(b, WEB, DUBLIN);
}

static void keep_alive_clients_get_time_to_follow(void **state)
{
	(void)state;
	assert_in_range(kept_pct_after_a_ttl(0, true), 48, 55);
	assert_in_range(kept_pct_after_a_ttl(50, true), 48, 55);
	assert_in_range(kept_pct_after_a_ttl(0, false), 0, 47);
}

/* What the first step brings, if after a crowd Dublin has so much. */
static uint32_t taken_back_rps(uint32_t load_rps)
{
	BRIDGE b = bridge_new("steering: {spillover: {lag: 0}}", "");

	b->edges[DUBLIN].load_rps[WEB] = 1640;
	bridge_pass(b, 10);
	b->edges[DUBLIN].load_rps[WEB] = load_rps;
	uint32_t kept = bridge_standing(b, DUBLIN)->admits.own_permille;
	bridge_pass(b, 65);
	return load_rps * bridge_standing(b, DUBLIN)->admits.own_permille / kept - load_rps;
}

static void steps_back_get_smaller_as_a_region_fills(void **state)
{
	(void)state;
	assert_in_range(taken_back_rps(600), 45, 50);
	assert_in_range(taken_back_rps(710), 5, 10);
}

static void when_all_are_full_everybody_gets_the_nearest(void **state)
{
	(void)state;
	BRIDGE b = bridge_new("", "");

	for (int i = 0; i < N_REGIONS; i++)
		b->edges[i].load_rps[WEB] = 1200;
	bridge_pass(b, 100);
	assert_int_equal(bridge_share_pct(b, WEB, DUBLIN), 100);
}

static void one_edge_without_a_limit_does_not_lift_that_of_its_region(void **state)
{
	(void)state;
	BRIDGE b = bridge_new("", "");

	b->has_second = b->edges[SECOND].says_no_capacity = true;
	b->edges[DUBLIN].load_rps[WEB] = b->edges[SECOND].load_rps[WEB] = 1640; /* equal weights */
	bridge_pass(b, 10);
	assert_in_range(bridge_share_pct(b, WEB, DUBLIN), 48, 55);
}

static void a_flood_that_is_over_keeps_no_gate_shut(void **state)
{
	(void)state;
	BRIDGE b = bridge_new("", "");

	b->edges[PARIS].says_no_capacity = true;
	b->edges[DUBLIN].load_rps[WEB] = 100000;
	bridge_pass(b, 60);
	for (int i = 0; i < 90; i++) {
		b->edges[DUBLIN].load_rps[WEB] =
			bridge_standing(b, DUBLIN)->admits.own_permille / 2;
		bridge_pass(b, 10);
	}
	assert_int_equal(bridge_share_pct(b, WEB, DUBLIN), 100);
}

static void nor_does_a_metric_that_idles_at_half(void **state)
{
	(void)state;
	BRIDGE b = bridge_new("", "");

	b->edges[DUBLIN].load_rps[WEB] = 500;
	bridge_pass(b, 20);
	for (int i = 0; i < 150; i++) {
		b->edges[DUBLIN].busy_permille = i < 30 ? 2000 : 500;
		b->edges[DUBLIN].load_rps[WEB] =
			bridge_standing(b, DUBLIN)->admits.own_permille / 2;
		bridge_pass(b, 10);
	}
	assert_int_equal(bridge_share_pct(b, WEB, DUBLIN), 100);
}

static void a_narrow_gate_closes_further_after_a_restart(void **state)
{
	(void)state;
	BRIDGE b = bridge_new("", "");

	b->edges[PARIS].says_no_capacity = true;
	b->edges[DUBLIN].load_rps[WEB] = 4400;
	bridge_pass(b, 10);
	assert_in_range(bridge_share_pct(b, WEB, DUBLIN), 18, 22);
	b->edges[DUBLIN].load_rps[WEB] = 1700;
	bridge_restart(b, 1);
	assert_in_range(bridge_share_pct(b, WEB, DUBLIN), 6, 12);
}

static void gates_outlast_a_second_restart_and_are_told_after_one(void **state)
{
	(void)state;
	BRIDGE b = bridge_new("", "");
	BRIDGE other = bridge_new("", "");

	b->edges[DUBLIN].load_rps[WEB] = 1640;
	bridge_pass(b, 10);
	b->edges[DUBLIN].load_rps[WEB] = 800;
	bridge_restart(b, 1);
	bridge_restart(b, 1);
	other->peer = b;
	bridge_pass(other, 1);
	assert_in_range(bridge_share_pct(other, WEB, DUBLIN), 48, 55);
}

static void a_name_with_few_regions_takes_no_gate_from_the_others(void **state)
{
	(void)state;
	BRIDGE b = bridge_new("", "regions: [dublin]}, "
				  "{name: eu.test, service: web, regions: [dublin, paris]}, "
				  "{name: far.test, service: web, regions: [virginia, singapore]");

	b->edges[DUBLIN].load_rps[WEB] = b->edges[VIRGINIA].load_rps[WEB] = 1200;
	bridge_pass(b, 10);
	assert_in_range(bridge_share_pct(b, WEB + 1, DUBLIN), 66, 75);
	assert_in_range(bridge_share_pct(b, WEB + 2, VIRGINIA), 66, 75);
}

static void a_flood_or_a_lie_at_one_region_overfills_no_other(void **state)
{
	(void)state;
	BRIDGE b = bridge_new("", "");

	b->edges[SINGAPORE].load_rps[WEB] = 20000;
	for (int i = 0; i < 30; i++) {
		for (int region = DUBLIN; region <= VIRGINIA; region++)
			b->edges[region].load_rps[WEB] =
				15 * (uint32_t)bridge_share_pct(b, WEB, region);
		bridge_pass(b, 10);
	}
	for (int region = DUBLIN; region <= VIRGINIA; region++)
		assert_in_range(b->edges[region].load_rps[WEB], 0,
				1030); /* to the brim, not beyond */
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(two_services_are_not_promised_the_same_room),
		cmocka_unit_test(nor_is_it_by_two_gtms_whose_views_differ),
		cmocka_unit_test(a_lost_region_fills_its_neighbour_no_further_than_is_good),
		cmocka_unit_test(who_has_moved_stays_until_there_is_room_and_a_pin_never_moves),
		cmocka_unit_test(keep_alive_clients_get_time_to_follow),
		cmocka_unit_test(steps_back_get_smaller_as_a_region_fills),
		cmocka_unit_test(when_all_are_full_everybody_gets_the_nearest),
		cmocka_unit_test(one_edge_without_a_limit_does_not_lift_that_of_its_region),
		cmocka_unit_test(a_flood_that_is_over_keeps_no_gate_shut),
		cmocka_unit_test(nor_does_a_metric_that_idles_at_half),
		cmocka_unit_test(a_narrow_gate_closes_further_after_a_restart),
		cmocka_unit_test(gates_outlast_a_second_restart_and_are_told_after_one),
		cmocka_unit_test(a_name_with_few_regions_takes_no_gate_from_the_others),
		cmocka_unit_test(a_flood_or_a_lie_at_one_region_overfills_no_other),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
