/* SPDX-License-Identifier: Apache-2.0
 *
 * nested_health: trees over names with edges, in virtual time.
 */
#include "gtm/health/nested_health.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "gtm/forecast/what_if_forecast.h"
#include "tests/unit/gtm/policy/bridge.h"

enum { TOP = N_SERVICES, MIDDLE };

/* `hop` is the steered name that the zone's record at hop.test leads to. */
static void set_hop(struct bridge *bridge, int32_t hop)
{
	struct target all[] = { { .name = SPAN_LIT("\3api\4test\0"), .steer = API },
				{ .name = SPAN_LIT("\3mid\4test\0"), .steer = MIDDLE },
				{ .name = SPAN_LIT("\3hop\4test\0"), .steer = hop } };
	struct target_set *targets = NULL;

	for (size_t i = 0; i < ARRAY_LEN(all); i++) {
		all[i].families[TARGET_IPV4].state = all[i].families[TARGET_IPV6].state =
			TARGET_STEERED;
		assert_int_equal(target_set_add(&targets, &all[i]), 0);
	}
	planner_set_targets(bridge->pilot, targets);
	target_set_unref(targets);
	bridge_pass(bridge, 200);
}

/* top -> mid -> www, which has the keys `www`; or else top -> api. */
static struct bridge *tree_new(const char *www)
{
	char text[512];

	snprintf(text, sizeof(text),
		 "%s}, {name: top.test, policy: failover, endpoints: {virginia: [mid.test], "
		 "singapore: [api.test]}},"
		 "{name: mid.test, policy: failover, endpoints: {virginia: [hop.test]}",
		 www);
	struct bridge *bridge =
		bridge_new("state_directory: state\nsteering: {health: {slow_start: 0s}}", text);
	set_hop(bridge, WEB);
	return bridge;
}

static int top_region(const struct bridge *bridge)
{
	return bridge_ask(bridge, TOP, SPAN_LIT("\12\0\0")).region;
}

static void set_health(struct bridge *bridge, int edge, size_t service, enum health_state health,
		       int seconds)
{
	bridge->edges[edge].health[service] = health;
	bridge_pass(bridge, seconds);
}

static void failover_takes_one_step_and_failback_one_delay(void **state)
{
	BRIDGE bridge = tree_new("regions: [dublin, paris]");

	(void)state;
	set_health(bridge, DUBLIN, WEB, HEALTH_DOWN, 100);
	assert_int_equal(top_region(bridge), VIRGINIA);
	set_health(bridge, PARIS, WEB, HEALTH_DOWN, 1);
	assert_int_equal(top_region(bridge), SINGAPORE);
	set_health(bridge, PARIS, WEB, HEALTH_UP, 9);
	assert_int_equal(top_region(bridge), SINGAPORE);
	bridge_pass(bridge, 2);
	assert_int_equal(top_region(bridge), VIRGINIA);
}

static void fenced_clients_return_at_once_even_to_a_flapping_name(void **state)
{
	BRIDGE bridge = tree_new("regions: [dublin], overrides: [{clients: [0.0.0.0/0], "
				 "regions: [dublin], strict: true}]");

	(void)state;
	for (int i = 0; i < 6; i++) {
		set_health(bridge, DUBLIN, WEB, HEALTH_DOWN, 5);
		set_health(bridge, DUBLIN, WEB, HEALTH_UP, 1);
		assert_int_equal(bridge_share_pct(bridge, TOP, VIRGINIA), 100);
	}
}

static void depends_on_and_overrides_reach_the_top(void **state)
{
	BRIDGE bridge = tree_new("regions: [dublin], depends_on: [api]");

	(void)state;
	set_health(bridge, DUBLIN, API, HEALTH_DOWN, 1);
	assert_int_equal(top_region(bridge), SINGAPORE);
	bridge_order(bridge, (struct region_override){ "dublin", "web", .kind = OVERRIDE_UP,
						       .to_permille = ALL_PERMILLE });
	bridge_pass(bridge, 31);
	assert_int_equal(top_region(bridge), VIRGINIA);
}

