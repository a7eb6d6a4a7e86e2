/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/route/answer: texts, and where clients are sent.
 */
#include "tests/unit/edge/route/facts_sample.h"

#include "edge/route/direct_response.h"

static const struct route_respond_conf no_text;
static const struct route_redirect_conf no_redirect;

static struct direct_response *made(const struct route_respond_conf *respond,
				    const struct route_redirect_conf *redirect)
{
	struct direct_response *answer = NULL;
	char reterr[DIRECT_ERROR_TEXT];
	const void *place;

	assert_int_equal(direct_response_new(respond, redirect, &answer, &place, reterr), 0);
	return answer;
}

static void foreign_text_is_escaped_as_the_type_needs(void **state)
{
	static const struct {
		const char *type, *expected;
	} rows[] = {
		{ "text/plain", "[a \"b\"]" },
		{ "text/html; charset=utf-8", "[a &#34;b&#34;]" },
		{ "image/svg+xml", "[a &#34;b&#34;]" },
		{ "application/json", "[a \\\"b\\\"]" },
		{ "text/javascript", "[a \\\"b\\\"]" },
	};
	struct facts_sample sample;
	struct arena arena;

	(void)state;
	facts_sample_make(&sample);
	arena_init(&arena, 65536);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		const struct route_respond_conf conf = { .set = true,
							 .body = "[$header_user_agent]",
							 .content_type = rows[i].type };
		struct direct_response *answer = made(&conf, &no_redirect);
		assert_true(span_eq(direct_response_body(answer, &sample.facts, &arena),
				    span_str(rows[i].expected)));
		direct_response_free(answer);
	}
	const struct route_respond_conf silent = { .set = true };
	struct direct_response *answer = made(&silent, &no_redirect);
	assert_int_equal(direct_response_body(answer, &sample.facts, &arena).len, 0);
	direct_response_free(answer);
	direct_response_free(NULL);
	arena_fini(&arena);
	facts_sample_drop(&sample);
}

static void clients_are_sent_where_it_says(void **state)
{
	static const struct {
		struct route_redirect_conf conf;
		const char *authority, *target, *expected; /* NULL: there is no such host */
	} rows[] = {
		{ { .scheme = SCHEME_HTTPS }, "a.example:80", "/b?c", "https://a.example/b?c" },
		{ { .scheme = SCHEME_HTTP }, "a.example:81", "/", "http://a.example:81/" },
		{ { .scheme = SCHEME_HTTPS }, "[::1]:80", "/", "https://[::1]/" },
		{ { .host = "www.b.example" }, "a:81", "/ b", "http://www.b.example/%20b" },
		{ { .host = "$host:8443", .scheme = SCHEME_HTTPS },
		  "a",
		  "/",
		  "https://www.example:8443/" },
		{ { .host = "$header_user_agent" }, "a", "/", NULL },
		{ { .location = "https://c.example/?q=$header_user_agent" },
		  "a",
		  "/",
		  "https://c.example/?q=a%20%22b%22" },
		{ { .location = "/x/$region" }, "a", "/", "/x/eu" },
		/* Not another host, whoever chose the path. */
		{ { .location = "/$path" }, "a", "/", "/a" },
		{ { .location = "//c.example$path" }, "a", "/", "//c.example/a" },
	};
	struct facts_sample sample;
	struct arena arena;

	(void)state;
	facts_sample_make(&sample);
	arena_init(&arena, 65536);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		const struct redirect_base from = { .scheme = SPAN_LIT("http"),
						    .authority = span_str(rows[i].authority),
						    .target = span_str(rows[i].target) };
		struct route_redirect_conf conf = rows[i].conf;
		conf.set = true;
		struct direct_response *answer = made(&no_text, &conf);
		struct span location = SPAN_NONE;
		int r = direct_response_location(answer, &from, &sample.facts, &arena, &location);
		assert_int_equal(r, rows[i].expected ? REDIRECT_OK : REDIRECT_NO_HOST);
		assert_true(span_eq(location, span_str(rows[i].expected)));
		direct_response_free(answer);
	}
	arena_fini(&arena);
	facts_sample_drop(&sample);
}

static void what_is_wrong_is_said(void **state)
{
	static const struct route_redirect_conf conf = { .set = true, .host = "$nosuch" };
	struct direct_response *answer;
	char reterr[DIRECT_ERROR_TEXT];
	const void *place;

	(void)state;
	assert_int_equal(direct_response_new(&no_text, &conf, &answer, &place, reterr), -EINVAL);
	assert_ptr_equal(place, &conf.host);
	assert_non_null(strstr(reterr, "nosuch"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(foreign_text_is_escaped_as_the_type_needs),
		cmocka_unit_test(clients_are_sent_where_it_says),
		cmocka_unit_test(what_is_wrong_is_said),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
