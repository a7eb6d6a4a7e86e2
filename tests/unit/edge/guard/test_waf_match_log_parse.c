/* SPDX-License-Identifier: Apache-2.0
 *
 * test_waf_match: libmodsecurity's lines, and those that a client would like to write.
 */
#include "edge/guard/waf_match_log_parse.h"
#include "tests/unit/edge/edge_test.h"

#define TAIL "[severity \"2\"] [ver \"OWASP_CRS/3.3.4\"] [hostname \"::1\"] [uri \"/x\"]"
#define LINE                                                                                       \
	"ModSecurity: Warning. Matched \"Operator `Rx' with parameter `x' against variable "       \
	"`ARGS:q' (Value: `a\"b' ) [file \"/r.conf\"] [line \"46\"] [id \"942100\"] [rev \"\"] "   \
	"[msg \"SQL Injection\"] [data \"Matched Data: union found within ARGS:q: 1 union: x\"] "

static void test_a_line_says_what_was_found_and_where(void **state)
{
	struct waf_match match;

	(void)state;
	assert_true(waf_match_read(SPAN_LIT(LINE TAIL), &match));
	assert_int_equal(match.rule, 942100);
	assert_true(span_eq(match.message, SPAN_LIT("SQL Injection")));
	assert_true(span_eq(match.severity, SPAN_LIT("2")));
	assert_true(span_eq(waf_match_variable(&match), SPAN_LIT("ARGS:q")));
}

static void test_a_client_cannot_write_one(void **state)
{
	struct waf_match match;

	(void)state;
	/* In the value, which stands before, and in the path, which stands behind. */
	assert_false(waf_match_read(
		SPAN_LIT("(Value: `[line \"1\"] [id \"1\"] [rev \"\"]' ) " LINE TAIL), &match));
	assert_false(waf_match_read(SPAN_LIT(LINE TAIL "[uri \"/\"] [id \"1\"]"), &match));
	assert_false(waf_match_read(SPAN_LIT(LINE), &match));
	assert_false(waf_match_read(SPAN_NONE, &match));
}

static void test_places_hold_no_values(void **state)
{
	static const struct {
		const char *data, *place;
	} rows[] = {
		{ "ARGS:password=hunter2", "ARGS:password" },
		{ "hunter2=", "ARGS:password" },
		{ "Matched Data: x found within REQUEST_COOKIES:a: b: c", "REQUEST_COOKIES:a" },
		{ "", "ARGS:password" },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		const struct waf_match match = { .target = SPAN_LIT("ARGS:password"),
						 .data = span_str(rows[i].data) };

		assert_true(span_eq(waf_match_variable(&match), span_str(rows[i].place)));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_line_says_what_was_found_and_where),
		cmocka_unit_test(test_a_client_cannot_write_one),
		cmocka_unit_test(test_places_hold_no_values),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
