/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of cluster/stale: when a report is stale, and when a view stops relying on it.
 */
#include "tests/unit/cluster/fixture.h"

#include "cluster/model/stale_member.h"

/* One edge per digit, with that staleness and a working service "web". */
static struct view *view_of(const char *edges)
{
	struct view *view = view_new(strlen(edges));

	for (size_t i = 0; i < view->n_members; i++) {
		enum staleness staleness = (enum staleness)(edges[i] - '0');
		struct view_service *web = view_services(view, 1);

		*web = (struct view_service){ .name = "web", .health = HEALTH_UP };
		view->members[i] = (struct view_member){
			.roles = ROLE_EDGE,
			.staleness = staleness,
			.services = web,
			.n_services = 1,
			.records[RECORD_REACH] = SPAN_LIT("probes"),
		};
	}
	return view;
}

/* `expected`: '+' for an edge that serves, '-' for one that does not. Frees the view. */
static void expect_serving(struct view *view, const char *expected)
{
	char serving[16] = "";

	stale_apply(view);
	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *edge = &view->members[i];

		serving[i] = edge->services[0].health == HEALTH_UP && !edge->draining ? '+' : '-';
	}
	assert_string_equal(serving, expected);
	view_unref(view);
}

static void stale_edges_leave_while_a_third_is_fresh(void **state)
{
	(void)state;
	expect_serving(view_of("02"), "+-");
	expect_serving(view_of("022"), "+--");
	expect_serving(view_of("0222"), "++++");
	expect_serving(view_of("22"), "++");
}

static void late_edges_serve_but_replace_nobody(void **state)
{
	(void)state;
	expect_serving(view_of("01"), "++");
	expect_serving(view_of("112"), "+++");
}

static void only_an_edge_that_serves_the_service_is_a_replacement(void **state)
{
	struct view *view = view_of("02");

	(void)state;
	view->members[0].services[0].health = HEALTH_DOWN;
	expect_serving(view, "-+");
	view = view_of("000222");
	view->members[0].services[0].health = view->members[1].services[0].health = HEALTH_DOWN;
	expect_serving(view, "--++++");
	view = view_of("02");
	view->members[0].draining = true;
	expect_serving(view, "-+");
	view = view_of("02");
	view->members[0].state = MEMBER_DEAD;
	expect_serving(view, "++");
	view = view_of("02");
	view->members[0].services[0].name = "api";
	expect_serving(view, "++");
}

static void probe_results_of_a_stale_member_are_dropped(void **state)
{
	struct view *view = view_of("12");

	(void)state;
	stale_apply(view);
	assert_int_not_equal(view->members[0].records[RECORD_REACH].len, 0);
	assert_int_equal(view->members[1].records[RECORD_REACH].len, 0);
	view_unref(view);
}

/* `heartbeats`: '+' answered, '-' missed. `expected`: the staleness after each. */
static void expect_steps(const char *heartbeats, const char *expected)
{
	struct stale_watch watch = { 0 };
	char steps[32] = "";

	for (size_t i = 0; heartbeats[i]; i++) {
		stale_watch_step(&watch, heartbeats[i] == '+');
		steps[i] = (char)('0' + watch.staleness);
	}
	assert_string_equal(steps, expected);
}

static void five_missed_heartbeats_are_a_stall_and_one_answer_ends_it(void **state)
{
	(void)state;
	expect_steps("+-+-+-+", "0000000");
	expect_steps("----+----+", "0111111111");
	expect_steps("-------++++++", "0111222111100");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(stale_edges_leave_while_a_third_is_fresh),
		cmocka_unit_test(late_edges_serve_but_replace_nobody),
		cmocka_unit_test(only_an_edge_that_serves_the_service_is_a_replacement),
		cmocka_unit_test(probe_results_of_a_stale_member_are_dropped),
		cmocka_unit_test(five_missed_heartbeats_are_a_stall_and_one_answer_ends_it),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
