/* SPDX-License-Identifier: Apache-2.0
 *
 * cmd_drain: each form goes to its page, and what is unclear goes nowhere.
 */
#include "tests/unit/ctl/cmd/fixture.h"

static void each_goes_to_its_page(void **state)
{
	(void)state;
	fixture.answer = "{\"node\":\"e\",\"drains\":[],\"overrides\":[]}";
	EXPECT("undrain edge --admin unix:/s", COMMAND_OK,
	       "undrained the edge\ne: no edge or origin drains");
	assert_string_equal(fixture.asked, "POST unix:/s /drain?on=0");
	EXPECT("drain origin app a:1 --for 5m --admin unix:/s", COMMAND_OK, "e: ");
	assert_string_equal(fixture.asked, "POST unix:/s /drain?on=1&pool=app&server=a%3A1&for=5m");
	EXPECT("drain service web --region eu --share 5 --admin unix:/s", COMMAND_OK, "override");
	assert_string_equal(fixture.changed,
			    "POST unix:/s /override?region=eu&kind=drain&service=web&share=5");
}

static void anything_else_is_usage(void **state)
{
	(void)state;
	EXPECT("drain", COMMAND_USAGE, "usage");
	EXPECT("drain maybe", COMMAND_USAGE, "usage");
	EXPECT("drain service web", COMMAND_USAGE, "usage");
	EXPECT("drain edge --region eu", COMMAND_USAGE, "usage");
	EXPECT("drain edge --share 5", COMMAND_USAGE, "only to regions and services");
}

static void refusal_is_shown(void **state)
{
	(void)state;
	fixture.answer = NULL;
	fixture.error = "127.0.0.1:9101: changes need the unix socket";
	EXPECT("drain edge", COMMAND_FAILED, "changes need the unix socket");
}

static void drains_of_regions_are_listed_and_their_end_is_confirmed(void **state)
{
	(void)state;
	fixture.answer = "{\"node\":\"e\",\"drains\":[],\"overrides\":[{\"kind\":\"drain\","
			 "\"region\":\"eu\",\"keeps_pct\":95,\"will_keep_pct\":0}]}";
	EXPECT("drain list", COMMAND_OK,
	       "Region eu is draining: it keeps 95% of its clients, ramping to 0%\n");
	EXPECT("undrain service web --region eu", COMMAND_OK,
	       "found no active drain or override of service web in region eu\nREGION");
	EXPECT("undrain region us", COMMAND_OK, "found no active drain or override of region us\n");
	assert_non_null(strstr(fixture.changed, "/override?region=us&kind=clear"));
	EXPECT("undrain region eu", COMMAND_OK, "cleared the drain or override of region eu\n");
	fixture.answer =
		"{\"overrides\":[{\"kind\":\"drain\",\"region\":\"eu\",\"service\":\"web\"}]}";
	EXPECT("undrain service web --region eu", COMMAND_OK,
	       "cleared the drain or override of service web in region eu\nREGION");
	fixture.answer = "{\"program\":\"meridian-edge\"}";
	fixture.status = 502;
	fixture.error = "@gtm cannot be reached";
	fixture_expect_exactly("undrain region eu --admin e:1", COMMAND_FAILED,
			       "meridianctl: e:1: this command needs a cluster, but the member is "
			       "standalone (it has no `cluster` section)\n");
	fixture.answer = "{\"program\":\"meridian-edge\",\"view\":{}}";
	fixture_expect_exactly("undrain region eu", COMMAND_FAILED,
			       "meridianctl: @gtm cannot be reached\n");
	fixture.status = 0;
}

static void draining_the_last_healthy_region_warns(void **state)
{
	char *output;

	(void)state;
	fixture.answer = "{\"overrides\":[{\"region\":\"eu\",\"will_keep_pct\":0},{\"region\":"
			 "\"us\",\"service\":\"web\",\"will_keep_pct\":0}],\"services\":{\"web\":{"
			 "\"names\":[],\"regions\":{\"eu\":{\"state\":\"up\"},\"us\":{\"state\":"
			 "\"up\"},\"ap\":{\"state\":\"down\"}}},\"api\":{\"names\":[],\"regions\":{"
			 "\"eu\":{\"state\":\"up\"},\"us\":{\"state\":\"degraded\"}}}}}";
	assert_int_equal(fixture_run("drain region eu", &output), COMMAND_OK);
	assert_non_null(
		strstr(output, "service web has no healthy region left, so DNS fails open"));
	assert_null(strstr(output, "service api"));
	free(output);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_goes_to_its_page),
		cmocka_unit_test(anything_else_is_usage),
		cmocka_unit_test(refusal_is_shown),
		cmocka_unit_test(drains_of_regions_are_listed_and_their_end_is_confirmed),
		cmocka_unit_test(draining_the_last_healthy_region_warns),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
