/* SPDX-License-Identifier: Apache-2.0
 *
 * cmd_purge: posts exactly one wish, escaped, and shows what came of it.
 */
#include "tests/unit/ctl/cmd/fixture.h"

static void each_kind_of_wish_is_posted(void **state)
{
	(void)state;
	fixture.answer = "{\"records\": 2}";
	EXPECT("purge https://a.example/b?c=d --admin unix:/s", COMMAND_OK, "unix:/s: purged");
	assert_string_equal(fixture.asked,
			    "POST unix:/s /purge?url=https%3A%2F%2Fa.example%2Fb%3Fc%3Dd");
	EXPECT("purge --prefix //a.example/b --admin unix:/s", COMMAND_OK, "purged");
	assert_string_equal(fixture.asked, "POST unix:/s /purge?prefix=%2F%2Fa.example%2Fb");
	EXPECT("purge --tag p-17 --soft --admin unix:/s", COMMAND_OK, "marked stale");
	assert_string_equal(fixture.asked, "POST unix:/s /purge?tag=p-17&soft=1");
	EXPECT("purge --all --admin unix:/s", COMMAND_OK, "purged");
	assert_string_equal(fixture.asked, "POST unix:/s /purge?all=1");
}

static void what_could_mean_nothing_is_told(void **state)
{
	(void)state;
	fixture.answer = "{\"records\": 0}";
	EXPECT("purge //a.example/", COMMAND_OK, "nothing to purge");
}

static void purges_may_be_numbered(void **state)
{
	(void)state;
	fixture.answer = "{\"records\": 1}";
	EXPECT("purge --all --source c&s --number 7 --admin unix:/s", COMMAND_OK, "purged");
	assert_string_equal(fixture.asked, "POST unix:/s /purge?all=1&source=c%26s&number=7");
	fixture.answer = "{\"records\": 0, \"known\": true}";
	EXPECT("purge --all --source cms --number 7", COMMAND_OK, "already applied");
	EXPECT("purge --all --source cms", COMMAND_USAGE, "usage");
	EXPECT("purge --all --number 7", COMMAND_USAGE, "usage");
}

static void none_or_several_wishes_are_usage(void **state)
{
	(void)state;
	EXPECT("purge", COMMAND_USAGE, "usage");
	EXPECT("purge --all --tag a", COMMAND_USAGE, "usage");
	EXPECT("purge --tag a --tag=b", COMMAND_USAGE, "once for each");
	EXPECT("purge //a/ //b/", COMMAND_USAGE, "usage");
	EXPECT("purge //a/ --prefix //a/", COMMAND_USAGE, "usage");
}

static void who_has_not_confirmed_is_named(void **state)
{
	(void)state;
	fixture.answer =
		"{\"records\": 1, \"number\": 7, \"edges\": ["
		"{\"name\": \"a\", \"region\": \"r\", \"state\": \"alive\", \"confirmed\": true}]}";
	EXPECT("purge --all --wait --admin unix:/s", COMMAND_OK, "purged; confirmed 1/1\n");
	fixture.answer =
		"{\"records\": 1, \"number\": 7, \"edges\": ["
		"{\"name\": \"a\", \"region\": \"r\", \"state\": \"alive\", \"confirmed\": true},"
		"{\"name\": \"b\", \"region\": \"s\", \"state\": \"dead\", \"confirmed\": false}]}";
	EXPECT("purge --all --admin unix:/s", COMMAND_OK, "purged; sent to 1 other edge\n");
	EXPECT("purge --all --wait --admin unix:/s", COMMAND_FAILED,
	       "purged; confirmed 1/2; not confirmed: b (s, dead)\n");
	assert_string_equal(fixture.asked, "GET unix:/s /purge?number=7");
	EXPECT("purge --all --wait --here", COMMAND_USAGE, "usage");
}

static void refusal_is_shown(void **state)
{
	(void)state;
	fixture.answer = NULL;
	fixture.error = "no service is configured for this host";
	EXPECT("purge //a.example/", COMMAND_FAILED, "no service is configured");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_kind_of_wish_is_posted),
		cmocka_unit_test(what_could_mean_nothing_is_told),
		cmocka_unit_test(purges_may_be_numbered),
		cmocka_unit_test(none_or_several_wishes_are_usage),
		cmocka_unit_test(who_has_not_confirmed_is_named),
		cmocka_unit_test(refusal_is_shown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
