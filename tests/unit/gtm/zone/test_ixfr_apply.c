/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/zone/ixfr_apply.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/base/error.h"
#include "core/base/obj.h"

#define FILE_TEXT "soa 1\nns\na\nb\nc\n"

struct fact {
	const char *changes, *expected; /* NULL: it does not fit */
};

static void what_has_changed_makes_the_next_file(void **state)
{
	static const struct fact facts[] = {
		{ "soa 2\nsoa 1\n-b\n+d\n", "soa 2\nns\na\nc\nd\n" },
		{ "soa 2\nsoa 1\n", "soa 2\nns\na\nb\nc\n" },
		/* Through versions between: what one has added, or dropped, another has not. */
		{ "soa 4\nsoa 1\n-b\n+d\n-d\n+e\n-a\n+b\n", "soa 4\nns\nb\nc\ne\n" },
		{ "soa 4\nsoa 1\n+d\n-d\n+d\n", "soa 4\nns\na\nb\nc\nd\n" },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(facts); i++) {
		struct buf out;
		buf_init(&out, 1000);
		assert_int_equal(ixfr_apply(SPAN_LIT(FILE_TEXT), span_str(facts[i].changes), &out),
				 IXFR_APPLIED);
		assert_string_equal(buf_text(&out), facts[i].expected);
		buf_fini(&out);
	}
}

static void what_is_no_change_to_this_file_is_refused(void **state)
{
	static const char *const changes[] = {
		"",
		"soa 2\n",
		"soa 3\nsoa 2\n-b\n+d\n", /* of another version */
		"soa 2\nsoa 1\n-d\n",     /* gone, but never there */
		"soa 2\nsoa 1\n+b\n",     /* new, but there already */
		"soa 2\nsoa 1\n-b\n-b\n", /* twice */
		"soa 2\nsoa 1\n+d\n+d\n",
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(changes); i++) {
		struct buf out;
		buf_init(&out, 1000);
		assert_int_equal(ixfr_apply(SPAN_LIT(FILE_TEXT), span_str(changes[i]), &out),
				 IXFR_MISMATCH);
		buf_fini(&out);
	}
}

static void a_file_that_would_be_too_large_is_an_error(void **state)
{
	struct buf out;

	(void)state;
	buf_init(&out, 10);
	assert_int_equal(ixfr_apply(SPAN_LIT(FILE_TEXT), SPAN_LIT("soa 2\nsoa 1\n"), &out), -EFBIG);
	buf_fini(&out);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_has_changed_makes_the_next_file),
		cmocka_unit_test(what_is_no_change_to_this_file_is_refused),
		cmocka_unit_test(a_file_that_would_be_too_large_is_an_error),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
