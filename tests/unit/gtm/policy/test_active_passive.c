/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/policy/active_passive.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "cluster/records/rescue_record.h"
#include "tests/unit/gtm/policy/bridge.h"

#define TOP       "state_directory: /var/lib/meridian-gtm"
#define AUTOMATIC "policy: failover, regions: [dublin, paris]"
#define MANUAL    "policy: failover, failback: manual, regions: "
#define TWO       MANUAL "[dublin, paris]"
#define THREE     MANUAL "[dublin, paris, virginia]"

static void assert_rescue_goes_to(const struct bridge *b, int active)
{
	const struct steer_conf *conf = &b->steering->conf;
	CLEANUP(arena_fini) struct arena arena;

	arena_init(&arena, 1 << 20);
	for (size_t i = 0; i < conf->names[WEB].n_regions; i++) {
		uint8_t region = conf->names[WEB].regions[i];
		struct rescue_row *rows;
		size_t n;

		assert_true(rescue_unpack(planner_record(b->pilot, RECORD_RESCUE_TARGETS),
					  conf->regions[region].name, &arena, &rows, &n));
		rows += n > 1 && strcmp(rows[0].service, RESCUE_KEEP_PREFIX) == 0;
		assert_string_equal(rows[0].service, "web");
		assert_int_equal(rescue_row_is_passive(rows), region != active);
		assert_int_equal(rows[0].n_targets, 1);
		assert_string_equal(rows[0].targets[0].region, conf->regions[active].name);
	}
}

/* Checks each second that DNS and rescue use a single region, and returns the last one. */
static int pass(struct bridge *b, int seconds)
{
	while (seconds-- > 0) {
		bridge_pass(b, 1);
		int active = bridge_region(b, NOWHERE);
		for (uint32_t i = 1; i < 100; i++)
			assert_int_equal(bridge_region(b, NOWHERE + 256 * i), active);
		assert_rescue_goes_to(b, active);
	}
	return bridge_region(b, NOWHERE);
}

static int fail_for(struct bridge *b, int region, int seconds)
{
	b->edges[region].health[WEB] = HEALTH_DOWN;
	int active = pass(b, seconds);
	b->edges[region].health[WEB] = HEALTH_UP;
	assert_int_equal(pass(b, 1), active);
	return active;
}

static void move_to(struct bridge *b, uint8_t region)
{
	assert_null(active_passive_obstacle(b->pilot, WEB, region));
	active_passive_move(b->pilot, WEB, region, b->moment);
	assert_int_equal(pass(b, 1), region);
}

static void clients_return_only_by_command_and_all_at_once(void **state)
{
	(void)state;
	BRIDGE b = bridge_new(TOP, TWO);

	assert_int_equal(fail_for(b, DUBLIN, 5), DUBLIN);
	for (int i = 0; i < 5; i++) { /* often enough for flap damping */
		assert_int_equal(fail_for(b, DUBLIN, 6), PARIS);
		assert_int_equal(pass(b, i ? 1 : 300), PARIS);
		move_to(b, DUBLIN);
	}
	assert_true(bridge_standing(b, PARIS)->is_up);
}

static void failover_goes_only_down_the_list(void **state)
{
	(void)state;
	BRIDGE b = bridge_new(TOP, THREE);

	assert_int_equal(fail_for(b, DUBLIN, 6), PARIS);
	assert_int_equal(fail_for(b, PARIS, 6), VIRGINIA);
	assert_int_equal(fail_for(b, VIRGINIA, 200), VIRGINIA);
	move_to(b, PARIS);
}

static void a_crashed_edge_may_finish_its_first_health_checks(void **state)
{
	(void)state;
	BRIDGE b = bridge_new(TOP, TWO);

	b->edges[DUBLIN].state = MEMBER_DEAD;
	b->edges[DUBLIN].was_refused = true;
	pass(b, 3);
	b->edges[DUBLIN] = (struct bridge_edge){ .health = { HEALTH_UNKNOWN, HEALTH_UNKNOWN } };
	assert_int_equal(pass(b, 17), DUBLIN);
	assert_int_equal(pass(b, 1), PARIS);
}

