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

static void spans_sort_bytewise_with_a_prefix_first(void **state)
{
	(void)state;
	assert_true(span_compare(SPAN_LIT("ab"), SPAN_LIT("b")) < 0);
	assert_true(span_compare(SPAN_LIT("ab"), SPAN_LIT("a")) > 0);
	assert_true(span_compare(SPAN_NONE, SPAN_LIT("a")) < 0);
	assert_int_equal(span_compare(SPAN_NONE, SPAN_LIT("")), 0);
}

static void lists_match_only_whole_strings(void **state)
{
	static const char *const strings[] = { "one", NULL, "Two" };

	(void)state;
	assert_true(span_in(SPAN_LIT("Two"), strings, 3));
	assert_false(span_in(SPAN_LIT("Two"), strings, 2));
	assert_false(span_in(SPAN_LIT("two"), strings, 3));
	assert_true(span_in_nocase(SPAN_LIT("two"), strings, 3));
	assert_false(span_in_nocase(SPAN_LIT("on"), strings, 3));
	assert_true(string_in("Two", strings, 3));
	assert_false(string_in("two", strings, 3));
	assert_false(string_in("", strings, 3));
	assert_false(string_in(NULL, strings, 3));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(numbers_are_written_in_decimal),
		cmocka_unit_test(spans_sort_bytewise_with_a_prefix_first),
		cmocka_unit_test(lists_match_only_whole_strings),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
