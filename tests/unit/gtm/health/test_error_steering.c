/* SPDX-License-Identifier: Apache-2.0
 *
 * Steering by error rate under light traffic, when a whole region fails.
 */
#include "tests/unit/gtm/policy/requests.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "cluster/records/rescue_record.h"

enum { N_SEEDS = 20 };

static void assert_under_pct(const struct world *w, unsigned seed, double pct)
{
	if (100 * w->n_failed >= pct * w->n_requests)
		fail_msg("seed %u: %d of %d requests have failed by second %d", seed, w->n_failed,
			 w->n_requests, w->now_s);
}

/* ---- failures ------------------------------------------------------------------------------- */

static void assert_total_failure_is_avoided(bool hangs)
{
	for (unsigned seed = 0; seed < N_SEEDS; seed++) {
		WORLD w = world_new(seed);

		w->hangs = hangs;
		w->fails[DUBLIN] = 1;
		pass(w, 15);
		count_from_now(w);
		pass(w, 45);
		assert_under_pct(w, seed, hangs ? 10 : 5); /* the first return fails */
		pass(w, 540);
		assert_under_pct(w, seed, hangs ? 5 : 1);
	}
}

static void clients_leave_origins_that_answer_500(void **state)
{
	(void)state;
	assert_total_failure_is_avoided(false);
}

static void clients_leave_origins_that_hang(void **state)
{
	(void)state;
	assert_total_failure_is_avoided(true);
}

static void a_move_outlasts_a_restart_of_the_edges(void **state)
{
	(void)state;
	WORLD w = world_new(1);

	w->fails[DUBLIN] = 1;
	pass(w, 12);
	w->bridge->edges[DUBLIN].health[WEB] = w->bridge->edges[SECOND].health[WEB] = HEALTH_DOWN;
	pass(w, 2);
	w->bridge->edges[DUBLIN].health[WEB] = w->bridge->edges[SECOND].health[WEB] = HEALTH_UP;
	count_from_now(w);
	pass(w, 45);
	assert_under_pct(w, 1, 5);
}

static void a_past_bad_deploy_does_not_delay_the_next_failover(void **state)
{
	(void)state;
	WORLD w = world_new(1);

	w->others_rps = 2;
	for (int region = 0; region < N_REGIONS; region++)
		w->fails[region] = 1;
	pass(w, 15);
	memset(w->fails, 0, sizeof(w->fails));
	pass(w, 28);
	w->fails[DUBLIN] = 1;
	pass(w, 10);
	assert_int_equal(status(w, DUBLIN)->shed_permille, ALL_PERMILLE);
}

static void an_overloaded_region_keeps_a_part_of_its_clients(void **state)
{
	(void)state;
	for (unsigned seed = 0; seed < N_SEEDS; seed++) {
		WORLD w = world_new(seed);

		w->n_networks = MAX_NETWORKS;
		w->capacity_rps[DUBLIN] = 20;
		w->rps = 30;
		pass(w, 20);
		assert_in_range(status(w, DUBLIN)->shed_permille, 330, 850);
		count_from_now(w);
		pass(w, 40);
		assert_under_pct(w, seed, 5);
		pass(w, 540);
		assert_under_pct(w, seed, 1.5);
	}
}

static void clients_return_in_steps_with_or_without_traffic(void **state)
{
	(void)state;
	for (unsigned seed = 0; seed < 4; seed++) {
		WORLD w = world_with(seed, "steering: {errors: {hold: 1m}}");
		unsigned shed = ALL_PERMILLE, n_steps = 0;

		w->fails[DUBLIN] = 1;
		pass(w, 15);
		w->fails[DUBLIN] = 0;
		w->rps = seed < 2 ? 8 : 0;
		for (int s = 0; s < 150; s++) {
			pass(w, 1);
			assert_in_range(shed - status(w, DUBLIN)->shed_permille, 0, 900);
			n_steps += shed != status(w, DUBLIN)->shed_permille;
			shed = status(w, DUBLIN)->shed_permille;
			assert_true(s >= 45 || shed == ALL_PERMILLE);
		}
		assert_int_equal(bridge_share_pct(w->bridge, WEB, DUBLIN), 100);
		assert_in_range(n_steps, 2, 4);
	}
}

