/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of core/net/status_set: how statuses are written, and which are in a set.
 */
#include "core/conf/status_set.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/base/obj.h"

static void statuses_are_written_alone_as_ranges_and_as_classes(void **state)
{
	static const struct {
		const char *text;
		uint16_t first, last;
	} rows[] = {
		{ "200", 200, 200 },     { "200-299", 200, 299 }, { "599", 599, 599 },
		{ "100-599", 100, 599 }, { "4xx", 400, 499 },     { "5XX", 500, 599 },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct status_range range;
		assert_true(status_range_parse(span_str(rows[i].text), &range));
		assert_int_equal(range.first, rows[i].first);
		assert_int_equal(range.last, rows[i].last);
	}
}

static void what_is_no_status_is_refused(void **state)
{
	static const char *const texts[] = { "",        "20",       "2000",       "099",
					     "600",     "6xx",      "0xx",        "xxx",
					     "2x",      "-",        "200-",       "-299",
					     "299-200", "200-2999", "200 - 299",  "ok",
					     "200-2xx", "+20",      "200-300-400" };

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
		struct status_range range;
		assert_false(status_range_parse(span_str(texts[i]), &range));
	}
}

static void set_has_what_was_listed_and_no_more(void **state)
{
	static const char *const texts[] = { "100", "204", "300-302", "5xx" };
	struct status_set set = status_set_of(texts, ARRAY_LEN(texts));

	(void)state;
	for (long status = -1; status < 700; status++) {
		bool listed = status == 100 || status == 204 || (status >= 300 && status <= 302) ||
			      (status >= 500 && status <= 599);
		assert_int_equal(status_set_has(&set, status), listed);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(statuses_are_written_alone_as_ranges_and_as_classes),
		cmocka_unit_test(what_is_no_status_is_refused),
		cmocka_unit_test(set_has_what_was_listed_and_no_more),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
