/* SPDX-License-Identifier: Apache-2.0
 *
 * cmd_explain: the steps of a decision, readable.
 */
#include "tests/unit/ctl/cmd/fixture.h"

static const char answer[] =
	"{\"name\":\"www.example.com\",\"client\":\"198.51.100.0/24\",\"steps\":["
	"{\"step\":\"client\",\"text\":\"IE\"},{\"step\":\"room\",\"text\":\"eu-west is at 12%\"},"
	"{\"step\":\"outside\",\"text\":\"eu-west passes\"}],"
	"\"answer\":{\"region\":\"eu-west\",\"addresses\":[\"203.0.113.10\"],\"ttl_s\":30,"
	"\"scope\":20}}";

static void steps_and_answer_are_shown(void **state)
{
	(void)state;
	fixture.answer = answer;
	EXPECT("explain www.example.com --client 198.51.100.0/24 --admin g:1", COMMAND_OK,
	       "Region:  eu-west\nAnswer:  203.0.113.10 (TTL 30 s, ECS scope /20)\n",
	       "capacity  eu-west is at 12%", "client    IE", "probe     eu-west passes");
	assert_string_equal(fixture.asked,
			    "GET g:1 /explain?name=www.example.com&client=198.51.100.0%2F24");
	EXPECT("explain a --client ::1 --json", COMMAND_OK, "\"steps\":[");
}

static void an_answer_without_a_region_is_the_fallback_or_servfail(void **state)
{
	(void)state;
	fixture.answer =
		"{\"steps\":[],\"answer\":{\"region\":null,\"addresses\":[\"192.0.2.1\"]}}";
	EXPECT("explain a --client ::1", COMMAND_OK, "none (fallback addresses)",
	       "Answer:  192.0.2.1");
	fixture.answer = "{\"steps\":[],\"answer\":{\"region\":null,\"addresses\":[]}}";
	EXPECT("explain a --client ::1", COMMAND_OK, "Answer:  SERVFAIL");
}

static void the_resolver_is_passed_on(void **state)
{
	(void)state;
	fixture.answer = answer;
	EXPECT("explain a --client 0.0.0.0/0 --resolver 192.0.2.53 --admin g:1", COMMAND_OK,
	       "Answer:");
	assert_string_equal(fixture.asked,
			    "GET g:1 /explain?name=a&client=0.0.0.0%2F0&resolver=192.0.2.53");
}

static void what_is_no_explanation_is_said(void **state)
{
	(void)state;
	fixture.answer = "{}";
	EXPECT("explain a --client ::1", COMMAND_FAILED, "is this a GTM?");
	fixture.answer = "{\"steps\":[7,{}],\"answer\":{\"addresses\":[1]}}";
	EXPECT("explain a --client ::1", COMMAND_OK, "Name:");
	fixture.answer = NULL;
	fixture.error = "g:1: no steered name 'a'; known: www.example.com";
	EXPECT("explain a --client ::1", COMMAND_FAILED, "known: www.example.com");
	EXPECT("explain a", COMMAND_USAGE, "--client is required", "usage");
	EXPECT("explain a --client ireland", COMMAND_FAILED, "--client expects an IP address");
	EXPECT("explain --client ::1", COMMAND_USAGE, "usage");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(steps_and_answer_are_shown),
		cmocka_unit_test(an_answer_without_a_region_is_the_fallback_or_servfail),
		cmocka_unit_test(the_resolver_is_passed_on),
		cmocka_unit_test(what_is_no_explanation_is_said),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
