/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/report/scrub: what is hidden, and what stays as it was.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/log/redact.h"

static const struct redact_conf usual = { 0 };
static const struct redact_conf no_query = { .drop_query = true };
static const struct redact_conf no_address = { .truncate_addresses = true };

enum way { TEXT, QUERY, FIELD };

/* clang-format off */
static const struct {
	const struct redact_conf *conf;
	enum way way;
	const char *in, *out;
} cases[] = {
	{ &usual, TEXT, "", "" },
	{ &usual, TEXT, "/a/b", "/a/b" },
	{ &usual, TEXT, "/a?b=c&d=e", "/a?b=c&d=e" },
	{ &usual, TEXT, "/a?token=abcdef&d=e", "/a?token=***&d=e" },
	{ &usual, TEXT, "/a?d=e&Access-Token=abcdef", "/a?d=e&Access-Token=***" },
	{ &usual, TEXT, "/a?token=ab;cd?ef&d=e", "/a?token=***&d=e" },
	{ &usual, TEXT, "/a?token=", "/a?token=" },
	{ &usual, TEXT, "/a?token=a", "/a?token=*" },
	{ &usual, TEXT, "/a?token", "/a?token" },
	{ &usual, TEXT, "/a?tokens=abcdef", "/a?tokens=abcdef" },
	{ &usual, TEXT, "/a?xtoken=abcdef", "/a?xtoken=abcdef" },
	{ &usual, TEXT, "/token=abcdef", "/token=abcdef" },
	{ &usual, TEXT, "/a?b=1;token=abcdef;c=2", "/a?b=1;token=***;c=2" },
	{ &usual, TEXT, "/a;jsessionid=1234/b?c=d", "/a;jsessionid=***/b?c=d" },
	{ &usual, TEXT, "https://a.example/cb#access_token=abcdef&state=1", "https://a.example/cb#access_token=***&state=1" },
	{ &usual, TEXT, "http://zoe:secret@a.example/b", "http://***@a.example/b" },
	{ &usual, TEXT, "http://zoe:se@cret@a.example:80", "http://***@a.example:80" },
	{ &usual, TEXT, "//zoe@a.example/?to=//mia@b.example/", "//***@a.example/?to=//***@b.example/" },
	{ &usual, TEXT, "http://a.example/zoe@b.example", "http://a.example/zoe@b.example" },
	{ &usual, TEXT, "http://@a.example/", "http://@a.example/" },
	{ &usual, TEXT, "/a?token=abcdef&token=ghijkl", "/a?token=***&token=***" },
	{ &usual, QUERY, "token=abcdef&d=e", "token=***&d=e" },
	{ &usual, QUERY, "d=e", "d=e" },
	{ &usual, FIELD, "192.0.2.7, 198.51.100.8", "192.0.2.7, 198.51.100.8" },
	{ &no_query, TEXT, "/a?b=c", "/a" },
	{ &no_query, TEXT, "/a?b", "/a" },
	{ &no_query, TEXT, "/a?", "/a" },
	{ &no_query, TEXT, "http://zoe:secret@a.example/b?c#d", "http://***@a.example/b" },
	{ &no_query, TEXT, "/a#b", "/a" },
	{ &no_query, QUERY, "b=c", "" },
	{ &no_address, TEXT, "/192.0.2.7", "/192.0.2.7" },
	{ &no_address, FIELD, "192.0.2.7", "192.0.2.0" },
	{ &no_address, FIELD, "192.0.2.7, 198.51.100.8:4711,10.1.2.3", "192.0.2.0, 198.51.100.0,10.1.2.0" },
	{ &no_address, FIELD, "2001:db8:1:2:3:4:5:6", "2001:db8:1::" },
	{ &no_address, FIELD, "for=192.0.2.7;proto=http, For=\"[2001:db8:1:2::7]:4711\"", "for=192.0.2.0;proto=http, For=\"2001:db8:1::\"" },
	{ &no_address, FIELD, "Mozilla/5.0 (X11; Linux) Chrome/120.0.0.7", "Mozilla/5.0 (X11; Linux) Chrome/120.0.0.7" },
	{ &no_address, FIELD, "::1", "::" },
	{ &no_address, FIELD, "unix:/run/x", "unix:/run/x" },
	{ &no_address, FIELD, "", "" },
};
/* clang-format on */

static void secrets_and_people_are_not_told(void **state)
{
	struct arena arena;

	(void)state;
	arena_init(&arena, 65536);
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		struct redact scrub = redact_of(cases[i].conf);
		struct span in = span_str(cases[i].in);
		struct span out = cases[i].way == TEXT    ? redact_text(&scrub, in, &arena)
				  : cases[i].way == QUERY ? redact_query(&scrub, in, &arena)
							  : redact_header(&scrub, in, &arena);
		if (!span_eq(out, span_str(cases[i].out)))
			fail_msg("%s: %.*s", cases[i].in, SPAN_FMT(out));
	}
	arena_fini(&arena);
}

static void names_of_ones_own_replace_the_usual_but_not_all(void **state)
{
	const char *own[] = { "Key" };
	struct redact scrub = redact_of(
		&(struct redact_conf){ .secrets = own, .n_secrets = 1, .secrets_set = true });

	(void)state;
	assert_true(redact_is_secret(&scrub, SPAN_LIT("key")));
	assert_false(redact_is_secret(&scrub, SPAN_LIT("token")));
	assert_false(redact_is_secret(&scrub, SPAN_LIT("authorization")));
	assert_true(redact_is_secret_header(&scrub, SPAN_LIT("Proxy-Authorization")));
	assert_true(redact_is_secret_header(&scrub, SPAN_LIT("set_cookie")));
	assert_false(redact_is_secret_header(&scrub, SPAN_LIT("User-Agent")));
}

static void addresses_keep_their_network(void **state)
{
	static const char *const pairs[][2] = { { "192.0.2.7:80", "192.0.2.0" },
						{ "[2001:db8:1:2::7]:80", "2001:db8:1::" },
						{ "[::ffff:192.0.2.7]:80", "192.0.2.0" },
						{ "unix:/run/x", "unix" } };
	struct redact scrub = redact_of(&no_address), all = redact_of(&usual);
	char text[IP_TEXT_MAX];

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(pairs); i++) {
		struct addr addr, cut, whole;
		assert_true(addr_parse(span_str(pairs[i][0]), &addr));
		cut = redact_addr(&scrub, &addr);
		assert_string_equal(addr_ip_text(&cut, text), pairs[i][1]);
		whole = redact_addr(&all, &addr);
		assert_true(addr_eq(&whole, &addr));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(secrets_and_people_are_not_told),
		cmocka_unit_test(names_of_ones_own_replace_the_usual_but_not_all),
		cmocka_unit_test(addresses_keep_their_network),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
