/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/gtm/policy/bridge.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "gtm/policy/planner_priv.h"

enum { N_BLOCKS = 100, UNMEASURED = 1000 };
#define RULES "steering: {latency: {hold: 0s, exploration_share: 0}, spillover: {lag: 0}}"

/* Of a /20. */
static uint32_t block_ip(uint32_t block)
{
	return NOWHERE + (block << 12);
}

static void measure(struct bridge *b, uint32_t ip, uint32_t dublin_ms, uint32_t paris_ms)
{
	bridge_measure(b, ip, DUBLIN, dublin_ms, 16);
	bridge_measure(b, ip, PARIS, paris_ms, 16);
}

static void load_dublin(struct bridge *b, uint32_t rps)
{
	b->edges[DUBLIN].load_rps[WEB] = rps;
	bridge_pass(b, 10);
}

/* Paris is 2 ms slower than Dublin for the even blocks, and 30 ms for the odd ones. */
static struct bridge *measured_bridge(bool is_reversed)
{
	struct bridge *b = bridge_new(RULES, "");

	for (uint32_t i = 0; i < N_BLOCKS; i++) {
		uint32_t block = is_reversed ? N_BLOCKS - 1 - i : i;

		measure(b, block_ip(block), 10, block % 2 ? 40 : 12);
	}
	load_dublin(b, 0);
	return b;
}

/* Of the /24s in the even or odd blocks. */
static int percent_in(const struct bridge *b, uint32_t parity, int region)
{
	int n = 0;

	for (uint32_t i = 0; i < 16 * N_BLOCKS; i++)
		n += i / 16 % 2 == parity && bridge_region(b, NOWHERE + 256 * i) == region;
	return 100 * n / (8 * N_BLOCKS);
}

static struct client_net resolver_in(uint32_t block)
{
	const struct addr addr =
		addr_from_ip(span_of(&(uint32_t){ htonl(block_ip(block) + 0xf35) }, 4), 0);

	return client_net_of_addr(&addr);
}

static int n_resolvers_moved(const struct bridge *b, uint32_t first, uint32_t n)
{
	int n_moved = 0;

	for (uint32_t block = first; block < first + n; block++) {
		const struct client_net client = resolver_in(block);
		struct steer_answer answer;

		assert_int_equal(steer_choose(b->table, WEB, DNS_TYPE_A, &client, &answer),
				 STEER_CHOSEN);
		n_moved += answer.region != DUBLIN;
	}
	return n_moved;
}

static void networks_that_lose_least_move_first(void **state)
{
	(void)state;
	BRIDGE b = measured_bridge(false);

	assert_in_range(bridge_ask(b, WEB, span_of("\x0a\0\0", 3)).scope_bits, 0, 16);
	load_dublin(b, 1200);
	assert_in_range(percent_in(b, 0, PARIS), 55, 60);
	assert_int_equal(percent_in(b, 1, DUBLIN), 100);
	assert_in_range(n_resolvers_moved(b, 0, N_BLOCKS), 28, 30);
	assert_in_range(bridge_share_pct(b, WEB, DUBLIN), 69, 74); /* most are unmeasured */
	assert_int_equal(bridge_ask(b, WEB, span_of("\x0a\0\0", 3)).scope_bits, 24);
}

static void a_resolver_counts_with_the_networks_around_it(void **state)
{
	(void)state;
	BRIDGE b = bridge_new(RULES, "");

	for (uint32_t i = 0; i < 15; i++)
		measure(b, block_ip(0) + 256 * i, 10, 12);
	for (uint32_t i = 1; i <= 35; i++)
		measure(b, block_ip(i), 10, 30);
	load_dublin(b, 900); /* 9% must move, and the first resolver has 30% */
	assert_int_equal(n_resolvers_moved(b, 0, 36), 0);
	load_dublin(b, 1100);
	assert_int_equal(n_resolvers_moved(b, 0, 1), 1);
	assert_int_equal(n_resolvers_moved(b, 1, 35), 0);
}

static void unmeasured_resolvers_follow_only_large_or_urgent_changes(void **state)
{
	(void)state;
	BRIDGE b = measured_bridge(false);

	load_dublin(b, 1000);
	int n = n_resolvers_moved(b, UNMEASURED, 1000), pct = percent_in(b, 0, PARIS);
	assert_in_range(n, 130, 200);
	load_dublin(b, 920);
	assert_true(percent_in(b, 0, PARIS) > pct);
	assert_int_equal(n_resolvers_moved(b, UNMEASURED, 1000), n);
	load_dublin(b, 1010);
	assert_true(n_resolvers_moved(b, UNMEASURED, 1000) > n + 70);
	n = n_resolvers_moved(b, UNMEASURED, 1000);
	for (int i = 0; i < 4; i++)
		load_dublin(b, 920);
	assert_true(n_resolvers_moved(b, UNMEASURED, 1000) > n);
	load_dublin(b, 100);
	bridge_pass(b, 600);
	assert_int_equal(n_resolvers_moved(b, 0, 2000), 0);
	assert_int_equal(planner_decision(b->pilot)->plans.n, 0);
}

