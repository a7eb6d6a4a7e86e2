/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/match/regex: what fits, what is captured, and what would take too long.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/match/regex.h"

static struct regex_scratch *scratch;

static int open_scratch(void **state)
{
	(void)state;
	return regex_scratch_new(REGEX_MAX_STEPS, &scratch);
}

static int close_scratch(void **state)
{
	(void)state;
	regex_scratch_free(scratch);
	return 0;
}

static struct regex *made(const char *text)
{
	struct regex *regex = NULL;
	char why[REGEX_ERROR_BYTES] = "";

	assert_int_equal(regex_new(span_str(text), &regex, why), 0);
	return regex;
}

static void groups_are_captured_by_number_and_name(void **state)
{
	struct regex *regex = made("^/u/(?<user>[a-z]+)(?:/(\\d+))?(x)?");
	struct span groups[4];

	(void)state;
	assert_int_equal(regex_n_groups(regex), 3);
	assert_true(span_eq(regex_group_name(regex, 1), SPAN_LIT("user")));
	assert_int_equal(regex_group_name(regex, 2).len, 0);
	assert_int_equal(regex_match(regex, scratch, SPAN_LIT("/u/ann/17/z"), groups), REGEX_MATCH);
	assert_true(span_eq(groups[0], SPAN_LIT("/u/ann/17")));
	assert_true(span_eq(groups[1], SPAN_LIT("ann")));
	assert_true(span_eq(groups[2], SPAN_LIT("17")));
	assert_null(groups[3].at);
	assert_int_equal(regex_match(regex, scratch, SPAN_LIT("/u/bob"), groups), REGEX_MATCH);
	assert_null(groups[2].at);
	assert_int_equal(regex_match(regex, scratch, SPAN_LIT("/v/bob"), groups), REGEX_NO_MATCH);
	regex_free(regex);
}

static void bytes_that_are_no_letters_of_any_code_are_matched(void **state)
{
	struct regex *regex = made("^.\\xff$");

	(void)state;
	assert_int_equal(regex_match(regex, scratch, SPAN_LIT("\xc3\xff"), NULL), REGEX_MATCH);
	assert_int_equal(regex_match(regex, scratch, SPAN_NONE, NULL), REGEX_NO_MATCH);
	regex_free(regex);
	regex = made("");
	assert_int_equal(regex_match(regex, scratch, SPAN_NONE, NULL), REGEX_MATCH);
	regex_free(regex);
}

static void what_is_wrong_is_said_with_its_place(void **state)
{
	struct regex *regex = NULL;
	char why[REGEX_ERROR_BYTES] = "", many[256] = "";

	(void)state;
	assert_int_equal(regex_new(SPAN_LIT("^/(a"), &regex, why), -EINVAL);
	assert_non_null(strstr(why, "parenthesis"));
	assert_non_null(strstr(why, "byte 5"));
	for (size_t i = 0; i <= REGEX_MAX_GROUPS; i++)
		memcpy(many + 3 * i, "(a)", 3);
	assert_int_equal(regex_new(span_str(many), &regex, why), -EINVAL);
	assert_non_null(strstr(why, "limited to 32 groups"));
	assert_null(regex);
	regex_free(NULL);
	regex_scratch_free(NULL);
}

static void expression_that_runs_for_ages_is_stopped(void **state)
{
	struct regex *regex = made("^(a+)+$");
	char text[64];

	(void)state;
	memset(text, 'a', sizeof(text));
	text[sizeof(text) - 1] = '!';
	assert_int_equal(regex_match(regex, scratch, span_of(text, sizeof(text)), NULL),
			 REGEX_LIMIT);
	regex_free(regex);
}

static void beginnings_that_nothing_can_follow_are_known(void **state)
{
	static const struct {
		const char *regex, *begin;
		bool may;
	} rows[] = {
		{ "^/a", "/", true },     { "^a", "/", false },      { "a", "/", true },
		{ "^/a/b", "/a/", true }, { "^/a/b", "/c/", false }, { "^(/a|/c)", "/c/", true },
		{ "\\.php$", "/", true },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct regex *regex = made(rows[i].regex);
		assert_int_equal(regex_may_match_prefix(regex, scratch, span_str(rows[i].begin)),
				 rows[i].may);
		regex_free(regex);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(groups_are_captured_by_number_and_name),
		cmocka_unit_test(bytes_that_are_no_letters_of_any_code_are_matched),
		cmocka_unit_test(what_is_wrong_is_said_with_its_place),
		cmocka_unit_test(expression_that_runs_for_ages_is_stopped),
		cmocka_unit_test(beginnings_that_nothing_can_follow_are_known),
	};

	return cmocka_run_group_tests(tests, open_scratch, close_scratch);
}
