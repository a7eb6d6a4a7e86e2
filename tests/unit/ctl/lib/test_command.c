/* SPDX-License-Identifier: Apache-2.0
 *
 * command: commands and options are found, and what is wrong is said.
 */
#include "tests/unit/ctl/cmd/fixture.h"

static void help_names_every_command(void **state)
{
	(void)state;
	EXPECT("--help", COMMAND_OK, "status", "explain", "drain", "cluster", "unix:");
	EXPECT("drain region x --help", COMMAND_OK, "drain origin POOL SERVER");
	EXPECT("help", COMMAND_OK, "usage");
	EXPECT("", COMMAND_USAGE, "usage");
	EXPECT("--version", COMMAND_OK, MERIDIAN_VERSION);
	EXPECT("dance", COMMAND_USAGE, "unknown command 'dance'");
}

static void short_help_works_everywhere_but_as_a_value(void **state)
{
	char line[64];

	(void)state;
	EXPECT("-h", COMMAND_OK, "Commands:");
	for (const struct command *const *command = commands; *command; command++) {
		snprintf(line, sizeof(line), "%s -h", (*command)->name);
		EXPECT(line, COMMAND_OK, (*command)->summary);
	}
	EXPECT("-h drain", COMMAND_OK, "--ramp DURATION\n");
	EXPECT("cluster init -h", COMMAND_OK, "cluster init DIRECTORY");
	EXPECT("purge --all -h", COMMAND_OK, "Options:");
	fixture.answer = "{\"drains\":[]}";
	EXPECT("drain origin app a:1 --reason -h --admin a", COMMAND_OK,
	       "no edge or origin drains");
	assert_string_equal(fixture.asked, "POST a /drain?on=1&pool=app&server=a%3A1&reason=-h");
}

static void options_stand_anywhere(void **state)
{
	const char *admin = NULL;
	bool json = false;
	const struct command_option options[] = { { "admin", &admin, NULL },
						  { "json", NULL, &json },
						  { .name = NULL } };
	char *argv[] = { "x", "one", "--admin=a:1", "two", "--json", "--", NULL };
	struct ctl ctl = { .send = NULL };
	int argc = 6;

	(void)state;
	assert_int_equal(command_options(&ctl, options, &argc, argv), COMMAND_OK);
	assert_int_equal(argc, 4);
	assert_string_equal(argv[2], "two");
	assert_string_equal(admin, "a:1");
	assert_true(json);
}

static void wrong_options_are_named(void **state)
{
	(void)state;
	EXPECT("status --jsno", COMMAND_USAGE, "unknown option --jsno");
	EXPECT("status --admin", COMMAND_USAGE, "--admin needs a value");
	EXPECT("status more", COMMAND_USAGE, "usage: meridianctl status");
}

static void admin_is_taken_from_option_environment_or_default(void **state)
{
	(void)state;
	fixture.answer = "{}";
	assert_int_equal(setenv("MERIDIAN_ADMIN", "y:2", 1), 0);
	EXPECT("--admin x:1 dnssec", COMMAND_FAILED, "x:1");
	EXPECT("dnssec", COMMAND_FAILED, "y:2");
	assert_int_equal(unsetenv("MERIDIAN_ADMIN"), 0);
	EXPECT("dnssec", COMMAND_FAILED, "127.0.0.1:9101");
}

static void events_use_standard_terms_and_omit_hashes(void **state)
{
	(void)state;
	fixture.answer = "{\"events\":[{\"event\":\"x\",\"fields\":{\"eyes\":2,\"hash\":\"ab\","
			 "\"full_pct\":7}}]}";
	EXPECT("events --at g", COMMAND_OK, "x vantage_points=2 utilization_pct=7\n");
	EXPECT("events --at g --json", COMMAND_OK, "\"eyes\":2,\"hash\":");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(help_names_every_command),
		cmocka_unit_test(short_help_works_everywhere_but_as_a_value),
		cmocka_unit_test(options_stand_anywhere),
		cmocka_unit_test(wrong_options_are_named),
		cmocka_unit_test(admin_is_taken_from_option_environment_or_default),
		cmocka_unit_test(events_use_standard_terms_and_omit_hashes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