static void gtms_agree_despite_different_loads_and_after_a_restart(void **state)
{
	(void)state;
	BRIDGE a = measured_bridge(false);
	BRIDGE b = measured_bridge(true);

	load_dublin(a, 1200);
	load_dublin(a, 920);
	b->peer = a;
	load_dublin(b, 800);
	b->peer = NULL;
	for (int n_restarts = 0; n_restarts < 2; n_restarts++) {
		for (uint32_t i = 0; i < 32 * N_BLOCKS; i++) {
			assert_int_equal(bridge_region(a, NOWHERE + 256 * i),
					 bridge_region(b, NOWHERE + 256 * i));
			assert_int_equal(n_resolvers_moved(a, i, 1), n_resolvers_moved(b, i, 1));
		}
		bridge_restart(b, 1);
	}
}

static void an_operator_share_holds_for_near_and_far_networks(void **state)
{
	(void)state;
	BRIDGE b = measured_bridge(false);

	b->edges[PARIS].load_rps[WEB] = 900;
	load_dublin(b, 800);
	bridge_order(b, (struct region_override){ .region = "dublin",
						  .kind = OVERRIDE_DRAIN,
						  .to_permille = 430,
						  .duration_s = 600 });
	assert_int_equal(planner_decision(b->pilot)->plans.n, 1);
	assert_in_range(percent_in(b, 0, DUBLIN), 39, 47);
	assert_in_range(percent_in(b, 1, DUBLIN), 39, 47);
}

static void a_failed_region_leaves_the_plan_at_once(void **state)
{
	(void)state;
	BRIDGE b = measured_bridge(false);

	load_dublin(b, 1200);
	b->edges[PARIS].state = MEMBER_DEAD;
	bridge_pass(b, 1);
	assert_int_equal(bridge_share_pct(b, WEB, PARIS), 0);
	assert_true(percent_in(b, 0, VIRGINIA) + percent_in(b, 1, VIRGINIA) >= 50);
}

static void a_full_region_makes_way_and_reported_flows_show_it(void **state)
{
	(void)state;
	BRIDGE b = bridge_new(RULES, "");
	double shares[N_REGIONS * N_REGIONS] = { 0 };

	for (uint32_t i = 0; i < N_BLOCKS; i += 2) {
		measure(b, block_ip(i), 10, 20);
		measure(b, block_ip(i + 1), 40, 10);
		bridge_measure(b, block_ip(i + 1), VIRGINIA, 20, 16);
	}
	b->edges[PARIS].load_rps[WEB] = 700;
	load_dublin(b, 1200);
	assert_int_equal(percent_in(b, 0, VIRGINIA), 0);
	int pct = percent_in(b, 1, VIRGINIA);
	assert_in_range(pct, 28, 36);
	planner_add_shares(b->pilot, WEB, shares);
	assert_in_range((int)(100 * shares[PARIS * N_REGIONS + VIRGINIA]), pct - 1, pct + 1);
}

static void explain_names_the_plan(void **state)
{
	(void)state;
	BRIDGE b = measured_bridge(false);
	const struct client_net client = resolver_in(N_BLOCKS - 2);

	load_dublin(b, 1200);
	json_t *json = steer_explain(b->table, WEB, &client, planner_rtts(b->pilot), b->moment.now);
	CLEANUP(free_drop) char *text = json_dumps(json, 0);
	json_decref(json);
	assert_non_null(strstr(text, "the spill plan assigns this measured network"));
	assert_non_null(strstr(
		text, "paris, after skipping dublin (spillover sends this client elsewhere)"));
	assert_non_null(strstr(text, "\"reason\": \"spillover\""));
	assert_null(strstr(text, "a hash of the subnet"));
}

static void many_different_networks_share_cohorts(void **state)
{
	(void)state;
	BRIDGE b = bridge_new(RULES, "");

	for (uint32_t i = 0; i < 4000; i++) {
		measure(b, block_ip(i), 10, 11 + i % 80);
		bridge_measure(b, block_ip(i), VIRGINIA, 200 + i / 80, 16);
	}
	load_dublin(b, 1200);
	assert_in_range(b->pilot->cohorts->n, MAX_COHORTS / 4, MAX_COHORTS);
	assert_in_range(n_resolvers_moved(b, 0, 4000), 1120, 1180);
	for (uint32_t i = 0; i < 4000; i += 80)
		assert_int_equal(n_resolvers_moved(b, i, 20), 20);
}

