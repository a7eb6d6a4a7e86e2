/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/guard/signature: what of a URL is signed, and what is left of it.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/guard/signed_url.h"

#define CODE "signature=AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"

static struct http_head request_make(struct arena *arena, const char *target)
{
	struct http_head request;
	struct span text = span_str(target);
	size_t mark = span_find(text, '?');

	assert_int_equal(http_head_init(&request, arena), 0);
	request.host = SPAN_LIT("a.example");
	request.target = text;
	request.path = span_first(text, mark);
	request.query = span_from(text, mark + 1);
	return request;
}

static void the_rest_of_the_url_is_signed(void **state)
{
	static const char *only[] = { "b" };
	static const struct signed_conf all = { 0 }, some = { .parameters = only,
							      .n_parameters = 1,
							      .parameters_set = true };
	static const struct {
		const struct signed_conf *conf;
		const char *target;
		int outcome;
		const char *text, *left;
	} rows[] = {
		{ &all, "/x?expires=9&key_id=k&" CODE, SIGNATURE_READ, "a.example\n/x\n9", "/x" },
		{ &all, "/x?a=1&expires=9&b&" CODE "&&c=", SIGNATURE_READ,
		  "a.example\n/x?a=1&b&c=\n9", "/x?a=1&b&&c=" },
		{ &some, "/x?a=1&" CODE "&b=2&expires=9", SIGNATURE_READ, "a.example\n/x?b=2\n9",
		  "/x?a=1&b=2" },
		/* An origin may take these for a `b`. */
		{ &some, "/x?" CODE "&b=2&expires=9&%62=3&a=1;b=4&b[]=5&a_1", SIGNATURE_READ,
		  "a.example\n/x?b=2&%62=3&a=1;b=4&b[]=5\n9", "/x?b=2&%62=3&a=1;b=4&b[]=5&a_1" },
		{ &all, "/x", SIGNATURE_NONE, NULL, "/x" },
		{ &all, "/x?expires=9", SIGNATURE_NONE, NULL, "/x" },
		{ &all, "/x?" CODE, SIGNATURE_MALFORMED, NULL, "/x" },
		{ &all, "/x?expires=-9&" CODE, SIGNATURE_MALFORMED, NULL, "/x" },
		{ &all, "/x?expires=99999999999999999999&" CODE, SIGNATURE_MALFORMED, NULL, "/x" },
		{ &all, "/x?expires=9&expires=9&" CODE, SIGNATURE_MALFORMED, NULL, "/x" },
		{ &all, "/x?expires=9&" CODE "A", SIGNATURE_MALFORMED, NULL, "/x" },
		{ &all, "/x?expires=9&signature", SIGNATURE_MALFORMED, NULL, "/x" },
	};
	struct arena arena;

	(void)state;
	arena_init(&arena, 65536);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct http_head request = request_make(&arena, rows[i].target);
		struct url_signature signature = { 0 };
		assert_int_equal(url_signature_parse(rows[i].conf, &request, &arena, &signature),
				 rows[i].outcome);
		assert_true(span_eq(signature.text, span_str(rows[i].text)));
		assert_int_equal(url_signature_strip(&request), 0);
		assert_true(span_eq(request.target, span_str(rows[i].left)));
		arena_reset(&arena);
	}
	arena_fini(&arena);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(the_rest_of_the_url_is_signed) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
