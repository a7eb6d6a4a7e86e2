/* SPDX-License-Identifier: Apache-2.0
 *
 * record: visits are counted where they belong.
 */
#include "tests/unit/ctl/drill/stage.h"

static void percentiles_are_exact_and_of_the_served(void **state)
{
	struct stage *stage = *state;

	for (stage->took_us = 10000000; stage->took_us > 0; stage->took_us -= 1000)
		stage_visit(stage, NEAR, 0, EU,
			    stage->took_us > 5000000 ? OUTCOME_TIMEOUT : OUTCOME_SERVED);
	const struct drill_stats tally =
		record_stats(&stage->record, record_baseline(&stage->record));
	assert_true(tally.p50_ms == 2500 && tally.p99_ms == 4950);
	assert_int_equal(tally.n_failed, 5000);
}

static void a_region_may_be_wrong_for_one_observer(void **state)
{
	struct stage *stage = *state;

	stage_visit(stage, NEAR, 0, "203.0.113.9", OUTCOME_SERVED);
	stage_visit(stage, FAR, 0, EU, OUTCOME_SERVED);
	const struct drill_stats tally =
		record_stats(&stage->record, record_baseline(&stage->record));
	assert_int_equal(tally.by_region[REGION_ELSEWHERE], 1);
	assert_int_equal(tally.by_outcome[OUTCOME_WRONG_REGION], 1);
	assert_int_equal(number_at(stage->record.errors, "wrong region at " EU), 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		STAGED(percentiles_are_exact_and_of_the_served),
		STAGED(a_region_may_be_wrong_for_one_observer),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
