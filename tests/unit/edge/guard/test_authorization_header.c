/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/guard/credentials: what a request shows of who sends it.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/guard/authorization_header.h"

static void one_field_of_the_scheme_shows_them(void **state)
{
	static const struct {
		const char *values[2];
		int outcome;
		const char *text;
	} rows[] = {
		{ { NULL }, CREDENTIALS_NONE, NULL },
		{ { "Basic YTpi" }, CREDENTIALS_FOUND, "YTpi" },
		{ { "basic   YTpi" }, CREDENTIALS_FOUND, "YTpi" }, /* RFC 9110 11.1 */
		{ { "Bearer YTpi" }, CREDENTIALS_NONE, NULL },
		{ { "BasicYTpi" }, CREDENTIALS_NONE, NULL },
		{ { "Basic" }, CREDENTIALS_MALFORMED, NULL },
		{ { "Basic a b" }, CREDENTIALS_MALFORMED, NULL },
		{ { "Basic a=b,c=d" }, CREDENTIALS_MALFORMED, NULL },
		{ { "Basic YTpi", "Basic YTpi" }, CREDENTIALS_MALFORMED, NULL },
		{ { "Bearer x", "Basic YTpi" }, CREDENTIALS_MALFORMED, NULL },
	};
	struct arena arena;

	(void)state;
	arena_init(&arena, 65536);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct http_head request;
		struct span text = SPAN_NONE;
		assert_int_equal(http_head_init(&request, &arena), 0);
		for (size_t k = 0; k < 2 && rows[i].values[k]; k++)
			assert_int_equal(http_head_add(&request, HTTP_NAME_AUTHORIZATION,
						       span_str(rows[i].values[k])),
					 0);
		assert_int_equal(credentials_find(&request, SPAN_LIT("Basic"), &text),
				 rows[i].outcome);
		assert_true(span_eq(text, span_str(rows[i].text)));
	}
	arena_fini(&arena);
}

static void a_pair_is_decoded(void **state)
{
	static const struct {
		const char *text;
		int outcome;
		const char *pair;
	} rows[] = {
		{ "YTpi", CREDENTIALS_FOUND, "a:b" },        { "Og==", CREDENTIALS_FOUND, ":" },
		{ "YQ==", CREDENTIALS_MALFORMED, NULL },     /* no colon */
		{ "YTpi\x01", CREDENTIALS_MALFORMED, NULL }, /* no base64 */
		{ "YTpiCg==", CREDENTIALS_MALFORMED, NULL }, /* a line's end */
	};
	struct arena arena;

	(void)state;
	arena_init(&arena, 65536);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct span pair = SPAN_NONE;
		assert_int_equal(credentials_basic(span_str(rows[i].text), &arena, &pair),
				 rows[i].outcome);
		assert_true(span_eq(pair, span_str(rows[i].pair)));
	}
	arena_fini(&arena);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(one_field_of_the_scheme_shows_them),
		cmocka_unit_test(a_pair_is_decoded),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
