/* SPDX-License-Identifier: Apache-2.0
 *
 * view: members and services are found by name and id.
 */
#include "tests/unit/cluster/fixture.h"

#include "cluster/model/view.h"
#include "core/base/release.h"

static void members_and_services_are_found(void **state)
{
	struct view *view = view_new(2);
	char name[] = "edge-1";

	(void)state;
	view->members[0] = (struct view_member){ .id = { { 1 } }, .name = view_str(view, name) };
	view->members[1] = (struct view_member){ .id = { { 2 } } };
	name[0] = 'x';
	view->members[1].services = view_services(view, 2);
	view->members[1].n_services = 2;
	view->members[1].services[0].name = view_str(view, "api");
	view->members[1].services[1].name = view_str(view, "web");
	assert_string_equal(view_member_by_id(view, &(struct member_id){ { 1 } })->name, "edge-1");
	assert_null(view_member_by_id(view, &(struct member_id){ { 3 } }));
	assert_ptr_equal(view_service_by_name(&view->members[1], "web"),
			 &view->members[1].services[1]);
	assert_null(view_service_by_name(&view->members[0], "web"));
	view_unref(view_ref(view));
	view_unref(view);
	view_unref(NULL);
}

static void empty_view_has_nobody(void **state)
{
	struct view *view = view_new(0);

	(void)state;
	assert_null(view_member_by_id(view, &(struct member_id){ { 1 } }));
	assert_null(view_new(SIZE_MAX / 2));
	view_unref(view);
}

static void every_state_has_a_name(void **state)
{
	(void)state;
	assert_string_equal(member_state_name(MEMBER_ALIVE), "alive");
	assert_string_equal(member_state_name(MEMBER_SUSPECT), "suspect");
	assert_string_equal(member_state_name(MEMBER_DEAD), "dead");
	assert_string_equal(member_state_name(MEMBER_LEFT), "left");
	assert_string_equal(health_state_name(HEALTH_UNKNOWN), "unknown");
	assert_string_equal(health_state_name(HEALTH_UP), "up");
	assert_string_equal(health_state_name(HEALTH_DEGRADED), "degraded");
	assert_string_equal(health_state_name(HEALTH_DOWN), "down");
}

static void only_a_running_member_is_refused_as_too_old(void **state)
{
	enum { RUNNING, CACHED, LEFT, CURRENT, N };
	struct view *view = view_new(N);
	struct view_member *all = view->members;

	(void)state;
	for (size_t i = 0; i < N; i++)
		all[i] = (struct view_member){ .is_too_old = i != CURRENT,
					       .records[RECORD_OVERRIDES] = SPAN_LIT("drain") };
	all[CACHED].is_cached = true;
	all[LEFT].state = MEMBER_LEFT;
	view_refuse_old_members(view);
	for (size_t i = 0; i < N; i++) {
		assert_int_equal(all[i].is_too_old, i == RUNNING);
		assert_int_equal(all[i].state == MEMBER_DEAD, i == RUNNING);
		assert_int_equal(all[i].records[RECORD_OVERRIDES].len == 0, i == RUNNING);
	}
	view_unref(view);
}

static void a_feature_waits_for_live_members_of_earlier_releases(void **state)
{
	struct view *view = view_new(3);

	(void)state;
	view->members[0].version = "0.10.0+1a2b3c4d";
	view->members[1].version = "0.9.1+1a2b3c4d";
	view->members[2].version = "";
	assert_true(view_all_run(view, RELEASE(0, 9)));
	assert_false(view_all_run(view, RELEASE(0, 10)));
	view->members[1].state = MEMBER_LEFT;
	assert_true(view_all_run(view, RELEASE(0, 10)));
	view_unref(view);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(members_and_services_are_found),
		cmocka_unit_test(empty_view_has_nobody),
		cmocka_unit_test(every_state_has_a_name),
		cmocka_unit_test(only_a_running_member_is_refused_as_too_old),
		cmocka_unit_test(a_feature_waits_for_live_members_of_earlier_releases),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
