/* SPDX-License-Identifier: Apache-2.0
 *
 * cmd_dnssec: what an operator copies into the parent zone.
 */
#include "tests/unit/ctl/cmd/fixture.h"

static const char answer[] =
	"{\"signed_zones\":[{\"name\":\"example.com.\",\"denial\":\"nsec\",\"signed_until\":"
	"\"2027-01-05T00:00:00Z\",\"keys\":[{\"tag\":3613,\"algorithm\":\"ED25519\",\"signs\":"
	"\"keys\",\"ds\":\"3613 15 2 3aa5\"},{\"tag\":7,\"algorithm\":\"ED25519\",\"signs\":"
	"\"data\",\"next\":\"retired\",\"next_at\":\"2027-01-01T00:00:00Z\",\"ds\":null}],"
	"\"awaits_ds_of\":3613}]}";

static void keys_and_the_parents_records_are_shown(void **state)
{
	(void)state;
	fixture.answer = answer;
	EXPECT("dnssec --admin g:1", COMMAND_OK, "example.com.     3613  ED25519    keys",
	       "example.com.        7  ED25519    data   retired 2027-01-01T00:00:00Z",
	       "\nexample.com. IN DS 3613 15 2 3aa5\n",
	       "meridianctl dnssec ds-seen example.com. 3613\n");
	assert_string_equal(fixture.asked, "GET g:1 /dnssec");
	EXPECT("dnssec --json", COMMAND_OK, "\"signed_zones\":[");
}

static void who_has_seen_the_ds_says_so(void **state)
{
	(void)state;
	fixture.answer = "{}";
	EXPECT("dnssec ds-seen a&b.example 7 --admin g:1", COMMAND_OK, "confirmed");
	assert_string_equal(fixture.asked, "POST g:1 /dnssec/ds-seen?zone=a%26b.example&key=7");
	EXPECT("dnssec confirm a.example 7 --admin g:1", COMMAND_OK, "confirmed");
	assert_string_equal(fixture.asked,
			    "POST g:1 /dnssec/ds-seen?zone=a.example&key=7&handover=1");
	EXPECT("dnssec ds-seen example.com", COMMAND_USAGE, "usage");
	fixture.answer = NULL;
	fixture.error = "g:1: no such key";
	EXPECT("dnssec ds-seen example.com 8", COMMAND_FAILED, "no such key");
}

static void what_is_no_answer_is_said(void **state)
{
	(void)state;
	fixture.answer = "{}";
	EXPECT("dnssec", COMMAND_FAILED, "check that this member is a GTM");
	fixture.answer = "{\"signed_zones\":[7,{\"keys\":[1]}]}";
	EXPECT("dnssec", COMMAND_OK, "ZONE");
	fixture.answer = NULL;
	fixture.error = "g:1: nobody listens";
	EXPECT("dnssec", COMMAND_FAILED, "nobody listens");
	EXPECT("dnssec example.com", COMMAND_USAGE, "usage");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(keys_and_the_parents_records_are_shown),
		cmocka_unit_test(who_has_seen_the_ds_says_so),
		cmocka_unit_test(what_is_no_answer_is_said),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
