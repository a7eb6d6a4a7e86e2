/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of core/base/span.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/span.h"

static void numbers_are_written_in_decimal(void **state)
{
	uint8_t digits[U64_MAX_DIGITS];

	(void)state;
	assert_true(span_eq(span_of_u64(0, digits), SPAN_LIT("0")));
	assert_true(span_eq(span_of_u64(1020, digits), SPAN_LIT("1020")));
	assert_true(span_eq(span_of_u64(UINT64_MAX, digits), SPAN_LIT("18446744073709551615")));
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(numbers_are_written_in_decimal) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