static void edges_are_told_to_forward_what_still_arrives(void **state)
{
	(void)state;
	CLEANUP(arena_fini) struct arena arena;
	struct rescue_row *rows;
	size_t n;

	arena_init(&arena, 1 << 20);
	WORLD w = world_new(1);
	w->fails[DUBLIN] = 1;
	pass(w, 8);
	assert_true(rescue_unpack(planner_record(w->bridge->pilot, RECORD_RESCUE_TARGETS), "dublin",
				  &arena, &rows, &n));
	assert_int_equal(rows[API].forward, 0);
	assert_int_equal(rows[WEB].forward, RESCUE_FORWARD_ALL);
	assert_false(rows[WEB].is_drained);
	assert_string_equal(rows[WEB].targets[0].region, "paris");
	assert_true(rescue_unpack(planner_record(w->bridge->pilot, RECORD_RESCUE_TARGETS), "paris",
				  &arena, &rows, &n));
	assert_string_equal(rows[WEB].targets[0].region, "virginia");
}

static void the_limit_outlasts_a_reload_and_a_restart(void **state)
{
	(void)state;
	const char *top = "steering: {errors: {hold: 1m}}"; /* no return is due meanwhile */
	WORLD w = world_with(1, top);

	w->fails[DUBLIN] = 1;
	pass(w, 15);
	bridge_reload(w->bridge, top, "ttl: 5s");
	assert_int_equal(bridge_share_pct(w->bridge, WEB, DUBLIN), 0);
	bridge_restart(w->bridge, 5);
	count_from_now(w);
	pass(w, 30);
	assert_int_equal(w->n_failed, 0);
}

static void an_operator_can_force_the_region_up(void **state)
{
	(void)state;
	WORLD w = world_new(1);

	w->fails[DUBLIN] = 1;
	pass(w, 15);
	bridge_order(w->bridge, (struct region_override){ "dublin", "web", .kind = OVERRIDE_UP,
							  .to_permille = ALL_PERMILLE });
	pass(w, 70);
	assert_int_equal(bridge_share_pct(w->bridge, WEB, DUBLIN), 100);
	assert_true(error_status_is_unrelieved(status(w, DUBLIN)));
	w->fails[DUBLIN] = 0;
	pass(w, 5);
	assert_false(error_status_is_unrelieved(status(w, DUBLIN)));
}

/* ---- what moves no client ------------------------------------------------------------------- */

static void the_same_errors_everywhere_move_nobody(void **state)
{
	(void)state;
	static const double ratios[] = { 1, 0.5, 0.2, 0.08, 0.02 };

	for (unsigned seed = 0; seed < 2 * N_SEEDS; seed++) {
		WORLD w = world_new(2 * seed + 1);

		for (int region = 0; region < N_REGIONS; region++)
			w->fails[region] = ratios[seed % ARRAY_LEN(ratios)];
		pass(w, 90);
		assert_int_equal(w->n_limited_s + w->n_ejected_s, 0);
		assert_true(w->fails[0] < 1 || status(w, DUBLIN)->state == ERRORS_EVERYWHERE);
	}
}

static void a_move_to_an_idle_region_that_fails_too_is_undone(void **state)
{
	(void)state;
	WORLD w = world_new(2);

	for (int region = 0; region < N_REGIONS; region++)
		w->fails[region] = 1;
	pass(w, 20);
	assert_true(w->n_limited_s > 0);
	count_from_now(w);
	pass(w, 200);
	assert_in_range(w->n_limited_s + w->n_ejected_s, 0, 5); /* it is tried once more */
}

