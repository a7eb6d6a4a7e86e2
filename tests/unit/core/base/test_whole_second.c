/* SPDX-License-Identifier: Apache-2.0 */
#include "core/base/whole_second.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static int64_t next_run_ms(mono_t (*align)(mono_t), int64_t ran_at_ms)
{
	return mono_diff_ms(align(mono_add_ms(MONO_ZERO, ran_at_ms + MS_PER_S)), MONO_ZERO);
}

static void timers_of_any_phase_meet_and_never_run_later(void **state)
{
	(void)state;
	for (int64_t ms = 7000; ms < 8000; ms++)
		assert_int_equal(next_run_ms(whole_second_before, ms), 8000);
}

static void a_late_run_leaves_at_least_half_a_period(void **state)
{
	(void)state;
	assert_int_equal(next_run_ms(whole_second_near, 7000), 8000);
	assert_int_equal(next_run_ms(whole_second_near, 7499), 8000);
	assert_int_equal(next_run_ms(whole_second_near, 7999), 9000);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(timers_of_any_phase_meet_and_never_run_later),
		cmocka_unit_test(a_late_run_leaves_at_least_half_a_period),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
