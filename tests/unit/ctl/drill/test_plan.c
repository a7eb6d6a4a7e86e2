/* SPDX-License-Identifier: Apache-2.0
 *
 * plan: each pre-check alone stops a drill.
 */
#include "tests/unit/ctl/drill/stage.h"

static void each_finding_stops_it(void **state)
{
	static const char *const changes[] = {
		"{'lease': {'allowed': false}}",
		"{'lease': {'drill': {}}}",
		"{'lease': {'incident': {}}}",
		"{'cut_off': true}",
		"{'dissent': {'g2': 'no'}}",
		"{'refusals': {'eu-1': 'no'}}",
		"{'overrides': [{'region': 'us', 'keeps_pct': 90, 'will_keep_pct': 0}]}",
		"{'recovering': [{'region': 'us', 'state': 'in slow start', 'left_ms': 1000}]}",
		"{'gtms_left': 0}",
		"{'regions_left_up': 1}",
		"{'geofences_down': ['www.example.com']}",
		"{'capacity_affected_pct': 31}",
		"{'regions': [{'region': 'us', 'full_after_pct': 86}]}",
		"{'regions': [{'region': 'us', 'up': true, 'fresh': false}]}",
		"{'regions': [{'region': 'us', 'up': false, 'targeted': true}]}",
		"{'regions': []}",
	};
	struct stage *stage = *state;

	assert_true(plan_check(stage->plan, stage->drill, 0));
	for (size_t i = 0; i < ARRAY_LEN(changes); i++) {
		CLEANUP(json_drop) json_t *plan = json_deep_copy(stage->plan);

		json_change(plan, changes[i]);
		if (plan_check(plan, stage->drill, 0))
			fail_msg("it would begin with %s", changes[i]);
	}
}

static void one_region_at_a_time(void **state)
{
	struct stage *stage = *state;

	json_change(json_array_get(json_object_get(stage->plan, "regions"), 1),
		    "{'targeted': true}");
	assert_false(plan_check(stage->plan, stage->drill, 0));
	stage->drill->limits.regions = 2;
	assert_true(plan_check(stage->plan, stage->drill, 0));
}

static void a_target_cannot_observe(void **state)
{
	struct stage *stage = *state;

	stage->drill->observers[FAR].member = "eu-1";
	assert_false(plan_check(stage->plan, stage->drill, 0));
}

static void hours_may_go_over_midnight(void **state)
{
	struct stage *stage = *state;

	stage_read(stage, STAGE_HEAD STAGE_KILL STAGE_CLIENTS
		   "schedule: {days: [thu], from_hour: 22, until_hour: 2}");
	for (int64_t hour = 0; hour < 48; hour++) /* 1970 began on a Thursday */
		assert_int_equal(plan_check(stage->plan, stage->drill, hour * 3600),
				 hour < 2 || hour == 22 || hour == 23);
}

static void the_baseline_is_two_ttls(void **state)
{
	struct stage *stage = *state;

	assert_int_equal(plan_baseline_ms(stage->plan, stage->drill), 60000);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		STAGED(each_finding_stops_it),    STAGED(one_region_at_a_time),
		STAGED(a_target_cannot_observe),  STAGED(hours_may_go_over_midnight),
		STAGED(the_baseline_is_two_ttls),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