static void one_network_moves_nobody(void **state)
{
	(void)state;
	for (unsigned seed = 0; seed < 6; seed++) {
		WORLD w = world_new(seed);

		w->rps = seed < 2 ? 0 : 8;
		w->broken_network_rps = 200;
		pass(w, 60);
		assert_int_equal(w->n_limited_s + w->n_ejected_s, 0);
		assert_int_equal(status(w, DUBLIN)->state, ERRORS_ONE_NETWORK);
	}
}

static void one_network_cannot_keep_a_region_out(void **state)
{
	(void)state;
	WORLD w = world_new(1);

	w->fails[DUBLIN] = 1;
	pass(w, 15);
	w->fails[DUBLIN] = 0;
	w->broken_network_rps = 50;
	pass(w, 200);
	assert_int_equal(bridge_share_pct(w->bridge, WEB, DUBLIN), 100);
}

static void a_burst_of_one_second_moves_nobody(void **state)
{
	(void)state;
	WORLD w = world_new(5);

	w->rps = 200;
	w->fails[DUBLIN] = 1;
	pass(w, 1);
	w->fails[DUBLIN] = 0;
	pass(w, 20);
	assert_int_equal(w->n_limited_s + w->n_ejected_s, 0);
}

static void errors_remove_at_most_half_of_the_capacity(void **state)
{
	(void)state;
	WORLD w = world_new(1);
	unsigned most = 0;

	w->fails[DUBLIN] = w->fails[PARIS] = w->fails[VIRGINIA] = 1;
	for (int s = 0; s < 120; s++) {
		pass(w, 1);
		unsigned removed = 2 * status(w, DUBLIN)->shed_permille;
		for (int region = PARIS; region < N_REGIONS; region++)
			removed += status(w, region)->shed_permille;
		most = MAX(most, removed);
	}
	assert_in_range(most, N_EDGES * 480, N_EDGES * 500);
	assert_true(status(w, DUBLIN)->is_capped);
}

static void regions_that_report_no_failures_are_no_comparison(void **state)
{
	(void)state;
	WORLD w = world_new(1);

	w->bridge->edges[PARIS].errors = w->bridge->edges[VIRGINIA].errors = NULL;
	w->bridge->edges[SINGAPORE].errors =
		&(struct error_report){ .is_present = true, .is_truncated = true };
	w->fails[DUBLIN] = 1;
	pass(w, 30);
	assert_int_equal(w->n_limited_s + w->n_ejected_s, 0);
}

/* Dublin's total has no row for the service, and most of its load is at other edges. */
static void most_gateways_stand_in_for_a_truncated_total(void **state)
{
	(void)state;
	static const struct error_report clean = { .is_present = true };
	const struct error_counts row = {
		error_service_key("web"), 10, { 30, 30 }, .networks = 7, .failed_networks = 7
	};
	const struct error_counts stray_row = {
		row.service, 10, { 30, 1 }, .networks = 7, .failed_networks = 1
	};
	const struct error_report gateway = { .is_present = true, .table = { &row, 1, false } },
				  stray = { .is_present = true, .table = { &stray_row, 1, false } };

	for (int n_failing = 2; n_failing <= 3; n_failing++) {
		BRIDGE b = bridge_new("", "");

		b->has_second = true;
		b->n_further = 3;
		for (int i = 0; i < MAX_EDGES; i++) {
			b->edges[i].load_is_share = region_of_edge(i) == DUBLIN;
			b->edges[i].load_rps[WEB] = 150;
			b->edges[i].errors = i >= MAX_EDGES - n_failing ? &gateway : &clean;
		}
		b->edges[MAX_EDGES - n_failing - 1].errors = &stray;
		b->edges[DUBLIN].errors =
			&(struct error_report){ .is_present = true, .is_truncated = true };
		bridge_pass(b, 15);
		assert_int_equal(bridge_standing(b, DUBLIN)->errors.shed_permille > 0,
				 n_failing == 3);
	}
}

static void it_can_be_turned_off(void **state)
{
	(void)state;
	WORLD w = world_with(1, "steering: {errors: {max_capacity: 0}}");

	w->fails[DUBLIN] = 1;
	pass(w, 30);
	assert_int_equal(w->n_limited_s + w->n_ejected_s, 0);
}

