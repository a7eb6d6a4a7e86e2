/* SPDX-License-Identifier: Apache-2.0
 *
 * expiry: what counts as soon, for long and short lifetimes.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "daemon/problems/expiry.h"

static enum problem_severity with_hours_left(int64_t left_h, int64_t lifetime_h)
{
	const int64_t until_s = 2000000000;

	return expiry_severity(&(struct expiry){ .from_s = until_s - lifetime_h * 3600,
						 .until_s = until_s,
						 .now_s = until_s - left_h * 3600 });
}

static void a_long_lifetime_has_fixed_thresholds(void **state)
{
	(void)state;
	assert_int_equal(with_hours_left(337, 8760), PROBLEM_INFO);
	assert_int_equal(with_hours_left(335, 8760), PROBLEM_WARNING);
	assert_int_equal(with_hours_left(47, 8760), PROBLEM_CRITICAL);
	assert_int_equal(with_hours_left(-1, 8760), PROBLEM_CRITICAL);
}

static void a_short_lifetime_is_quiet_until_its_renewal_is_late(void **state)
{
	(void)state;
	assert_int_equal(with_hours_left(8, 24), PROBLEM_INFO);
	assert_int_equal(with_hours_left(5, 24), PROBLEM_WARNING);
	assert_int_equal(with_hours_left(2, 24), PROBLEM_CRITICAL);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_long_lifetime_has_fixed_thresholds),
		cmocka_unit_test(a_short_lifetime_is_quiet_until_its_renewal_is_late),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
