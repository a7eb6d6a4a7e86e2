/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/route/response_rewrite: rules for Location, and for a cookie's Path and Domain.
 */
#include "tests/unit/edge/route/facts_sample.h"

#include "edge/route/cookie_url_rules.h"

struct rewrite_case {
	struct response_rule_conf rule;
	const char *sent, *expected; /* NULL: unchanged */
};

static void expect_rewrites(enum response_part part, const struct rewrite_case *cases, size_t n)
{
	const struct span names[] = { SPAN_NONE, SPAN_LIT("app") };
	const struct span values[] = { SPAN_LIT("/shop/"), SPAN_LIT("shop") };
	const struct request_captures captures = { names, values, 2, 2 };
	struct facts_sample sample;
	struct arena arena;
	struct response_context context = { .info = &sample.facts, .arena = &arena };

	facts_sample_make(&sample);
	sample.facts.captures = &captures;
	sample.fields[0].value = SPAN_LIT("a; Domain=evil.example");
	sample.fields[1].value = SPAN_LIT("a\r\nX: b"); /* no parser lets this through */
	arena_init(&arena, 65536);
	assert_int_equal(regex_scratch_new(REGEX_MAX_STEPS, &context.scratch), 0);
	for (size_t i = 0; i < n; i++) {
		struct response_rule_conf rule = cases[i].rule;
		struct response_rules_conf confs[RESPONSE_N_PARTS] = { 0 };
		struct span text = span_str(cases[i].sent);
		struct response_rewrite *rewrite;
		char reterr[REGEX_ERROR_BYTES];
		const void *place;

		confs[part] = (struct response_rules_conf){ &rule, 1 };
		assert_int_equal(response_rewrite_new(confs, &rewrite, &place, reterr), 0);
		int r = part == RESPONSE_LOCATION
				? response_rewrite_url(rewrite, &context, &text)
				: response_rewrite_cookie(rewrite, &context, &text);
		if (!span_eq(text, span_str(cases[i].expected ? cases[i].expected : cases[i].sent)))
			fail_msg("%s became %.*s", cases[i].sent, SPAN_FMT(text));
		assert_int_equal(r, cases[i].expected ? RESPONSE_REWRITTEN : RESPONSE_UNCHANGED);
		response_rewrite_free(rewrite);
	}
	regex_scratch_free(context.scratch);
	arena_fini(&arena);
	facts_sample_drop(&sample);
}

static void locations_are_rewritten(void **state)
{
	static const struct rewrite_case cases[] = {
		{ { "http://a/", NULL, "/b/" }, "http://a/c?d", "/b/c?d" },
		{ { "http://a/", NULL, "/b/" }, "http://A/c", NULL },
		{ { "http://a/", NULL, "/b/" }, "http://a", NULL },
		{ { "http://$host:81", NULL, "" }, "http://www.example:81/c", "/c" },
		{ { "/", NULL, "/$capture_1/" }, "/c", "/shop/c" },
		{ { NULL, "/u/(\\d+)", "/$capture_app/$1" }, "http://a/u/7/x", "/shop/7" },
		{ { NULL, "^/(?<rest>.*)", "//cdn/$rest" }, "/c", "//cdn/c" },
		/* A path stays a path, on one line. */
		{ { "http://a/", NULL, "/" }, "http://a//evil.example", "/evil.example" },
		{ { "/app/", NULL, "/" }, "/app/\t\\evil.example", "/evil.example" },
		{ { "/", NULL, "/$header_x_empty" }, "/c", NULL },
	};

	(void)state;
	expect_rewrites(RESPONSE_LOCATION, cases, ARRAY_LEN(cases));
}

static void cookie_paths_are_rewritten(void **state)
{
	static const struct rewrite_case cases[] = {
		{ { "/a/", NULL, "/" }, "n=v;PATH = /a/b ;Secure", "n=v;PATH = /b ;Secure" },
		{ { "/", NULL, "/; Secure" }, "n=v; Path=/", "n=v; Path=/; Secure" },
		{ { NULL, "^/a/(.)", "/$1" }, "n=v; Path=/a/bc; X=y", "n=v; Path=/b; X=y" },
		{ { "/", NULL, "/b/" }, "Path=/; Domain=/; XPath=/; Path; Path=", NULL },
		{ { "/", NULL, "/$header_user_agent" }, "n=v; Path=/", NULL },
	};

	(void)state;
	expect_rewrites(RESPONSE_COOKIE_PATH, cases, ARRAY_LEN(cases));
}

static void cookie_domains_are_rewritten(void **state)
{
	static const struct rewrite_case cases[] = {
		{ { "a.test", NULL, "$host" }, "n=v; domain=A.test", "n=v; domain=www.example" },
		{ { ".a.test", NULL, ".b" }, "n=v; Domain=.a.test", "n=v; Domain=.b" },
		{ { "a.test", NULL, "b" }, "n=v; Domain=a.test.org", NULL },
		{ { NULL, "(\\w+)\\.test$", "$1.org" },
		  "n=v; Domain=.a.TEST",
		  "n=v; Domain=a.org" },
	};

	(void)state;
	expect_rewrites(RESPONSE_COOKIE_DOMAIN, cases, ARRAY_LEN(cases));
}

static void invalid_rule_is_located(void **state)
{
	struct response_rule_conf rules[] = { { "a", NULL, "b" }, { NULL, "(a)", "$2" } };
	struct response_rules_conf confs[RESPONSE_N_PARTS] = { 0 };
	struct response_rewrite *rewrite;
	char reterr[REGEX_ERROR_BYTES];
	const void *place;

	(void)state;
	assert_int_equal(response_rewrite_new(confs, &rewrite, &place, reterr), 0);
	assert_null(rewrite);
	confs[RESPONSE_COOKIE_PATH] = (struct response_rules_conf){ rules, 2 };
	assert_int_equal(response_rewrite_new(confs, &rewrite, &place, reterr), -EINVAL);
	assert_ptr_equal(place, &rules[1].to);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(locations_are_rewritten),
		cmocka_unit_test(cookie_paths_are_rewritten),
		cmocka_unit_test(cookie_domains_are_rewritten),
		cmocka_unit_test(invalid_rule_is_located),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
