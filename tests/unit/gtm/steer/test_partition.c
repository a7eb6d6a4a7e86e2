/* SPDX-License-Identifier: Apache-2.0
 *
 * When most regions go silent: does the GTM fail over to the rest, or fail static?
 */
#include "tests/unit/gtm/steer/world.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "gtm/policy/planner.h"

/* Indexes in the view: one edge per region, then this GTM, then its peer. */
enum { EU, US, AP, SELF, PEER };
enum { ONLY_EU = 1 << EU, EVERY_REGION = 7 };

static struct world *w;
static struct planner *pilot;
static struct steer_time moment;

static void pass(int seconds)
{
	while (seconds-- > 0) {
		struct view *view = view_new(w->view->n_members);

		memcpy(view->members, w->view->members, view->n_members * sizeof(*view->members));
		view->self = w->view->members[SELF].id;
		view->is_isolated = w->view->is_isolated;
		moment.now = mono_add_ms(moment.now, MS_PER_S);
		assert_true(planner_step(pilot, view, moment) >= 0);
		view_unref(view);
	}
}

static void add_gtm(const char *region)
{
	size_t i = w->view->n_members++;

	w->view->members[i] = (struct view_member){
		.id.bytes = { (uint8_t)(i + 1) }, .name = "gtm", .region = region, .roles = ROLE_GTM
	};
}

/* `peer_region` NULL: there is one GTM. */
static void start(const char *own_region, const char *peer_region)
{
	w->view->n_members = 0;
	w->view->is_isolated = false;
	for (size_t i = EU; i <= AP; i++)
		world_edges(w, w->regions[i].name, 1, HEALTH_UP);
	add_gtm(own_region);
	if (peer_region)
		add_gtm(peer_region);
	assert_int_equal(steer_conf_gather_services(w->file, &w->conf), 0);
	assert_int_equal(planner_new(&w->conf, NULL, moment, &pilot), 0);
	pass(2);
}

static int stop(void **state)
{
	(void)state;
	planner_free(pilot);
	return 0;
}

static void silence(size_t member)
{
	w->view->members[member].state = MEMBER_DEAD;
	pass(1);
}

static void expect(unsigned regions, bool fails_static)
{
	const struct decision *course = planner_decision(pilot);
	unsigned up = 0;

	for (size_t i = EU; i <= AP; i++)
		up |= (unsigned)decision_sites(course, 0)[i].is_up << i;
	assert_int_equal(up, regions);
	assert_int_equal(course->is_cut_off, fails_static);
}

static void the_placement_of_the_gtms_decides(void **state)
{
	static const struct {
		const char *own, *peer;
		bool is_peer_silent, fails_static;
	} cases[] = {
		{ "control", "control", false, false }, { "eu-west", "eu-west", false, false },
		{ "eu-west", "control", false, false }, { "us-east", "control", false, false },
		{ "control", NULL, false, false },      { "control", "us-east", true, false },
		{ "eu-west", NULL, false, true },       { "eu-west", "us-east", true, true },
		{ "control", "control", true, true },
	};

	for (size_t i = 0; i < 2 * ARRAY_LEN(cases); i++) {
		const __typeof__(cases[0]) *c = &cases[i / 2];
		bool is_peer_first = i % 2;

		start(c->own, c->peer);
		if (c->is_peer_silent && is_peer_first)
			silence(PEER);
		silence(US);
		silence(AP);
		if (c->is_peer_silent)
			silence(PEER);
		expect(c->fails_static ? EVERY_REGION : ONLY_EU, c->fails_static);
		pass(400);
		expect(c->fails_static ? EVERY_REGION : ONLY_EU, c->fails_static);
		stop(state);
	}
}

static void gtms_that_hear_only_each_other_fail_static(void **state)
{
	(void)state;
	start("control", "control");
	silence(US);
	silence(AP);
	silence(EU);
	expect(EVERY_REGION, true);
}

static void a_peer_that_restarts_brings_no_region_back(void **state)
{
	(void)state;
	start("eu-west", "eu-west");
	silence(US);
	silence(AP);
	w->view->members[PEER].was_refused = true;
	silence(PEER);
	expect(ONLY_EU, false);
}

static void a_gap_in_gossip_brings_no_region_back(void **state)
{
	(void)state;
	start("control", "control");
	silence(US);
	silence(AP);
	w->view->is_isolated = true;
	pass(2);
	expect(ONLY_EU, true);
	w->view->is_isolated = false;
	pass(1);
	expect(ONLY_EU, false);
}

static void fail_static_ends_when_a_peer_is_heard_again(void **state)
{
	(void)state;
	start("eu-west", "control");
	silence(PEER);
	silence(US);
	silence(AP);
	w->view->members[PEER].state = MEMBER_ALIVE;
	pass(20);
	expect(ONLY_EU, false);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_placement_of_the_gtms_decides),
		cmocka_unit_test_teardown(gtms_that_hear_only_each_other_fail_static, stop),
		cmocka_unit_test_teardown(a_peer_that_restarts_brings_no_region_back, stop),
		cmocka_unit_test_teardown(a_gap_in_gossip_brings_no_region_back, stop),
		cmocka_unit_test_teardown(fail_static_ends_when_a_peer_is_heard_again, stop),
	};

	w = world_new();
	int n_failed = cmocka_run_group_tests(tests, NULL, NULL);

	world_free(w);
	return n_failed;
}
