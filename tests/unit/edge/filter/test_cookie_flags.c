/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/filter/cookies.
 */
#include "tests/unit/edge/filter/heads.h"

#include "edge/filter/cookie_flags.h"

static const char *except[] = { "xsrf" };

static const struct cookies_conf all = { .set = true,
					 .secure = true,
					 .http_only = true,
					 .same_site = COOKIES_LAX,
					 .except = except,
					 .n_except = 1 };
static const struct cookies_conf flags = { .set = true, .secure = true, .http_only = true };

static void cookies_get_what_they_lack(void **state)
{
	/* clang-format off */
	static const struct {
		const struct cookies_conf *conf;
		bool https;
		const char *came, *goes;
	} rows[] = {
		{ &all, true, "a=1", "a=1; Secure; HttpOnly; SameSite=Lax" },
		{ &all, true, "a=1; path=/; secure; HTTPONLY; samesite=None", "a=1; path=/; secure; HTTPONLY; SameSite=Lax" },
		{ &all, true, "a=1; SameSite=None; Path=/; SameSite", "a=1; Path=/; Secure; HttpOnly; SameSite=Lax" },
		{ &all, false, "a=1", "a=1; HttpOnly; SameSite=Lax" }, /* a browser would refuse it */
		{ &all, true, "xsrf=1", "xsrf=1" },
		{ &all, true, "xsrf2=secure", "xsrf2=secure; Secure; HttpOnly; SameSite=Lax" },
		{ &all, true, "a=\"; Secure; HttpOnly\"", "a=\"; Secure; HttpOnly\"; HttpOnly; SameSite=Lax" },
		{ &flags, true, "a=SameSite; SameSite=None", "a=SameSite; SameSite=None; Secure; HttpOnly" },
		{ &flags, true, "a; Secure; HttpOnly;", "a; Secure; HttpOnly;" },
		{ &all, true, "; a=1; SameSite=None", "; a=1; Secure; HttpOnly; SameSite=Lax" }, /* it has none */
		{ &all, true, "SameSite=1", "SameSite=1; Secure; HttpOnly; SameSite=Lax" }, /* its name */
		{ &flags, true, ";", ";; Secure; HttpOnly" },
	};
	/* clang-format on */
	struct arena arena;

	(void)state;
	arena_init(&arena, 65536);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct http_head head = head_of(&arena, "");
		assert_int_equal(http_head_add(&head, HTTP_NAME_SET_COOKIE, span_str(rows[i].came)),
				 0);
		assert_int_equal(cookies_harden(rows[i].conf, rows[i].https, &head), 0);
		struct span value = head.headers[0].value;
		if (!span_eq(value, span_str(rows[i].goes)))
			fail_msg("%s: %.*s", rows[i].came, SPAN_FMT(value));
	}
	arena_fini(&arena);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(cookies_get_what_they_lack) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
