/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/filter/cors.
 */
#include "tests/unit/edge/filter/heads.h"

#include "edge/filter/cors.h"

static const char *origins[] = { "https://app.example.com", "https://*.shop.example",
				 "http://localhost:*" };
static const char *star[] = { "*" }, *methods[] = { "PUT", "DELETE" },
		  *headers[] = { "Content-Type", "X-Trace" }, *expose[] = { "X-Total" };

static const struct cors_conf strict = {
	.set = true,
	.origins = origins,
	.n_origins = 3,
	.methods = methods,
	.n_methods = 2,
	.headers = headers,
	.n_headers = 2,
	.expose = expose,
	.n_expose = 1,
	.credentials = true,
	.max_age_ms = 600000,
};
static const struct cors_conf open = {
	.set = true, .origins = star, .n_origins = 1, .headers = star, .n_headers = 1
};

/* What the response to such a request says, which said `theirs` when it came. */
static void assert_said(const struct cors_conf *conf, enum http_method method, const char *request,
			const char *theirs, const char *expected)
{
	struct arena arena;
	struct cors *cors;

	arena_init(&arena, 65536);
	struct http_head asked = head_of(&arena, request), response = head_of(&arena, theirs);
	asked.method = method;
	assert_int_equal(cors_new(conf, &cors), 0);
	assert_int_equal(cors_apply(cors, &asked, &response), 0);
	assert_fields(&response, expected);
	cors_free(cors);
	arena_fini(&arena);
}

static void an_origin_that_may_read_is_named(void **state)
{
	(void)state;
	assert_said(&strict, HTTP_METHOD_GET, "Origin: https://app.example.com\n",
		    "Access-Control-Allow-Origin: *\nVary: Accept\naccess-control-max-age: 9\n",
		    "Vary: Accept\nVary: Origin\n"
		    "Access-Control-Allow-Origin: https://app.example.com\n"
		    "Access-Control-Allow-Credentials: true\n"
		    "Access-Control-Expose-Headers: X-Total\n");
	assert_said(&strict, HTTP_METHOD_GET, "Origin: https://evil.example\n",
		    "Access-Control-Allow-Origin: https://evil.example\nVary: origin\n",
		    "Vary: origin\n");
	assert_said(&strict, HTTP_METHOD_GET, "", "", "Vary: Origin\n");
}

static void patterns_end_where_labels_do(void **state)
{
	static const struct {
		const char *origin;
		bool fits;
	} rows[] = {
		{ "https://a.shop.example", true },
		{ "https://a.b-1.shop.example", true },
		{ "https://shop.example", false },
		{ "https://evilshop.example", false },
		{ "http://a.shop.example", false },
		{ "https://evil.example/.shop.example", false },
		{ "https://evil.example:1@a.shop.example", false },
		{ "https://a.shop.example.evil.example", false },
		{ "https://a.shop.example:444", false },
		{ "http://localhost:3000", true },
		{ "http://localhost:", false },
		{ "https://app.example.com.", false },
		{ "null", false },
	};
	char request[128], expected[256];

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		snprintf(request, sizeof(request), "Origin: %s\n", rows[i].origin);
		snprintf(expected, sizeof(expected),
			 "Vary: Origin\nAccess-Control-Allow-Origin: %s\n"
			 "Access-Control-Allow-Credentials: true\n"
			 "Access-Control-Expose-Headers: X-Total\n",
			 rows[i].origin);
		assert_said(&strict, HTTP_METHOD_GET, request, "",
			    rows[i].fits ? expected : "Vary: Origin\n");
	}
}

static void who_asks_first_hears_what_is_allowed(void **state)
{
	(void)state;
	assert_said(&strict, HTTP_METHOD_OPTIONS,
		    "Origin: http://localhost:80\nAccess-Control-Request-Method: PUT\n", "",
		    "Vary: Origin\nAccess-Control-Allow-Origin: http://localhost:80\n"
		    "Access-Control-Allow-Credentials: true\n"
		    "Access-Control-Allow-Methods: PUT, DELETE\n"
		    "Access-Control-Allow-Headers: Content-Type, X-Trace\n"
		    "Access-Control-Max-Age: 600\n");
	assert_said(&open, HTTP_METHOD_OPTIONS,
		    "Origin: null\nAccess-Control-Request-Method: GET\n"
		    "Access-Control-Request-Headers: authorization,x-a\n",
		    "",
		    "Access-Control-Allow-Origin: *\n"
		    "Access-Control-Allow-Headers: authorization,x-a\nAccess-Control-Max-Age: 0\n");
	/* Two of them are one too many. */
	assert_said(&strict, HTTP_METHOD_OPTIONS,
		    "Origin: https://app.example.com\nOrigin: https://evil.example\n"
		    "Access-Control-Request-Method: PUT\n",
		    "", "Vary: Origin\n");
}

static void only_origins_may_be_listed(void **state)
{
	static const char *const good[] = { "*",
					    "null",
					    "https://a.example",
					    "http://a.example:8080",
					    "https://*.a.example",
					    "https://*.a.example:8443",
					    "http://localhost:*",
					    "http://127.0.0.1:*",
					    "http://[::1]:*",
					    "http://[::1]" };
	static const char *const bad[] = { "",
					   "a.example",
					   "https://",
					   "https://*",
					   "https://*.",
					   "https://*a.example",
					   "https://a.*.example",
					   "https://a.example/",
					   "https://A.example",
					   "https://a.example:",
					   "https://a.example:99999",
					   "https://*.a.example:*",
					   "ftp://a.example",
					   "https://[::1" };

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(good); i++) {
		if (!cors_origin_is_valid(span_str(good[i])))
			fail_msg("%s", good[i]);
	}
	for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
		if (cors_origin_is_valid(span_str(bad[i])))
			fail_msg("%s", bad[i]);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_origin_that_may_read_is_named),
		cmocka_unit_test(patterns_end_where_labels_do),
		cmocka_unit_test(who_asks_first_hears_what_is_allowed),
		cmocka_unit_test(only_origins_may_be_listed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
