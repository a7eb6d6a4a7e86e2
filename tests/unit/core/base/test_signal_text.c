/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of core/base/signal_text.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/signal_text.h"

static void dates_match_the_c_library(void **state)
{
	(void)state;
	for (time_t t = 0; t < INT64_C(4200000000); t += 86399) { /* every day until 2103 */
		char found[64], expected[64];
		struct signal_text text = signal_text_in(found, sizeof(found));
		struct tm tm;

		signal_text_rfc3339(&text, t);
		signal_text_rfc3164(&text, t);
		strftime(expected, sizeof(expected), "%FT%T%b %e %T", gmtime_r(&t, &tm));
		assert_string_equal(found, expected);
	}
}

static void numbers_are_padded_and_text_is_cut_off(void **state)
{
	char found[30];
	struct signal_text text = signal_text_in(found, sizeof(found));

	(void)state;
	signal_text_number(&text, "0x", 0xa, 16, 2);
	signal_text_number(&text, " ", UINT64_MAX, 10, 1);
	signal_text_str(&text, " and more");
	assert_string_equal(found, "0x0a 18446744073709551615 and");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(dates_match_the_c_library),
		cmocka_unit_test(numbers_are_padded_and_text_is_cut_off),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
