/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/http/alt_svc.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/http/alt_svc.h"

static void header_replaces_the_origins_and_has_the_port_of_the_host(void **state)
{
	static const char *const rows[][2] = {
		{ "a.test", "h3=\":443\"; ma=60" },
		{ "a.test:8443", "h3=\":8443\"; ma=60" },
		{ "[2001:db8::1]", "h3=\":443\"; ma=60" },
		{ "[2001:db8::1]:65535", "h3=\":65535\"; ma=60" },
		{ "a.test:", "h3=\":443\"; ma=60" },
		{ "a.test:0", "h3=\":443\"; ma=60" },
		{ "a.test:65537", "h3=\":443\"; ma=60" },
		{ "", "h3=\":443\"; ma=60" },
	};
	const struct alt_svc alt_svc = alt_svc_of(443, 60);
	struct http_head response;
	struct arena arena;

	(void)state;
	arena_init(&arena, 1 << 20);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		const struct http_head request = { .authority = span_str(rows[i][0]) };

		assert_int_equal(http_head_init(&response, &arena), 0);
		assert_int_equal(
			http_head_add_other(&response, SPAN_LIT("alt-svc"), SPAN_LIT("clear")), 0);
		assert_int_equal(
			http_head_add_other(&response, SPAN_LIT("ALT-SVC"), SPAN_LIT("h2=\":1\"")),
			0);
		assert_int_equal(alt_svc_add(&alt_svc, &request, &response, &arena), 0);
		assert_int_equal(response.n_headers, 1);
		assert_true(span_eq(response.headers[0].name, SPAN_LIT("Alt-Svc")));
		assert_true(span_eq(response.headers[0].value, span_str(rows[i][1])));
	}
	arena_fini(&arena);
}

static void max_age_of_zero_turns_it_off(void **state)
{
	(void)state;
	assert_int_equal(alt_svc_of(443, 0).port, 0);
	assert_int_equal(alt_svc_of(443, 1).port, 443);
}

static void longest_value_fits(void **state)
{
	const struct alt_svc alt_svc = alt_svc_of(UINT16_MAX, UINT32_MAX);
	const struct http_head request = { .authority = SPAN_LIT("a.test") };
	struct http_head response;
	struct arena arena;

	(void)state;
	arena_init(&arena, 1 << 20);
	assert_int_equal(http_head_init(&response, &arena), 0);
	assert_int_equal(alt_svc_add(&alt_svc, &request, &response, &arena), 0);
	assert_true(span_eq(response.headers[0].value, SPAN_LIT("h3=\":65535\"; ma=4294967295")));
	arena_fini(&arena);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(header_replaces_the_origins_and_has_the_port_of_the_host),
		cmocka_unit_test(max_age_of_zero_turns_it_off),
		cmocka_unit_test(longest_value_fits),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
