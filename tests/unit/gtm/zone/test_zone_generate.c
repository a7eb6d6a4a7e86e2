/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/zone/zone_generate.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/base/obj.h"

static void a_dollar_is_the_number_in_any_form(void **state)
{
	(void)state; /* as BIND writes them */
	static const struct {
		const char *template;
		uint32_t number;
		const char *text; /* NULL: wrong */
	} rows[] = {
		{ "host$ A 10.0.0.$", 7, "host7 A 10.0.0.7" },
		{ "${0,3}-${1}-${-1,2,x}", 17, "017-18-10" },
		{ "${0,2,X} ${0,0,o}", 255, "FF 377" },
		{ "${0,3,n}.x ${0,0,N}", 0xab, "b.a.x B.A" },
		{ "\\$ $$ \\x", 1, "$ $ \\x" },
		{ "${+1} \\\\$", 1, "2 \\\\1" },
		{ "${0,4,n}x ${0,4,n}.x", 0xab, "b.a.x b.a.0.x" },
		{ "${", 1, NULL },
		{ "${x}", 1, NULL },
		{ "${0,99}", 1, NULL },
		{ "${0,1,q}", 1, NULL },
		{ "${0,1,d,}", 1, NULL },
		{ "${-2}", 1, NULL },
	};

	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct buf out;
		buf_init(&out, 256);
		bool right = zone_generate(span_str(rows[i].template), rows[i].number, &out);
		print_message("%s -> %s\n", rows[i].template, buf_text(&out));
		assert_int_equal(right, rows[i].text != NULL);
		if (right)
			assert_string_equal(buf_text(&out), rows[i].text);
		buf_fini(&out);
	}
}

static void a_range_has_bounds(void **state)
{
	(void)state;
	struct zone_range range;
	const char *why;

	assert_true(zone_range_read(SPAN_LIT("1-9/2"), &range, &why));
	assert_int_equal(range.first * 100 + range.last * 10 + range.step, 192);
	assert_true(zone_range_read(SPAN_LIT("0-999999"), &range, &why));
	assert_false(zone_range_read(SPAN_LIT("0-1000000"), &range, &why));
	assert_false(zone_range_read(SPAN_LIT("9-1"), &range, &why));
	assert_false(zone_range_read(SPAN_LIT("1"), &range, &why));
	assert_false(zone_range_read(SPAN_LIT("1-2/0"), &range, &why));
	assert_false(zone_range_read(SPAN_LIT("1-2/"), &range, &why));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_dollar_is_the_number_in_any_form),
		cmocka_unit_test(a_range_has_bounds),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
