/* SPDX-License-Identifier: Apache-2.0
 *
 * aborts: three samples of five.
 */
#include "tests/unit/ctl/drill/stage.h"

#include "ctl/drill/abort_rules.h"

static char reason[RECORD_REASON_MAX];

/* A digit a second: so many of the 20 clients fail. Returns the second of the abort; 0: none. */
static int play(struct stage *stage, const char *failing, const char *sight)
{
	struct abort_rules aborts = abort_rules_init(&stage->record);

	for (int i = 0; failing[i]; i++) {
		stage_seconds(stage, 1, failing[i] - '0', OUTCOME_CONNECT);
		if (sight)
			stage_sight(stage, "g1", sight);
		if (abort_rules_check(&aborts, &stage->record, stage->now_ms, reason))
			return i + 1;
	}
	return 0;
}

static void errors_over_the_limit(void **state)
{
	stage_inject(*state);
	assert_int_equal(play(*state, "111111", "{}"), 0);
	assert_int_equal(play(*state, "990009900099", "{}"), 0);
	assert_int_equal(play(*state, "2020200", "{}"), 5);
	assert_says(reason, "10% of the synthetic requests failed");
}

static void latency_over_twice_the_baseline_and_the_floor(void **state)
{
	struct stage *stage = *state;

	stage_inject(stage);
	stage->took_us = 160000;
	assert_int_equal(play(stage, "0000", "{}"), 0);
	stage->took_us = 161000;
	assert_int_equal(play(stage, "0000", "{}"), 3);
	stage->drill->abort.p99_floor_ms = 200;
	assert_int_equal(play(stage, "0000", "{}"), 0);
}

static void another_region_full_or_down(void **state)
{
	stage_inject(*state);
	assert_int_equal(
		play(*state, "0000", "{'regions': {'eu': {'full_pct': 200, 'names_down': 1}}}"), 0);
	assert_int_equal(play(*state, "0000", "{'regions': {'us': {'full_pct': 96}}}"), 3);
	assert_says(reason, "us is at 96% utilization");
	assert_int_equal(play(*state, "9999", "{'regions': {'us': {'names_down': 1}}}"), 3);
	assert_says(reason, "us went down");
}

static void five_blind_seconds(void **state)
{
	struct stage *stage = *state;

	stage_inject(stage);
	assert_int_equal(play(stage, "000000", NULL), 5);
	assert_says(reason, "no data received from g1");
	struct abort_rules aborts = abort_rules_init(&stage->record);
	stage->now_ms += 5000;
	stage_sight(stage, "g1", "{}");
	stage_visit(stage, NEAR, 0, US, OUTCOME_SERVED);
	assert_true(abort_rules_check(&aborts, &stage->record, stage->now_ms, reason));
	assert_says(reason, "no data received from far");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		STAGED(errors_over_the_limit),
		STAGED(latency_over_twice_the_baseline_and_the_floor),
		STAGED(another_region_full_or_down),
		STAGED(five_blind_seconds),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
