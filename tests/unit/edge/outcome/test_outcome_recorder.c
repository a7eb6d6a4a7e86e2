/* SPDX-License-Identifier: Apache-2.0
 *
 * outcome_recorder: a worker's budget for repeats that fail too.
 */
#include "edge/outcome/outcome_recorder.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* Every request fails, and so does every repeat. Returns the number of repeats. */
static int fail_everywhere(struct outcome_rate *rate, int seconds, int rps, bool has_worked)
{
	int n = 0;

	for (uint32_t second = rate->second + 1; seconds > 0; seconds--, second++) {
		for (int i = 0; i < rps; i++) {
			outcome_rate_add(rate, second);
			if (!outcome_rate_allows_repeat(rate, has_worked))
				continue;
			outcome_rate_add_failed_repeat(rate, has_worked);
			n++;
		}
	}
	return n;
}

static void a_fault_everywhere_adds_at_most_a_tenth_to_the_load(void **state)
{
	(void)state;
	for (int rps = 1; rps <= 1000; rps *= 10) {
		struct outcome_rate rate = { 0 };
		int n = fail_everywhere(&rate, 100, rps, true);

		assert_in_range(n, rps, 100 * rps / 10);
	}
}

static void a_quiet_time_saves_up_no_repeats(void **state)
{
	(void)state;
	struct outcome_rate rate = { 0 };

	for (uint32_t i = 0; i < 100 * 1000; i++)
		outcome_rate_add(&rate, i / 100);
	assert_true(outcome_rate_allows_repeat(&rate, true));
	assert_in_range(fail_everywhere(&rate, 3, 100, true), 1, 30);
}

static void a_scanner_does_not_use_up_the_budget_of_users(void **state)
{
	(void)state;
	struct outcome_rate rate = { 0 };

	fail_everywhere(&rate, 10, 100, false);
	assert_false(outcome_rate_allows_repeat(&rate, false));
	assert_true(outcome_rate_allows_repeat(&rate, true));
}

static void repeats_that_fail_slowly_stay_within_a_tenth_too(void **state)
{
	(void)state;
	enum { RPS = 100, TAKES_S = 3, SECONDS = 600 };
	static bool is_repeated[SECONDS * RPS];
	struct outcome_rate rate = { 0 };
	int n = 0;

	for (uint32_t i = 0; i < SECONDS * RPS; i++) {
		outcome_rate_add(&rate, i / RPS);
		if (i >= TAKES_S * RPS && is_repeated[i - TAKES_S * RPS])
			outcome_rate_add_failed_repeat(&rate, true);
		is_repeated[i] = outcome_rate_allows_repeat(&rate, true);
		n += is_repeated[i];
	}
	assert_in_range(n, 1, SECONDS * RPS / 10);
}

static void failures_at_a_peak_do_not_end_repeats_for_the_night(void **state)
{
	(void)state;
	struct outcome_rate rate = { 0 };

	for (int i = 0; i < 3000; i++) {
		outcome_rate_add(&rate, 1);
		outcome_rate_add_failed_repeat(&rate, true);
	}
	for (uint32_t second = 2; second < 120; second++)
		outcome_rate_add(&rate, second);
	assert_true(outcome_rate_allows_repeat(&rate, true));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_fault_everywhere_adds_at_most_a_tenth_to_the_load),
		cmocka_unit_test(a_quiet_time_saves_up_no_repeats),
		cmocka_unit_test(a_scanner_does_not_use_up_the_budget_of_users),
		cmocka_unit_test(repeats_that_fail_slowly_stay_within_a_tenth_too),
		cmocka_unit_test(failures_at_a_peak_do_not_end_repeats_for_the_night),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
