/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/dnssec/canonical.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/base/obj.h"

static void names_are_lowered_where_the_type_has_them(void **state)
{
	(void)state; /* RFC 4034 6.2, RFC 6840 5.1 */
	static const struct {
		uint16_t type;
		const char *from, *to;
		size_t len;
	} rows[] = {
		{ 2, "\2Ns\1A\0", "\2ns\1a\0", 6 },              /* NS */
		{ 15, "\0\x0a\4MAIL\0", "\0\x0a\4mail\0", 8 },   /* MX */
		{ 33, "\0\0\0\0AB\1X\0", "\0\0\0\0AB\1x\0", 9 }, /* SRV: a port is no name */
		{ 16, "\3ABC", "\3ABC", 4 },                     /* TXT */
		{ 47, "\1B\0\0\1@", "\1B\0\0\1@", 6 },           /* NSEC */
		{ 35, "\0\1\0\1\1S\1E\1R\1N\0", "\0\1\0\1\1S\1E\1R\1n\0", 13 }, /* NAPTR */
	};
	struct arena arena;

	arena_init(&arena, 65536);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct span got =
			canon_rdata(rows[i].type, span_of(rows[i].from, rows[i].len), &arena);
		print_message("%u\n", rows[i].type);
		assert_int_equal(got.len, rows[i].len);
		assert_memory_equal(got.at, rows[i].to, rows[i].len);
	}
	arena_fini(&arena);
}

static void sets_are_in_order_and_have_each_record_once(void **state)
{
	(void)state; /* RFC 4034 6.3 */
	struct span set[] = { SPAN_LIT("b"), SPAN_LIT("ab"), SPAN_LIT("a"), SPAN_LIT("b") };

	assert_int_equal(canon_sort(set, 4), 3);
	assert_true(span_eq(set[0], SPAN_LIT("a")) && span_eq(set[1], SPAN_LIT("ab")) &&
		    span_eq(set[2], SPAN_LIT("b")));
}

static void types_are_maps_of_bits(void **state)
{
	(void)state; /* RFC 4034 4.3: A MX RRSIG NSEC TYPE1234 */
	static const char expected[] = "\0\6\x40\1\0\0\0\3"
				       "\4\x1b\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"
				       "\x20";
	uint16_t types[] = { 47, 1, 1234, 15, 46, 1 };
	uint8_t maps[256];

	assert_int_equal(canon_type_maps(types, 6, maps), sizeof(expected) - 1);
	assert_memory_equal(maps, expected, sizeof(expected) - 1);
	assert_int_equal(canon_type_maps(NULL, 0, maps), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(names_are_lowered_where_the_type_has_them),
		cmocka_unit_test(sets_are_in_order_and_have_each_record_once),
		cmocka_unit_test(types_are_maps_of_bits),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
