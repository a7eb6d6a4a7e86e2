/* SPDX-License-Identifier: Apache-2.0
 *
 * cmd_drain: each form goes to its page, and what is unclear goes nowhere.
 */
#include "tests/unit/ctl/fixture.h"

static void each_goes_to_its_page(void **state)
{
	(void)state;
	fixture.answer = "{\"node\":\"e\",\"drains\":[],\"overrides\":[]}";
	EXPECT("undrain edge --admin unix:/s", COMMAND_OK, "e: nothing is drained");
	assert_string_equal(fixture.asked, "POST unix:/s /drain?on=0");
	EXPECT("drain origin app a:1 --for 5m --admin unix:/s", COMMAND_OK, "e: ");
	assert_string_equal(fixture.asked, "POST unix:/s /drain?on=1&pool=app&server=a%3A1&for=5m");
	EXPECT("drain service web --region eu --share 5 --admin unix:/s", COMMAND_OK, "override");
	assert_string_equal(fixture.asked,
			    "POST unix:/s /override?region=eu&kind=drain&service=web&share=5");
}

static void anything_else_is_usage(void **state)
{
	(void)state;
	EXPECT("drain", COMMAND_USAGE, "usage");
	EXPECT("drain maybe", COMMAND_USAGE, "usage");
	EXPECT("drain service web", COMMAND_USAGE, "usage");
	EXPECT("drain edge --region eu", COMMAND_USAGE, "usage");
	EXPECT("drain edge --share 5", COMMAND_USAGE, "for regions and services");
}

static void refusal_is_shown(void **state)
{
	(void)state;
	fixture.answer = NULL;
	fixture.error = "127.0.0.1:9101: changes need the unix socket";
	EXPECT("drain edge", COMMAND_FAILED, "changes need the unix socket");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_goes_to_its_page),
		cmocka_unit_test(anything_else_is_usage),
		cmocka_unit_test(refusal_is_shown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
