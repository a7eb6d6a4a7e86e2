/* SPDX-License-Identifier: Apache-2.0 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "gtm/zone/rrset_wire.h"
#include "gtm/zone/wire.h"

#define ZONE SPAN_LIT("\7example\4test\0")

enum { QUESTION_AT = WIRE_QUESTION_AT, NAME_MAX_BYTES = 256 };

/* Lays an image behind a question of its zone, preceded by `n_before` bytes, and reads name i. */
static size_t read_back(const struct rrset_wire *image, size_t n_before, size_t i, uint8_t *name)
{
	uint8_t packet[2048] = { 0 };
	size_t at = QUESTION_AT + 4 + ZONE.len + n_before;

	memcpy(packet + QUESTION_AT, "\3wWw", 4);
	memcpy(packet + QUESTION_AT + 4, ZONE.at, ZONE.len);
	rrset_put(image, &(struct rrset_dest){ packet, at, QUESTION_AT + 4, QUESTION_AT + 4 });
	assert_int_equal(wire_get_u16(packet + at), 0xc000 + QUESTION_AT + 4);
	return wire_read_name(span_of(packet, at + image->len), at + rrset_names(image)[i].at,
			      name);
}

struct row {
	uint16_t type;
	struct span rdata[3];
	size_t len; /* of all data on the wire */
};

/* clang-format off */
static const struct row rows[] = { /* RFC 1035 4.1.4, 3597 4 */
	{ 2,  { SPAN_LIT("\2ns\7example\4test\0"), SPAN_LIT("\3ns2\7EXAMPLE\4test\0") }, 5 + 6 },
	{ 2,  { SPAN_LIT("\2ns\3dns\3net\0"), SPAN_LIT("\3ns2\3dns\3net\0"), SPAN_LIT("\3dns\3net\0") }, 12 + 6 + 2 },
	{ 2,  { SPAN_LIT("\1a\4test\0"), SPAN_LIT("\1b\1a\4test\0") }, 4 + 4 },
	{ 2,  { SPAN_LIT("\1a\1b\7example\4test\0"), SPAN_LIT("\1c\1b\7example\4test\0") }, 6 + 4 },
	{ 15, { SPAN_LIT("\0\1\2mx\7example\4test\0"), SPAN_LIT("\0\2\0") }, 2 + 5 + 3 },
	{ 33, { SPAN_LIT("\0\1\0\1\0\1\2mx\7example\4test\0") }, 6 + 17 },
	{ 39, { SPAN_LIT("\2mx\7example\4test\0") }, 17 },
};
/* clang-format on */

static void names_are_as_short_as_they_may_be(void **state)
{
	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		const struct row *row = &rows[i];
		struct rrset_source source = { row->type, 60, ZONE, row->rdata, 0 };
		struct buf out;
		while (source.n_records < 3 && row->rdata[source.n_records].len)
			source.n_records++;
		buf_init(&out, 65536);
		print_message("row %zu\n", i);
		assert_int_equal(rrset_build(&source, &out), 0);
		const struct rrset_wire *image = (const void *)out.at;
		assert_int_equal(image->len, row->len + source.n_records * WIRE_RECORD_HEAD);
		assert_ptr_equal(rrset_next(image), out.at + out.len);
		for (size_t k = 0; k < image->n_names; k++) {
			uint8_t name[NAME_MAX_BYTES];
			struct span wanted = row->rdata[k];
			size_t len = read_back(image, 100 * k, k, name);
			assert_true(
				span_ieq(span_from(wanted, wanted.len - len), span_of(name, len)));
		}
		buf_fini(&out);
	}
}

static void what_no_packet_can_hold_is_refused(void **state)
{
	(void)state;
	static uint8_t data[65000];
	struct span rdata[] = { span_of(data, sizeof(data)), span_of(data, 1) };
	struct rrset_source source = { 16, 60, ZONE, rdata, 1 };
	struct buf out;

	buf_init(&out, 1 << 20);
	assert_int_equal(rrset_build(&source, &out), 0);
	source.n_records = 2;
	assert_int_equal(rrset_build(&source, &out), -EMSGSIZE);
	buf_reset(&out);
	source = (struct rrset_source){ 2, 60, ZONE, (struct span[]){ SPAN_LIT("\5abc") }, 1 };
	assert_int_equal(rrset_build(&source, &out), -EINVAL);
	buf_fini(&out);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(names_are_as_short_as_they_may_be),
		cmocka_unit_test(what_no_packet_can_hold_is_refused),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
