/* SPDX-License-Identifier: Apache-2.0
 *
 * test_progress: who may keep us waiting on, and who has stopped.
 */
#include "edge/http/progress_timeout.h"

#include "tests/unit/edge/edge_test.h"

enum { SPAN_MS = 1000 };

static mono_t at_ms(int64_t ms)
{
	return mono_add_ms(MONO_ZERO, ms);
}

static void any_byte_is_enough_where_no_rate_is_asked(void **state)
{
	const struct progress_limit span = { SPAN_MS, 0 };
	struct progress_timer progress;

	(void)state;
	progress_begin(&progress, at_ms(0), span);
	progress_record(&progress, at_ms(500), span, 0);
	assert_int_equal(progress.until.ns, at_ms(1000).ns);
	progress_record(&progress, at_ms(900), span, 1);
	assert_int_equal(progress.until.ns, at_ms(1900).ns);
}

static void bytes_that_trickle_gain_no_time(void **state)
{
	const struct progress_limit span = { SPAN_MS, 100 };
	struct progress_timer progress;

	(void)state;
	progress_begin(&progress, at_ms(0), span);
	for (int64_t i = 1; i < 100; i++)
		progress_record(&progress, at_ms(i * 10), span, 1);
	assert_int_equal(progress.until.ns, at_ms(1000).ns);
	progress_record(&progress, at_ms(995), span, 1);
	assert_int_equal(progress.until.ns, at_ms(1995).ns);
}

static void rate_that_is_asked_no_more_is_not_owed(void **state)
{
	const struct progress_limit strict = { SPAN_MS, 100 }, mild = { SPAN_MS, 0 };
	struct progress_timer progress;

	(void)state;
	progress_begin(&progress, at_ms(0), strict);
	progress_record(&progress, at_ms(10), strict, 10);
	progress_record(&progress, at_ms(500), mild, 1);
	assert_int_equal(progress.until.ns, at_ms(1500).ns);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(any_byte_is_enough_where_no_rate_is_asked),
		cmocka_unit_test(bytes_that_trickle_gain_no_time),
		cmocka_unit_test(rate_that_is_asked_no_more_is_not_owed),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
