/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/zone/zone_lexer.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/base/obj.h"

/* Entries as "line:words joined by |", a fault as "line!why". */
static void tell(const char *file, struct buf *out)
{
	struct zone_text text;
	struct zone_entry entry;
	const char *why;

	zone_text_init(&text, span_str(file));
	for (int r; (r = zone_text_next(&text, &entry, &why)) != ZONE_TEXT_END;) {
		struct span word;
		assert_true(r >= 0);
		buf_printf(out, "%u%s", entry.line, r == ZONE_TEXT_INVALID ? "!" : ":");
		if (r == ZONE_TEXT_INVALID)
			buf_printf(out, "%s", why);
		else if (!entry.has_owner)
			buf_add_byte(out, '|');
		while (r == ZONE_TEXT_ENTRY && zone_text_word(&entry.text, &word))
			buf_printf(out, "%.*s|", SPAN_FMT(word));
		buf_add_byte(out, '\n');
	}
	zone_text_fini(&text);
}

/* clang-format off */
static const char *const rows[][2] = { /* RFC 1035 5.1 */
	{ "a  1 \tA 1.2.3.4\n\n  \n b", "1:a|1|A|1.2.3.4|\n4:|b|\n" },
	{ "a A 1 ; c \"(\n;(\nb", "1:a|A|1|\n3:b|\n" },
	{ "a SOA ( 1 ; one\n 2\n\n3 ) 4\r\nb", "1:a|SOA|1|2|3|4|\n5:b|\n" },
	{ "a TXT \"x ; (y\" z\\;\\ w\\\"v\nb", "1:a|TXT|\"x ; (y\"|z\\;\\ w\\\"v|\n2:b|\n" },
	{ "a TXT \"x\\\"y\" \"\"", "1:a|TXT|\"x\\\"y\"|\"\"|\n" },
	{ "a ( b\nc\nd", "1!a parenthesis is not closed\n2:c|\n3:d|\n" },
	{ "a ) b\nc", "1!a closing parenthesis has no opening one\n2:c|\n" },
	{ "a \"b\nc", "1!a quote is not closed on its line\n2:c|\n" },
	{ "a ( \"b\nc\" )\nd", "1:a|\"b\nc\"|\n3:d|\n" },
	{ "a \"b\\\nc\"\nd", "1:a|\"b\\\nc\"|\n3:d|\n" },
	{ "a ( \"b\nc )\nd", "1!a quote is not closed on its line\n2!a closing parenthesis has no opening one\n3:d|\n" },
	{ "a \\", "1:a|\\|\n" },
	{ "", "" },
};
/* clang-format on */

static void entries_are_joined_and_their_lines_counted(void **state)
{
	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct buf out;
		buf_init(&out, 4096);
		tell(rows[i][0], &out);
		assert_string_equal(buf_text(&out), rows[i][1]);
		buf_fini(&out);
	}
}

static void names_have_escapes_and_an_origin(void **state)
{
	(void)state; /* RFC 1035 5.1, RFC 4343 2.1 */
	static const char *const names[][2] = { { "@", "\4test" },
						{ "WWW", "\3www\4test" },
						{ "a.B.", "\1a\1b" },
						{ "a\\.b", "\3a.b\4test" },
						{ "\\065\\046.", "\2a." },
						{ "\\@", "\1@\4test" },
						{ "a..b", NULL },
						{ ".a", NULL },
						{ "\\256", NULL },
						{ "\\0", NULL },
						{ "", NULL },
						{ "*.x", "\1*\1x\4test" } };
	uint8_t name[255];

	for (size_t i = 0; i < ARRAY_LEN(names); i++) {
		size_t len = zone_text_name(span_str(names[i][0]), SPAN_LIT("\4test\0"), name);
		print_message("%s\n", names[i][0]);
		assert_int_equal(len, names[i][1] ? strlen(names[i][1]) + 1 : 0);
		if (len)
			assert_memory_equal(name, names[i][1], len);
	}
	assert_int_equal(zone_text_name(SPAN_LIT("."), SPAN_LIT("\4test\0"), name), 1);
	char text[300];
	for (size_t i = 0; i < 127; i++)
		memcpy(text + 2 * i, "a.", 2);
	assert_int_equal(zone_text_name(span_of(text, 254), SPAN_LIT("\0"), name), 255);
	assert_int_equal(zone_text_name(span_of(text, 253), SPAN_LIT("\0"), name), 255);
	assert_int_equal(zone_text_name(span_of(text, 253), SPAN_LIT("\1b\0"), name), 0);
	memset(text, 'a', 64);
	assert_int_equal(zone_text_name(span_of(text, 64), SPAN_LIT("\0"), name), 0);
	assert_int_equal(zone_text_name(span_of(text, 63), SPAN_LIT("\0"), name), 65);
}

static void a_ttl_may_have_units(void **state)
{
	(void)state;
	uint32_t ttl_s;

	assert_true(zone_text_seconds(SPAN_LIT("1h30M"), &ttl_s) && ttl_s == 5400);
	assert_true(zone_text_seconds(SPAN_LIT("0"), &ttl_s) && ttl_s == 0);
	assert_true(zone_text_seconds(SPAN_LIT("4294967295"), &ttl_s));
	assert_false(zone_text_seconds(SPAN_LIT("4294967296"), &ttl_s));
	assert_false(zone_text_seconds(SPAN_LIT("99999999999999999999999"), &ttl_s));
	assert_false(zone_text_seconds(SPAN_LIT("h"), &ttl_s));
	assert_false(zone_text_seconds(SPAN_LIT("1x"), &ttl_s));
	assert_false(zone_text_seconds(SPAN_LIT(""), &ttl_s));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(entries_are_joined_and_their_lines_counted),
		cmocka_unit_test(names_have_escapes_and_an_origin),
		cmocka_unit_test(a_ttl_may_have_units),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