static void errors_do_not_take_out_the_last_region_of_a_geofence(void **state)
{
	(void)state;
	WORLD w = world_new(1);

	bridge_reload(
		w->bridge, "",
		"ttl: 5s, overrides: [{clients: [11.0.0.0/8], regions: [dublin], strict: true}]");
	w->fails[DUBLIN] = 0.9;
	int least_pct = 100;

	for (int s = 0; s < 30; s++) {
		pass(w, 1);
		least_pct = MIN(least_pct, bridge_share_pct(w->bridge, WEB, DUBLIN));
		assert_int_equal(bridge_region(w->bridge, 0x0b000000), DUBLIN);
	}
	assert_in_range(least_pct, 0, 3);
}

static void a_full_region_keeps_only_the_clients_of_its_geofence(void **state)
{
	(void)state;
	BRIDGE b = bridge_new(
		"", "overrides: [{clients: [11.0.0.0/8], regions: [dublin], strict: true}]");

	b->edges[DUBLIN].health[WEB] = HEALTH_DOWN;
	b->edges[DUBLIN].has_own_fault = true;
	bridge_pass(b, 30);
	assert_int_equal(bridge_share_pct(b, WEB, DUBLIN), 0);
	for (uint32_t i = 0; i < 100; i++)
		assert_int_equal(bridge_region(b, 0x0b000000 + 256 * i), DUBLIN);
	b->edges[DUBLIN].has_own_fault = false;
	bridge_pass(b, 1);
	assert_false(bridge_standing(b, DUBLIN)->is_up);
}

static void the_status_shows_that_the_other_regions_are_full(void **state)
{
	(void)state;
	WORLD w = world_new(1);
	char text[ERROR_TEXT_MAX];

	w->n_networks = MAX_NETWORKS;
	w->rps = 40;
	w->bridge->edges[VIRGINIA].health[WEB] = HEALTH_DOWN;
	w->bridge->edges[SINGAPORE].health[WEB] = HEALTH_DOWN;
	w->capacity_rps[PARIS] = 14;
	pass(w, 60);
	w->fails[DUBLIN] = 0.5;
	while (!status(w, DUBLIN)->peers_are_full && w->now_s < 300)
		pass(w, 1);
	assert_non_null(strstr(error_status_text(status(w, DUBLIN), text), "under more load"));
	assert_true(status(w, PARIS)->has_learned_capacity);
	assert_non_null(strstr(bridge_standing(w->bridge, PARIS)->why_limited, "requests failed"));
}

/* Dublin is drained, and its clients go to Paris. Unless `has_third`, they have no other region. */
static struct world *drained_world(unsigned seed, bool has_third)
{
	struct world *w = world_new(seed);

	w->n_networks = MAX_NETWORKS;
	w->rps = 40;
	w->others_rps = 8;
	w->bridge->edges[VIRGINIA].health[WEB] = has_third ? HEALTH_UP : HEALTH_DOWN;
	w->bridge->edges[SINGAPORE].health[WEB] = HEALTH_DOWN;
	pass(w, 60);
	bridge_order(w->bridge, (struct region_override){ "dublin", "web", .kind = OVERRIDE_DOWN });
	pass(w, 5);
	return w;
}

static void a_fault_that_begins_during_a_drain_shows_no_overload(void **state)
{
	(void)state;
	for (unsigned seed = 0; seed < 8; seed++) {
		WORLD w = drained_world(seed, seed % 2);
		bool was_learned = false;

		for (int s = 0; s < 240; s++) {
			w->fails[PARIS] = s < 120 ? 0.3 : 0;
			pass(w, 1);
			was_learned |= status(w, PARIS)->has_learned_capacity;
			if (status(w, PARIS)->evidence.shows_overload)
				fail_msg("seed %u, second %d", seed, s);
		}
		assert_true(was_learned);
	}
}