static void spillover_follows_the_measured_rtts_between_regions(void **state)
{
	(void)state;
	for (int is_reported = 0; is_reported < 2; is_reported++) {
		BRIDGE b = measured_bridge(false);

		if (is_reported)
			b->edges[SINGAPORE].region_rtts = span_of("\1\6dublin\0\50", 10);
		b->edges[PARIS].state = MEMBER_DEAD;
		bridge_pass(b, 300);
		load_dublin(b, 1200);
		int near = is_reported ? SINGAPORE : VIRGINIA;
		assert_in_range(percent_in(b, 0, near) + percent_in(b, 1, near), 50, 60);
	}
}

/* Dublin spills over the even blocks, and then Paris becomes closer to the odd ones. */
static struct bridge *remeasured_bridge(void)
{
	struct bridge *b = measured_bridge(false);

	bridge_pass(b, 300);
	load_dublin(b, 1200);
	load_dublin(b, 850);
	for (uint32_t block = 0; block < N_BLOCKS; block++)
		measure(b, block_ip(block), 10, block % 2 ? 12 : 40);
	return b;
}

static void a_plan_keeps_its_measurements_for_an_hour_even_across_a_reload(void **state)
{
	(void)state;
	BRIDGE b = remeasured_bridge();

	bridge_pass(b, 1500);
	bridge_reload(b, RULES, "");
	bridge_pass(b, 1500);
	assert_in_range(percent_in(b, 0, PARIS), 55, 60);
	bridge_pass(b, 600);
	assert_in_range(percent_in(b, 1, PARIS), 55, 60);
}

static void a_gtm_follows_a_restarted_peer_to_new_measurements(void **state)
{
	(void)state;
	BRIDGE a = remeasured_bridge();
	BRIDGE b = remeasured_bridge();

	a->peer = b;
	bridge_pass(b, 600);
	bridge_pass(a, 600);
	assert_int_equal(percent_in(a, 1, PARIS), 0);
	bridge_restart(b, 1);
	bridge_pass(a, 30);
	bridge_pass(b, 30);
	assert_in_range(percent_in(a, 1, PARIS), 55, 60);
	for (uint32_t i = 0; i < 16 * N_BLOCKS; i++)
		assert_int_equal(bridge_region(a, NOWHERE + 256 * i),
				 bridge_region(b, NOWHERE + 256 * i));
}

static void gtms_that_counted_different_samples_agree_within_a_minute(void **state)
{
	(void)state;
	BRIDGE a = remeasured_bridge();
	BRIDGE b = remeasured_bridge();

	a->peer = b;
	b->peer = a;
	bridge_restart(b, 0);
	for (uint32_t block = 0; block < N_BLOCKS; block++) {
		measure(a, block_ip(block), 10, 12 + block);
		measure(b, block_ip(block), 10, 12 + block);
	}
	for (int i = 0; i < 60; i++) {
		bridge_pass(a, 1);
		bridge_pass(b, 1);
	}
	assert_int_equal(n_resolvers_moved(a, 0, 20), 20);
	for (uint32_t i = 0; i < 16 * N_BLOCKS; i++)
		assert_int_equal(bridge_region(a, NOWHERE + 256 * i),
				 bridge_region(b, NOWHERE + 256 * i));
}

static void a_peer_with_a_wrong_clock_causes_few_extra_counts(void **state)
{
	(void)state;
	struct client_count count = {
		.slot = 100, .current_slot = 100, .is_in_use = true, .peer_differs = true
	};
	int n_counts = 0;

	for (int64_t s = 3000; s <= 3000 + 3600; s++)
		n_counts += client_count_advance(&count, s * MS_PER_S);
	assert_int_equal(n_counts, 12 + 3);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(networks_that_lose_least_move_first),
		cmocka_unit_test(a_resolver_counts_with_the_networks_around_it),
		cmocka_unit_test(unmeasured_resolvers_follow_only_large_or_urgent_changes),
		cmocka_unit_test(gtms_agree_despite_different_loads_and_after_a_restart),
		cmocka_unit_test(an_operator_share_holds_for_near_and_far_networks),
		cmocka_unit_test(a_failed_region_leaves_the_plan_at_once),
		cmocka_unit_test(a_full_region_makes_way_and_reported_flows_show_it),
		cmocka_unit_test(gtms_that_counted_different_samples_agree_within_a_minute),
		cmocka_unit_test(a_peer_with_a_wrong_clock_causes_few_extra_counts),
		cmocka_unit_test(explain_names_the_plan),
		cmocka_unit_test(many_different_networks_share_cohorts),
		cmocka_unit_test(spillover_follows_the_measured_rtts_between_regions),
		cmocka_unit_test(a_plan_keeps_its_measurements_for_an_hour_even_across_a_reload),
		cmocka_unit_test(a_gtm_follows_a_restarted_peer_to_new_measurements),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
