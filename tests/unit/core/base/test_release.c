/* SPDX-License-Identifier: Apache-2.0 */
#include "core/base/release.h"

#include "core/base/version.h"
#include "tests/unit/edge/edge_test.h"

static void releases_compare_as_numbers(void **state)
{
	(void)state;
	assert_int_equal(release_of(version_full), RELEASE_CURRENT);
	assert_int_equal(release_of("0.4.7"), release_of("0.4.0+1a2b3c4d"));
	assert_true(release_of("0.9.0") < release_of("0.10.0+1a2b3c4"));
	assert_true(release_of("0.999.0") < release_of("1.0.0"));
}

static void only_a_known_release_before_the_previous_one_is_too_old(void **state)
{
	const char *const accepted[] = {
		"0.4.0+1a2b3c4d", version_full, "0.10.0", "1.0.0", NULL, "", "0.3", "x.3.0"
	};

	(void)state;
	assert_true(release_is_too_old("0.1.0"));
	assert_true(release_is_too_old("0.3.0+1a2b3c4d"));
	for (size_t i = 0; i < ARRAY_LEN(accepted); i++)
		assert_false(release_is_too_old(accepted[i]));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(releases_compare_as_numbers),
		cmocka_unit_test(only_a_known_release_before_the_previous_one_is_too_old),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
