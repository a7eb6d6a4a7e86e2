/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/filter/polish: what of a service and of its route holds, and for which responses.
 */
#include "tests/unit/edge/filter/heads.h"

#include "edge/filter/security_headers.h"

static const char *star[] = { "*" };

static void assert_polished(const struct header_policy_conf *service,
			    const struct header_policy_conf *route, unsigned status,
			    const char *came, const char *goes)
{
	struct header_policy *polish;
	struct arena arena;

	arena_init(&arena, 65536);
	struct http_head request = head_of(&arena, ""), response = head_of(&arena, came);
	response.status = (uint16_t)status;
	assert_int_equal(header_policy_new(service, route, &polish), 0);
	assert_int_equal(header_policy_apply(polish, &request, true, &response), 0);
	assert_fields(&response, goes);
	header_policy_free(polish);
	arena_fini(&arena);
}

static void a_set_leaves_what_an_origin_says(void **state)
{
	const struct header_policy_conf basic = { .security_headers = SECURITY_HEADERS_BASIC };

	(void)state;
	assert_polished(&basic, NULL, 404, "Referrer-Policy: origin\n",
			"Referrer-Policy: origin\nX-Content-Type-Options: nosniff\n"
			"X-Frame-Options: SAMEORIGIN\n");
	assert_polished(&basic, NULL, 304, "ETag: \"a\"\n", "ETag: \"a\"\n");
}

static void a_route_says_it_otherwise(void **state)
{
	const struct header_policy_conf service = { .security_headers = SECURITY_HEADERS_BASIC,
						    .hide_server = true,
						    .cookies = { .set = true, .http_only = true } },
					silent = { 0 },
					bare = { .security_headers = SECURITY_HEADERS_NONE,
						 .cookies = { .set = true },
						 .cors = { .set = true,
							   .origins = star,
							   .n_origins = 1 } };

	(void)state;
	assert_polished(&service, &silent, 200, "Server: x\nx-powered-by: y\nSet-Cookie: a=1\n",
			"Set-Cookie: a=1; HttpOnly\nX-Content-Type-Options: nosniff\n"
			"X-Frame-Options: SAMEORIGIN\n"
			"Referrer-Policy: strict-origin-when-cross-origin\n");
	assert_polished(&service, &bare, 200, "Server: x\nSet-Cookie: a=1\n",
			"Set-Cookie: a=1\nAccess-Control-Allow-Origin: *\n");
}

static void what_says_nothing_is_nothing(void **state)
{
	const struct header_policy_conf silent = { 0 };
	struct header_policy *polish;

	(void)state;
	assert_int_equal(header_policy_new(&silent, &silent, &polish), 0);
	assert_null(polish);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_set_leaves_what_an_origin_says),
		cmocka_unit_test(a_route_says_it_otherwise),
		cmocka_unit_test(what_says_nothing_is_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
