/* SPDX-License-Identifier: Apache-2.0
 *
 * cmd_pool: servers in a table, and each change as one request.
 */
#include "tests/unit/ctl/cmd/fixture.h"

static void each_change_is_one_request(void **state)
{
	static const struct {
		const char *line, *asked, *says;
	} rows[] = {
		{ "pool add app a.b:80 --weight 3 --max-connections 9 --zone z&1 --backup",
		  "POST unix:/s "
		  "/pools?pool=app&server=a.b%3A80&weight=3&max_connections=9&zone=z%261&"
		  "backup=true",
		  "app: a.b:80 was added" },
		{ "pool set app a.b:80 --weight 0",
		  "PUT unix:/s /pools?pool=app&server=a.b%3A80&weight=0", "changed" },
		{ "pool reset app a.b:80", "PUT unix:/s /pools?pool=app&server=a.b%3A80&reset=1",
		  "was reset" },
		{ "pool remove app a.b:80", "DELETE unix:/s /pools?pool=app&server=a.b%3A80",
		  "was removed" },
	};

	(void)state;
	fixture.answer = "{}";
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		char line[256];
		snprintf(line, sizeof(line), "%s --admin unix:/s", rows[i].line);
		EXPECT(line, COMMAND_OK, rows[i].says);
		assert_string_equal(fixture.asked, rows[i].asked);
	}
	fixture.answer = "{\"unsaved\": true}";
	EXPECT("pool remove app a.b:80 --admin unix:/s", COMMAND_OK, "a restart will undo it");
}

static void servers_are_listed_with_who_lists_them(void **state)
{
	(void)state;
	fixture.answer =
		"[{\"name\": \"app\", \"discover\": {\"source\": \"srv\", \"trouble\": \"timed "
		"out\"}, "
		"\"removed\": [\"gone:1\"], \"origins\": [{\"server\": \"a:1\", \"address\": "
		"\"10.0.0.1:1\", \"by\": \"srv\", \"tier\": \"near\", \"health\": \"up\", "
		"\"weight\": 7, "
		"\"draining\": true, \"load\": {\"in_hand\": 5}}]}, {\"name\": \"web\", "
		"\"origins\": "
		"[{\"server\": \"b:1\"}]}]";
	EXPECT("pool list app", COMMAND_OK,
	       "app   a:1     10.0.0.1:1  srv     primary  draining       7          5  -\n"
	       "app   gone:1  -           -       -        removed        -          -  -\n");
	EXPECT("pool", COMMAND_OK,
	       "app may be out of date, because service discovery fails: timed out");
}

static void an_ejected_origin_is_not_shown_as_up(void **state)
{
	(void)state;
	fixture.answer = "[{\"name\": \"app\", \"origins\": [{\"health\": \"up\", "
			 "\"ejected\": {\"reason\": \"five errors\"}}]}]";
	EXPECT("pool list", COMMAND_OK, "  ejected  ", "  five errors\n");
}

static void odd_words_are_usage_and_refusals_are_shown(void **state)
{
	(void)state;
	EXPECT("pool add app", COMMAND_USAGE, "usage");
	EXPECT("pool paint app a:1", COMMAND_USAGE, "usage");
	fixture.answer = NULL;
	fixture.error = "the pool has no such server";
	EXPECT("pool remove app a:1", COMMAND_FAILED, "no such server");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_change_is_one_request),
		cmocka_unit_test(servers_are_listed_with_who_lists_them),
		cmocka_unit_test(an_ejected_origin_is_not_shown_as_up),
		cmocka_unit_test(odd_words_are_usage_and_refusals_are_shown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
