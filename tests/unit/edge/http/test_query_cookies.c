/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/http/pairs: parameters and cookies.
 */
#include "tests/unit/edge/edge_test.h"

#include "core/base/buf.h"
#include "edge/http/query_cookies.h"

/* All pairs as "name=value|…". */
static const char *all(struct http_pairs pairs, struct buf *text)
{
	struct http_pair pair;

	buf_reset(text);
	while (http_pairs_next(&pairs, &pair))
		buf_printf(text, "%.*s=%.*s|", SPAN_FMT(pair.name), SPAN_FMT(pair.value));
	return buf_text(text);
}

static void parameters_come_in_their_order(void **state)
{
	static const char *const rows[][2] = {
		{ "a=1&b=2", "a=1|b=2|" },
		{ "a&b=&=c&&d==e=", "a=|b=|d==e=|" },
		{ "", "" },
		{ "&&", "" },
		{ "%61=x+y; b", "%61=x+y; b|" },
	};
	struct buf text;

	(void)state;
	buf_init(&text, 1024);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++)
		assert_string_equal(all(http_query_pairs(span_str(rows[i][0])), &text), rows[i][1]);
	assert_string_equal(all(http_query_pairs(SPAN_NONE), &text), "");
	buf_fini(&text);
}

static void cookies_of_all_lines_come(void **state)
{
	struct http_head head = { 0 };
	struct arena arena;
	struct span value;
	struct buf text;

	(void)state;
	arena_init(&arena, 65536);
	buf_init(&text, 1024);
	assert_int_equal(http_head_init(&head, &arena), 0);
	assert_string_equal(all(http_cookie_pairs(&head), &text), "");
	assert_int_equal(http_head_add(&head, HTTP_NAME_COOKIE, SPAN_LIT("a=1;b=2 ;  c")), 0);
	assert_int_equal(http_head_add(&head, HTTP_NAME_COOKIE, SPAN_LIT("")), 0);
	assert_int_equal(http_head_add(&head, HTTP_NAME_USER_AGENT, SPAN_LIT("x=y")), 0);
	assert_int_equal(http_head_add(&head, HTTP_NAME_COOKIE, SPAN_LIT("; a=\"3\"")), 0);
	assert_string_equal(all(http_cookie_pairs(&head), &text), "a=1|b=2|c=|a=\"3\"|");
	assert_true(http_pairs_find(http_cookie_pairs(&head), SPAN_LIT("a"), &value));
	assert_true(span_eq(value, SPAN_LIT("1")));
	assert_false(http_pairs_find(http_cookie_pairs(&head), SPAN_LIT("A"), &value));
	buf_fini(&text);
	arena_fini(&arena);
}

static void what_is_dropped_is_gone_and_the_rest_stays(void **state)
{
	static const struct {
		const char *target, *left;
	} rows[] = {
		{ "/x?a=1&t=2&b", "/x?a=1&b" },
		{ "/x?t=1&t&a=t", "/x?a=t" },
		{ "/x?t=1", "/x" },
		{ "/x?T=1&tt=1", "/x?T=1&tt=1" },
		{ "/x", "/x" },
	};
	struct http_head head;
	struct arena arena;
	struct span value;

	(void)state;
	arena_init(&arena, 65536);
	assert_int_equal(http_head_init(&head, &arena), 0);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		head.target = span_str(rows[i].target);
		head.path = span_first(head.target, 2);
		head.query = span_from(head.target, 3);
		assert_int_equal(http_query_drop(&head, SPAN_LIT("t")), 0);
		assert_true(span_eq(head.target, span_str(rows[i].left)));
		assert_true(span_eq(head.query, span_from(head.target, 3)));
	}
	assert_int_equal(http_head_add(&head, HTTP_NAME_COOKIE, SPAN_LIT("a=1; t=2;b=3")), 0);
	assert_int_equal(http_head_add(&head, HTTP_NAME_COOKIE, SPAN_LIT("t=4")), 0);
	assert_int_equal(http_cookie_drop(&head, SPAN_LIT("t")), 0);
	assert_int_equal(head.n_headers, 1);
	assert_true(span_eq(head.headers[0].value, SPAN_LIT("a=1;b=3")));
	assert_false(http_pairs_find(http_cookie_pairs(&head), SPAN_LIT("t"), &value));
	arena_fini(&arena);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(parameters_come_in_their_order),
		cmocka_unit_test(cookies_of_all_lines_come),
		cmocka_unit_test(what_is_dropped_is_gone_and_the_rest_stays),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