static void failing_open_avoids_a_drained_name(void **state)
{
	BRIDGE bridge = tree_new("regions: [dublin]");

	(void)state;
	bridge_order(bridge, (struct region_override){ "dublin", .kind = OVERRIDE_DRAIN });
	assert_int_equal(top_region(bridge), SINGAPORE);
	for (int i = 0; i < N_REGIONS; i++)
		set_health(bridge, i, API, HEALTH_DOWN, 1);
	assert_int_equal(top_region(bridge), SINGAPORE);
	set_health(bridge, DUBLIN, WEB, HEALTH_DOWN, 1);
	bridge_order(bridge, (struct region_override){ "dublin", .kind = OVERRIDE_CLEAR,
						       .to_permille = ALL_PERMILLE });
	assert_int_equal(top_region(bridge), VIRGINIA);
}

static void a_held_primary_does_not_keep_its_name_up(void **state)
{
	BRIDGE bridge = tree_new("regions: [dublin, paris], policy: failover, failback: manual");

	(void)state;
	set_health(bridge, DUBLIN, WEB, HEALTH_DOWN, 1);
	assert_int_equal(top_region(bridge), VIRGINIA);
	bridge_pass(bridge, 60);
	set_health(bridge, DUBLIN, WEB, HEALTH_UP, 1);
	set_health(bridge, PARIS, WEB, HEALTH_DOWN, 1);
	assert_int_equal(top_region(bridge), SINGAPORE);
}

static void a_loop_from_a_zone_transfer_is_avoided_while_it_lasts(void **state)
{
	BRIDGE bridge = tree_new("regions: [dublin]");

	(void)state;
	set_hop(bridge, TOP);
	assert_int_equal(top_region(bridge), SINGAPORE);
	set_hop(bridge, MIDDLE);
	assert_int_equal(top_region(bridge), SINGAPORE);
	set_hop(bridge, WEB);
	assert_int_equal(top_region(bridge), VIRGINIA);
}

static void sum_moves_of_top(const struct forecast_move *move, void *rps)
{
	if (strcmp(move->service, "top.test") == 0 && move->to == SINGAPORE)
		*(double *)rps += move->rps;
}

static void a_forecast_moves_load_to_the_other_branch(void **state)
{
	BRIDGE bridge = tree_new("regions: [dublin]");
	double moved_rps = 0;
	struct forecast forecast = { .service = "",
				     .on_move = sum_moves_of_top,
				     .arg = &moved_rps };

	(void)state;
	bridge->edges[DUBLIN].load_rps[WEB] = 600;
	bridge->edges[PARIS].load_rps[API] = 500;
	bridge_pass(bridge, 60);
	forecast.views[FORECAST_NOW] = bridge_view(bridge);
	bridge->edges[DUBLIN].draining = true;
	forecast.views[FORECAST_AFTER] = bridge_view(bridge);
	assert_int_equal(forecast_make(&forecast, bridge->pilot, bridge->moment), 0);
	assert_in_range((int)moved_rps, 599, 600);
	assert_in_range((int)forecast.regions[FORECAST_AFTER][PARIS].usage.load_rps, 1099, 1100);
	assert_int_equal((int)forecast.regions[FORECAST_AFTER][DUBLIN].usage.load_rps, 0);
	for (size_t i = 0; i < N_FORECAST_TIMES; i++)
		view_unref(forecast.views[i]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(failover_takes_one_step_and_failback_one_delay),
		cmocka_unit_test(fenced_clients_return_at_once_even_to_a_flapping_name),
		cmocka_unit_test(depends_on_and_overrides_reach_the_top),
		cmocka_unit_test(failing_open_avoids_a_drained_name),
		cmocka_unit_test(a_held_primary_does_not_keep_its_name_up),
		cmocka_unit_test(a_loop_from_a_zone_transfer_is_avoided_while_it_lasts),
		cmocka_unit_test(a_forecast_moves_load_to_the_other_branch),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