static void a_graceful_restart_has_twenty_seconds(void **state)
{
	(void)state;
	BRIDGE b = bridge_new(TOP, TWO);

	b->edges[DUBLIN].draining = true;
	assert_int_equal(pass(b, 6), DUBLIN);
	b->edges[DUBLIN].state = MEMBER_LEFT;
	bridge_pass(b, 14);
	assert_int_equal(active_passive_region(b->pilot, WEB), DUBLIN);
	assert_int_equal(pass(b, 1), PARIS);
}

static void a_shared_failure_moves_nobody(void **state)
{
	(void)state;
	BRIDGE b = bridge_new(TOP, TWO);

	b->edges[DUBLIN].health[WEB] = HEALTH_DOWN;
	pass(b, 3);
	fail_for(b, PARIS, 100);
	assert_int_equal(pass(b, 29), DUBLIN);
	assert_int_equal(pass(b, 1), PARIS);
}

static void a_standby_that_starts_first_waits_for_the_primary(void **state)
{
	(void)state;
	BRIDGE b = bridge_new(TOP, TWO);

	b->edges[DUBLIN].health[WEB] = HEALTH_DOWN;
	bridge_restart(b, 100);
	assert_int_equal(pass(b, 59), DUBLIN);
	assert_int_equal(pass(b, 1), PARIS);
}

static void load_and_partial_drains_split_nothing(void **state)
{
	(void)state;
	BRIDGE b = bridge_new(TOP, TWO);

	b->edges[DUBLIN].load_rps[WEB] = 3000;
	bridge_order(b, (struct region_override){ "dublin", .kind = OVERRIDE_DRAIN,
						  .to_permille = 100 });
	assert_int_equal(pass(b, 100), DUBLIN);
	bridge_order(b, (struct region_override){ "dublin", .kind = OVERRIDE_DOWN });
	assert_int_equal(bridge_region(b, NOWHERE), PARIS);
	assert_non_null(active_passive_obstacle(b->pilot, WEB, DUBLIN));
	bridge_order(b, (struct region_override){ "dublin", .kind = OVERRIDE_UP,
						  .to_permille = 1000, .ramp_s = 60 });
	assert_int_equal(pass(b, 1), PARIS);
	move_to(b, DUBLIN);
}

static void errors_move_all_clients_and_none_returns_on_trial(void **state)
{
	(void)state;
	static struct error_report report = { .is_present = true, .n_rows = 1 };
	static const struct error_report clean = { .is_present = true };

	for (uint32_t failing_pct = 15; failing_pct <= 100; failing_pct += 85) {
		BRIDGE b = bridge_new(TOP, TWO);

		report.rows[0] = (struct error_counts){ .service = error_service_key("web"),
							.all = { 300, 3 * failing_pct },
							.networks = UINT64_MAX,
							.failed_networks = UINT64_MAX };
		report.rows[0].load_rps = b->edges[DUBLIN].load_rps[WEB] = 100;
		b->edges[DUBLIN].errors = b->edges[PARIS].errors = &clean;
		pass(b, 10);
		b->edges[DUBLIN].errors = &report;
		assert_int_equal(pass(b, failing_pct == 100 ? 15 : 60), PARIS);
		assert_int_equal(pass(b, 400), PARIS);
		move_to(b, DUBLIN);
		pass(b, ERROR_WINDOW_S);
		b->edges[DUBLIN].errors = &clean;
		assert_int_equal(pass(b, 100), DUBLIN);
	}
}

static void restarts_and_reloads_move_nobody(void **state)
{
	(void)state;
	BRIDGE b = bridge_new(TOP, AUTOMATIC);

	b->edges[DUBLIN].health[WEB] = HEALTH_DOWN;
	bridge_pass(b, 1);
	bridge_reload(b, TOP, TWO);
	assert_int_equal(fail_for(b, DUBLIN, 1), PARIS);
	bridge_restart(b, 10000000);
	assert_int_equal(pass(b, 1), PARIS);
	bridge_reload(b, TOP, MANUAL "[virginia, paris, dublin]");
	assert_int_equal(pass(b, 1), PARIS);
}

