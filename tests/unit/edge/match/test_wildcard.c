/* SPDX-License-Identifier: Apache-2.0
 *
 * test_wildcard: what one star may stand for.
 */
#include "edge/match/wildcard.h"
#include "tests/unit/edge/edge_test.h"

static void test_a_star_stands_for_anything_between(void **state)
{
	static const struct {
		const char *text, *pattern, *star; /* NULL: it does not fit */
	} rows[] = {
		{ "CN=alice,O=Example", "CN=alice,*", "O=Example" },
		{ "CN=alice", "CN=alice*", "" },
		{ "CN=malice", "CN=alice*", NULL },
		{ "aba", "ab*ba", NULL }, /* the middle is not both ends */
		{ "abba", "ab*ba", "" },
		{ "anything", "*", "anything" },
		{ "", "*", "" },
	};
	struct span star;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		bool fits =
			wildcard_match(span_str(rows[i].text), span_str(rows[i].pattern), &star);
		assert_int_equal(fits, rows[i].star != NULL);
		if (fits)
			assert_true(span_eq(star, span_str(rows[i].star)));
	}
	assert_true(wildcard_match(SPAN_LIT("plain"), SPAN_LIT("plain"), &star));
	assert_null(star.at);
	assert_false(wildcard_match(SPAN_LIT("plainer"), SPAN_LIT("plain"), &star));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_star_stands_for_anything_between),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
