/* SPDX-License-Identifier: Apache-2.0
 *
 * words: short, and never better than the truth.
 */
#include "tests/unit/ctl/cmd/fixture.h"

#include "ctl/drill/json_read.h"

static void times_take_the_unit_that_fits(void **state)
{
	(void)state;
	assert_string_equal(human_ms(0).text, "0 s");
	assert_string_equal(human_ms(4.24).text, "4.2 ms");
	assert_string_equal(human_ms(99.7).text, "99.7 ms");
	assert_string_equal(human_ms(999.7).text, "1 s");
	assert_string_equal(human_ms(-12340).text, "-12.3 s");
	assert_string_equal(human_ms(2592e3).text, "43.2 min");
	assert_string_equal(human_ms(2592e6).text, "30 days");
	assert_string_equal(human_at(NULL, "p99_ms").text, "-");
}

static void nearly_all_is_not_all(void **state)
{
	(void)state;
	assert_string_equal(human_pct(99.9995).text, "99.9995%");
	assert_string_equal(human_pct(100).text, "100%");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(times_take_the_unit_that_fits),
		cmocka_unit_test(nearly_all_is_not_all),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
