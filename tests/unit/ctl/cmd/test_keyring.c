/* SPDX-License-Identifier: Apache-2.0
 *
 * cmd_keyring: what is asked, and what an operator reads.
 */
#include "tests/unit/ctl/cmd/fixture.h"

static void list_shows_who_has_what(void **state)
{
	(void)state;
	fixture.answer = "{\"revision\":2,\"members\":3,\"secrets\":["
			 "{\"id\":1,\"mark\":\"0a1b2c3d\",\"in_use\":true,\"members\":3,"
			 "\"without\":[]},"
			 "{\"id\":2,\"mark\":\"ffffffff\",\"in_use\":false,\"members\":2,"
			 "\"without\":[{\"name\":\"eu-1\",\"state\":\"dead\"}]}]}";
	EXPECT("keyring list --admin a", COMMAND_OK,
	       "     1  0a1b2c3d     yes           3 of 3  -\n",
	       "     2  ffffffff     -             2 of 3  eu-1 (dead)\n");
	assert_string_equal(fixture.asked, "GET a /keyring");
	EXPECT("keyring --json", COMMAND_OK, "\"revision\":2");
	fixture.answer = "{}";
	EXPECT("keyring list", COMMAND_FAILED, "the member has no keyring");
}

static void changes_are_asked_for(void **state)
{
	(void)state;
	fixture.answer = "{\"id\":2}";
	EXPECT("keyring install --admin a", COMMAND_OK, "meridianctl keyring use 2");
	assert_string_equal(fixture.asked, "POST a /keyring?install=1");
	EXPECT("keyring use 2 --admin a", COMMAND_OK, "secret 2 is now in use");
	assert_string_equal(fixture.asked, "POST a /keyring?use=2");
	EXPECT("keyring remove 2 --force --admin a", COMMAND_OK, "secret 2 is removed");
	assert_string_equal(fixture.asked, "POST a /keyring?remove=2&force=1");
	fixture.answer = NULL;
	fixture.error = "2 of 3 live members";
	EXPECT("keyring use 2", COMMAND_FAILED, "2 of 3 live members");
}

static void wrong_words_are_named(void **state)
{
	static const char *const lines[] = { "keyring rotate",    "keyring use",
					     "keyring use x",     "keyring use 300",
					     "keyring list 1",    "keyring remove",
					     "keyring install 2", "keyring use 1 2" };

	(void)state;
	for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++)
		EXPECT(lines[i], COMMAND_USAGE, "usage: meridianctl keyring");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(list_shows_who_has_what),
		cmocka_unit_test(changes_are_asked_for),
		cmocka_unit_test(wrong_words_are_named),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
