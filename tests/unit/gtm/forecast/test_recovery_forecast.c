/* SPDX-License-Identifier: Apache-2.0
 *
 * recovery: the prediction matches the steering settings and the flap penalty.
 */
#include "gtm/forecast/recovery_forecast.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static const struct failover_conf defaults = { .return_after_ms = 30000,
					       .slow_start_ms = 90000,
					       .flap_half_life_ms = 300000 };

static mono_t at(int64_t s)
{
	return mono_add_ms((mono_t){ 1 }, s * 1000);
}

static struct region_health healthy(void)
{
	struct region_health verdict = { 0 };

	health_follow(&verdict, &defaults, FINDING_UP, false, at(0));
	return verdict;
}

static void a_first_failure_costs_return_after_and_slow_start(void **state)
{
	const struct recovery none = recovery_of_health(healthy(), &defaults, false, at(1000));
	const struct recovery first = recovery_of_health(healthy(), &defaults, true, at(1000));

	(void)state;
	assert_int_equal(recovery_total_ms(&none), 0);
	assert_int_equal(first.wait_ms, 30000);
	assert_int_equal(first.slow_start_ms, 90000);
}

static void the_time_left_counts_down(void **state)
{
	struct region_health verdict = healthy();

	(void)state;
	health_follow(&verdict, &defaults, FINDING_GONE, false, at(900));
	for (int64_t s = 0; s < 120; s++) {
		health_follow(&verdict, &defaults, FINDING_UP, false, at(1010 + s));
		const struct recovery left =
			recovery_of_health(verdict, &defaults, false, at(1010 + s));
		assert_int_equal(recovery_total_ms(&left), (120 - s) * 1000);
		assert_string_equal(recovery_state(&left),
				    s < 30 ? "waiting to return" : "in slow start");
	}
}

/* The wait is 30 s times the square of the penalty, which decays from 3 meanwhile. */
static void flapping_adds_its_penalty(void **state)
{
	struct region_health verdict = healthy();

	(void)state;
	verdict.failback.penalty = 2;
	verdict.failback.failed_at = at(1000);
	const struct recovery third = recovery_of_health(verdict, &defaults, true, at(1000));
	assert_in_range(third.wait_ms, 140000, 143000);
	assert_int_equal(third.slow_start_ms, 90000);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_first_failure_costs_return_after_and_slow_start),
		cmocka_unit_test(the_time_left_counts_down),
		cmocka_unit_test(flapping_adds_its_penalty),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
