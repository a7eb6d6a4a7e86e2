/* SPDX-License-Identifier: Apache-2.0
 *
 * sights: they become stamps and events.
 */
#include "tests/unit/ctl/drill/stage.h"

#define EU_DOWN "{'regions': {'eu': {'up': false, 'why': 'no live edge', 'admits_pct': 0}}}"

static void from_suspicion_to_the_last_decision(void **state)
{
	static const char *const sights[][2] = {
		{ "g1", "{'unwell': {'us-1': 'suspect'}}" }, /* none of our doing */
		{ "g2", "{'unwell': {'eu-1': 'suspect'}}" },
		{ "g1", "{'unwell': {'eu-1': 'dead'}, 'regions': {'eu': {'edges': 1}}}" },
		{ "g1", EU_DOWN },
		{ "g2", EU_DOWN },
	};
	struct stage *stage = *state;
	const json_t *events = stage->record.events;

	stage_inject(stage);
	for (size_t i = 0; i < ARRAY_LEN(sights); i++, stage->now_ms += 100)
		stage_sight(stage, sights[i][0], sights[i][1]);
	for (enum stamp stamp = STAMP_EVIDENCE; stamp <= STAMP_ALL_DECIDED; stamp++)
		assert_int_equal(stage->record.stamps_ms[stamp], 10000 + 100 * stamp);
	assert_string_equal(string_at(json_array_get(events, json_array_size(events) - 1), "why"),
			    "no live edge");
}

static void a_decision_after_the_fault_is_too_late(void **state)
{
	struct stage *stage = *state;

	stage_inject(stage);
	stage_stamp(stage, STAMP_RESTORED);
	stage_sight(stage, "g1", EU_DOWN);
	assert_true(stage->record.stamps_ms[STAMP_DECIDED] == NEVER_MS);
}

static void each_gtm_has_to_be_as_before(void **state)
{
	struct stage *stage = *state;

	stage_inject(stage);
	stage_sight(stage, "g2", "{'regions': {'eu': {'admits_pct': 50}}}");
	assert_false(gtm_status_recovered(&stage->record));
	stage_sight(stage, "g2", "{'unwell': {'eu-1': 'dead'}}");
	assert_false(gtm_status_recovered(&stage->record));
	stage_sight(stage, "g2", "{}");
	assert_true(gtm_status_recovered(&stage->record));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		STAGED(from_suspicion_to_the_last_decision),
		STAGED(a_decision_after_the_fault_is_too_late),
		STAGED(each_gtm_has_to_be_as_before),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