static void an_undo_restores_the_active_region_for_an_hour(void **state)
{
	(void)state;
	static const char *const mistakes[] = { AUTOMATIC, MANUAL "[dublin, virginia]" };

	for (size_t i = 0; i < 2 * ARRAY_LEN(mistakes); i++) {
		BRIDGE b = bridge_new(TOP, TWO);

		fail_for(b, DUBLIN, 6);
		bridge_reload(b, TOP, mistakes[i / 2]);
		bridge_pass(b, i % 2 ? 3700 : 3500);
		assert_int_equal(bridge_region(b, NOWHERE), DUBLIN);
		bridge_reload(b, TOP, TWO);
		assert_int_equal(pass(b, 1), i % 2 ? DUBLIN : PARIS);
	}
}

static void assert_both_settle_on(struct bridge *a, struct bridge *b, int region)
{
	a->peer = b;
	b->peer = a;
	assert_int_equal(pass(a, 1), region);
	assert_int_equal(pass(b, 1), region);
	a->peer = b->peer = NULL;
}

static void the_successor_of_a_removed_region_is_saved_and_shared(void **state)
{
	(void)state;
	BRIDGE a = bridge_new(TOP, THREE);
	BRIDGE b = bridge_new(TOP, THREE);

	a->edges[DUBLIN].health[WEB] = HEALTH_DOWN;
	assert_int_equal(pass(a, 6), PARIS);
	assert_both_settle_on(a, b, PARIS);
	bridge_reload(a, TOP, MANUAL "[dublin, virginia]");
	assert_int_equal(fail_for(a, DUBLIN, 1), VIRGINIA);
	bridge_restart(a, 10);
	assert_int_equal(pass(a, 1), VIRGINIA);
	assert_both_settle_on(a, b, VIRGINIA);
}

static void a_gtm_that_was_away_follows_the_others(void **state)
{
	(void)state;
	BRIDGE a = bridge_new(TOP, THREE);
	BRIDGE b = bridge_new(TOP, THREE);

	fail_for(a, DUBLIN, 6);
	assert_both_settle_on(a, b, PARIS);
	move_to(a, DUBLIN);
	pass(b, 100);
	assert_int_equal(fail_for(b, PARIS, 6), VIRGINIA); /* later, but from an old state */
	assert_both_settle_on(a, b, DUBLIN);
	b->moment.wall_ms = 0;
	move_to(b, PARIS);
	assert_both_settle_on(a, b, PARIS);
}

static void a_gtm_that_is_cut_off_does_not_switch(void **state)
{
	(void)state;
	BRIDGE b = bridge_new(TOP, TWO);

	b->edges[DUBLIN].state = MEMBER_DEAD;
	pass(b, 2);
	b->is_deaf = true;
	assert_int_equal(pass(b, 200), DUBLIN);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_crashed_edge_may_finish_its_first_health_checks),
		cmocka_unit_test(a_graceful_restart_has_twenty_seconds),
		cmocka_unit_test(clients_return_only_by_command_and_all_at_once),
		cmocka_unit_test(failover_goes_only_down_the_list),
		cmocka_unit_test(a_shared_failure_moves_nobody),
		cmocka_unit_test(a_standby_that_starts_first_waits_for_the_primary),
		cmocka_unit_test(load_and_partial_drains_split_nothing),
		cmocka_unit_test(errors_move_all_clients_and_none_returns_on_trial),
		cmocka_unit_test(restarts_and_reloads_move_nobody),
		cmocka_unit_test(an_undo_restores_the_active_region_for_an_hour),
		cmocka_unit_test(the_successor_of_a_removed_region_is_saved_and_shared),
		cmocka_unit_test(a_gtm_that_was_away_follows_the_others),
		cmocka_unit_test(a_gtm_that_is_cut_off_does_not_switch),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