static void a_fault_that_ends_under_the_same_load_leaves_no_lower_capacity(void **state)
{
	(void)state;
	for (unsigned seed = 0; seed < 8; seed++) {
		WORLD w = drained_world(seed, false);

		w->fails[PARIS] = 0.6;
		pass(w, 30);
		assert_true(bridge_standing(w->bridge, PARIS)->full_pct > 150);
		w->fails[PARIS] = 0;
		pass(w, 30);
		assert_in_range(bridge_standing(w->bridge, PARIS)->full_pct, 0, 100);
	}
}

static void failures_that_end_with_the_load_show_an_overload(void **state)
{
	(void)state;
	for (unsigned seed = 0; seed < 8; seed++) {
		WORLD w = drained_world(seed, true);

		w->capacity_rps[PARIS] = 28;
		pass(w, 10);
		assert_false(status(w, PARIS)->evidence.shows_overload);
		for (int s = 0; s < 110 && !status(w, PARIS)->evidence.shows_overload; s++)
			pass(w, 1);
		if (!status(w, PARIS)->evidence.shows_overload)
			fail_msg("seed %u", seed);
	}
}

/* Dublin's first address loses packets, and Paris, the only other region, has little capacity. */
static struct world *lossy_world(enum reach_outcome second, const char *www)
{
	struct unreachable_address all[] = {
		{ .edge = "first", .outcome = REACH_UNRELIABLE },
		{ .edge = "first", .outcome = REACH_TIMEOUT },
		{ .edge = "second", .outcome = second },
		{ .edge = "second", .outcome = REACH_UNRELIABLE, .service = "api" },
	};
	struct world *w = world_new(1);
	struct unreachable *set;

	bridge_reload(w->bridge, "", www);
	w->n_networks = MAX_NETWORKS;
	w->rps = 40;
	w->bridge->edges[VIRGINIA].health[WEB] = HEALTH_DOWN;
	w->bridge->edges[SINGAPORE].health[WEB] = HEALTH_DOWN;
	w->capacity_rps[PARIS] = 14;
	pass(w, 60);
	for (size_t i = 0; i < ARRAY_LEN(all); i++) {
		const uint8_t ip[] = { 10, 0, 0, i < 2 ? DUBLIN : SECOND };

		all[i].addr = addr_from_ip(span_of(ip, sizeof(ip)), 443);
		all[i].region = "dublin";
	}
	assert_int_equal(unreachable_new(all, ARRAY_LEN(all), &(struct reach_request){ 0 }, &set),
			 0);
	planner_set_unreachable(w->bridge->pilot, set);
	unreachable_unref(set);
	pass(w, 60);
	return w;
}

static void a_lossy_region_keeps_the_clients_that_the_others_cannot_serve(void **state)
{
	(void)state;
	WORLD w = lossy_world(REACH_UNRELIABLE, "ttl: 30s");

	assert_in_range(bridge_share_pct(w->bridge, WEB, DUBLIN), 60, 95);
	assert_int_equal(bridge_ask(w->bridge, WEB, SPAN_LIT("\x0a\0\0\0")).ttl_s, 10);
	bridge_order(w->bridge, (struct region_override){ "dublin", "web", .kind = OVERRIDE_DOWN });
	pass(w, 1);
	assert_int_equal(bridge_share_pct(w->bridge, WEB, DUBLIN), 0);
}

static void it_keeps_none_if_an_address_or_a_dependency_may_be_down(void **state)
{
	(void)state;
	WORLD dead = lossy_world(REACH_TIMEOUT, "ttl: 30s");
	WORLD dependent = lossy_world(REACH_UNRELIABLE, "depends_on: [api]");

	assert_int_equal(bridge_share_pct(dead->bridge, WEB, DUBLIN), 0);
	assert_int_equal(bridge_share_pct(dependent->bridge, WEB, DUBLIN), 0);
}

static void a_better_region_is_not_called_unknown(void **state)
{
	(void)state;
	const struct error_status waiting = {
		ERRORS_EVERYWHERE, .evidence = { 9, 9, .comparison = COMPARISON_BETTER }
	};
	char text[ERROR_TEXT_MAX];

	assert_null(strstr(error_status_text(&waiting, text), "no other region"));
}

