/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/rescue/write_token.
 */
#include "edge/rescue/write_token.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static const struct write_token WROTE = { 1798970202589, 77 };

static void a_token_is_valid_for_its_service_and_time(void **state)
{
	const struct view_secret secret = { .in_use = true, .has_probe_key = true };
	char text[WRITE_TOKEN_MAX];

	(void)state;
	assert_true(write_token_format(&secret, 1, "shop", WROTE, text));
	assert_int_equal(write_token_parse(&secret, 1, "shop", span_str(text)).wall_ms,
			 WROTE.wall_ms);
	assert_int_equal(write_token_parse(&secret, 1, "blog", span_str(text)).wall_ms, 0);
	assert_int_equal(write_token_parse(&secret, 1, "shop", span_str(text)).primary, 77);
	text[14] = '8';
	assert_int_equal(write_token_parse(&secret, 1, "shop", span_str(text)).wall_ms, 0);
	text[14] = '7';
	text[0] = '2';
	assert_int_equal(write_token_parse(&secret, 1, "shop", span_str(text)).wall_ms, 0);
}

static void a_token_outlasts_a_key_rotation_until_its_key_is_removed(void **state)
{
	struct view_secret secrets[] = {
		{ .has_probe_key = true, .probe_key = { 1 } },
		{ .has_probe_key = true, .probe_key = { 2 }, .in_use = true },
	};
	char text[WRITE_TOKEN_MAX];

	(void)state;
	assert_false(write_token_format(secrets, 1, "shop", WROTE, text));
	assert_true(write_token_format(secrets, 2, "shop", WROTE, text));
	secrets[0].in_use = true;
	secrets[1].in_use = false;
	assert_int_equal(write_token_parse(secrets, 2, "shop", span_str(text)).wall_ms,
			 WROTE.wall_ms);
	assert_int_equal(write_token_parse(secrets, 1, "shop", span_str(text)).wall_ms, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_token_is_valid_for_its_service_and_time),
		cmocka_unit_test(a_token_outlasts_a_key_rotation_until_its_key_is_removed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
