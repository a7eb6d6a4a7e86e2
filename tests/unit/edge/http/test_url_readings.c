/* SPDX-License-Identifier: Apache-2.0 */
#include "edge/http/url_readings.h"

#include "core/base/buf.h"
#include "core/base/obj.h"
#include "tests/unit/edge/edge_test.h"

static struct http_head head_of(const char *text)
{
	struct span target = span_str(text);
	size_t mark = span_find(target, '?');

	return (struct http_head){ .path = span_first(target, mark),
				   .query = span_from(target, mark + 1) };
}

static void each_combination_is_read(void **state)
{
	static const char *const rows[][2] = {
		{ "/%61/.b", "/a/.b " },
		{ "/caf\xc3\xa9", "/caf%C3%A9 " },
		{ "//a/", "/a/ //a/ " },
		{ "/a/../..", "/ /a/../.. " },
		{ "/a%2Fb/../c", "/a/c /a/b/../c /c /a%2Fb/../c " },
		{ "/a/%2e%2e", "/ /a/.. /a/.. /a/.. " },
		{ "/a\\b", "/a%5Cb /a/b " },
		{ "/a;x/b", "/a;x/b /a/b " },
		{ "/a?%62=%2F", "/a?%62=%2F /a?b=%2F " },
	};
	CLEANUP(arena_fini) struct arena arena;

	(void)state;
	arena_init(&arena, 65536);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		const struct http_head head = head_of(rows[i][0]);
		struct url_readings readings;
		CLEANUP(buf_fini) struct buf all;

		buf_init(&all, 1024);
		assert_true(url_is_ambiguous(&head, true));
		for (int r = url_readings_begin(&readings, &head, ~0U, &arena); r == URL_READING;
		     r = url_readings_next(&readings))
			buf_printf(&all, "%.*s ", SPAN_FMT(readings.head.target));
		assert_string_equal(buf_text(&all), rows[i][1]);
	}
}

static void the_number_of_readings_is_limited(void **state)
{
	const struct http_head plain = head_of("/a/b.c/?d=%2F"), odd = head_of("//./%2F\\%5C;");
	struct url_readings readings;
	CLEANUP(arena_fini) struct arena arena;

	(void)state;
	arena_init(&arena, 65536);
	assert_false(url_is_ambiguous(&plain, true));
	assert_int_equal(url_readings_begin(&readings, &odd, ~0U, &arena), -E2BIG);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_combination_is_read),
		cmocka_unit_test(the_number_of_readings_is_limited),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