static void a_gtm_that_restarts_cut_off_explains_its_saved_limit(void **state)
{
	(void)state;
	WORLD w = world_new(1);

	w->fails[DUBLIN] = 1;
	pass(w, 15);
	w->bridge->is_deaf = true;
	bridge_restart(w->bridge, 1);
	pass(w, 1);
	assert_true(planner_decision(w->bridge->pilot)->is_cut_off);
	assert_true(status(w, DUBLIN)->shed_permille > 0);
	assert_int_equal(status(w, DUBLIN)->state, ERRORS_LIMITED);
}

static void an_ejection_outlasts_the_start_of_a_partition(void **state)
{
	(void)state;
	static const int lost[] = { DUBLIN, SECOND, VIRGINIA, SINGAPORE, PARIS };
	WORLD w = world_new(1);

	w->edge_fails[SECOND] = 1;
	pass(w, 15);
	assert_int_equal(planner_decision(w->bridge->pilot)->n_ejected, 1);
	for (size_t i = 0; i < ARRAY_LEN(lost); i++) {
		w->bridge->edges[lost[i]].state = MEMBER_DEAD;
		bridge_pass(w->bridge, 1);
	}
	assert_true(planner_is_cut_off(w->bridge->pilot));
	assert_int_equal(planner_decision(w->bridge->pilot)->n_ejected, 1);
	bridge_pass(w->bridge, 600);
	assert_int_equal(planner_decision(w->bridge->pilot)->n_ejected, 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(clients_leave_origins_that_answer_500),
		cmocka_unit_test(clients_leave_origins_that_hang),
		cmocka_unit_test(an_ejection_outlasts_the_start_of_a_partition),
		cmocka_unit_test(a_move_outlasts_a_restart_of_the_edges),
		cmocka_unit_test(a_past_bad_deploy_does_not_delay_the_next_failover),
		cmocka_unit_test(an_overloaded_region_keeps_a_part_of_its_clients),
		cmocka_unit_test(clients_return_in_steps_with_or_without_traffic),
		cmocka_unit_test(edges_are_told_to_forward_what_still_arrives),
		cmocka_unit_test(the_limit_outlasts_a_reload_and_a_restart),
		cmocka_unit_test(an_operator_can_force_the_region_up),
		cmocka_unit_test(the_same_errors_everywhere_move_nobody),
		cmocka_unit_test(a_move_to_an_idle_region_that_fails_too_is_undone),
		cmocka_unit_test(one_network_moves_nobody),
		cmocka_unit_test(one_network_cannot_keep_a_region_out),
		cmocka_unit_test(a_burst_of_one_second_moves_nobody),
		cmocka_unit_test(errors_remove_at_most_half_of_the_capacity),
		cmocka_unit_test(regions_that_report_no_failures_are_no_comparison),
		cmocka_unit_test(most_gateways_stand_in_for_a_truncated_total),
		cmocka_unit_test(it_can_be_turned_off),
		cmocka_unit_test(errors_do_not_take_out_the_last_region_of_a_geofence),
		cmocka_unit_test(a_full_region_keeps_only_the_clients_of_its_geofence),
		cmocka_unit_test(the_status_shows_that_the_other_regions_are_full),
		cmocka_unit_test(a_fault_that_begins_during_a_drain_shows_no_overload),
		cmocka_unit_test(a_fault_that_ends_under_the_same_load_leaves_no_lower_capacity),
		cmocka_unit_test(failures_that_end_with_the_load_show_an_overload),
		cmocka_unit_test(a_lossy_region_keeps_the_clients_that_the_others_cannot_serve),
		cmocka_unit_test(it_keeps_none_if_an_address_or_a_dependency_may_be_down),
		cmocka_unit_test(a_better_region_is_not_called_unknown),
		cmocka_unit_test(a_gtm_that_restarts_cut_off_explains_its_saved_limit),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
