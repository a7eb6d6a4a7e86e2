/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/http/uri: what is written, and what climbs.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/http/uri_escape.h"

static void what_must_not_stand_there_is_encoded(void **state)
{
	static const struct {
		enum uri_part part;
		const char *text, *expected;
	} rows[] = {
		{ URI_FULL, "https://a.example/b?c=d&e#f", "https://a.example/b?c=d&e#f" },
		{ URI_FULL, "/a b\r\nSet-Cookie: c", "/a%20b%0D%0ASet-Cookie:%20c" },
		{ URI_FULL, "\xc3\xa9\"<>\\^`{|}\x7f", "%C3%A9%22%3C%3E%5C%5E%60%7B%7C%7D%7F" },
		{ URI_PATH, "/a?b#c%41", "/a%3Fb%23c%41" },
		{ URI_PATH, "%4", "%254" },
		{ URI_PATH, "%zz%", "%25zz%25" },
		{ URI_PARAMETER, "a&b=c?d+e", "a%26b=c?d+e" },
		{ URI_PATH, "", "" },
	};
	struct arena arena;

	(void)state;
	arena_init(&arena, 4096);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct span out = uri_encode(span_str(rows[i].text), rows[i].part, &arena);
		assert_true(span_eq(out, span_str(rows[i].expected)));
	}
	arena_fini(&arena);
	arena_init(&arena, 0);
	assert_null(uri_encode(SPAN_LIT("a b"), URI_PATH, &arena).at);
	arena_fini(&arena);
}

static void slashes_that_would_begin_a_host_are_one(void **state)
{
	static const char *const rows[][2] = {
		{ "/a//b", "/a//b" }, { "a", "a" }, { "", "" }, { "///a", "/a" }, { "//", "/" },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++)
		assert_true(span_eq(uri_one_slash(span_str(rows[i][0])), span_str(rows[i][1])));
}

static void path_that_climbs_is_seen_through_its_coding(void **state)
{
	static const char *const climbing[] = {
		"/..",         "/a/../b", "..",        "/%2e%2E/a", "/.%2e",
		"/a%2f..%2fb", "/a%5C..", "/a\\..\\b", "/..;x=y/a",
	};
	static const char *const level[] = { "/",     "/a..b",       "/...",
					     "/.",    "/a/..b",      "/%2e%2e%2e",
					     "/a;..", "/%252e%252e", "/.;./",
					     "" };

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(climbing); i++)
		assert_true(uri_path_has_dotdot(span_str(climbing[i])));
	for (size_t i = 0; i < ARRAY_LEN(level); i++)
		assert_false(uri_path_has_dotdot(span_str(level[i])));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_must_not_stand_there_is_encoded),
		cmocka_unit_test(slashes_that_would_begin_a_host_are_one),
		cmocka_unit_test(path_that_climbs_is_seen_through_its_coding),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
