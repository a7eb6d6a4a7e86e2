/* SPDX-License-Identifier: Apache-2.0 */
#include "edge/outcome/path_times.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { POLL = 0x10000007, SAME_SLOT = 0x20000007 };

static void a_long_poll_stays_slow_through_quick_responses(void **state)
{
	(void)state;
	static struct path_times times;

	assert_int_equal(path_times_peak_ms(&times, POLL), PATH_TIME_UNKNOWN);
	path_times_add(&times, POLL, 25000);
	for (int i = 0; i < 40; i++)
		path_times_add(&times, POLL, 5);
	assert_in_range(path_times_peak_ms(&times, POLL), 12500, 25000);
	for (int i = 0; i < 1000; i++)
		path_times_add(&times, POLL, 5);
	assert_int_equal(path_times_peak_ms(&times, POLL), 5);
	path_times_add(&times, POLL, 3600000);
	assert_int_equal(path_times_peak_ms(&times, POLL), 65535);
}

static void a_slow_path_keeps_its_slot_and_a_fast_one_does_not(void **state)
{
	(void)state;
	static struct path_times times;

	path_times_add(&times, SAME_SLOT, 0);
	assert_int_equal(path_times_peak_ms(&times, SAME_SLOT), 1);
	path_times_add(&times, POLL, 25000);
	path_times_add(&times, SAME_SLOT, 5);
	assert_int_equal(path_times_peak_ms(&times, SAME_SLOT), PATH_TIME_UNKNOWN);
	assert_in_range(path_times_peak_ms(&times, POLL), 24000, 25000);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_long_poll_stays_slow_through_quick_responses),
		cmocka_unit_test(a_slow_path_keeps_its_slot_and_a_fast_one_does_not),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
