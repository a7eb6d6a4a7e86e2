/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/zone/rrset_wire.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/base/obj.h"

#define ZONE "\7example\4test\0"

static void what_was_compressed_is_written_out_again(void **state)
{
	static uint8_t packet[RRSET_READ_BYTES], rdata[65535];
	const struct span data[] = {
		SPAN_LIT("\0\12\4mail" ZONE),
		SPAN_LIT("\0\24\1a\4mail" ZONE),
		SPAN_LIT("\0\36\2mx\3net\0"),
	};
	const struct rrset_source source = { .type = 15,
					     .ttl_s = 60,
					     .zone = SPAN_LIT(ZONE),
					     .rdata = data,
					     .n_records = ARRAY_LEN(data) };
	struct rrset_reader reader;
	struct buf out;
	size_t len;

	(void)state;
	buf_init(&out, 65536);
	assert_int_equal(rrset_build(&source, &out), 0);
	const struct rrset_wire *image = (const struct rrset_wire *)(const void *)out.at;
	assert_true(image->len < 3 * WIRE_RECORD_HEAD + data[0].len + data[1].len + data[2].len);
	rrset_read_begin(&reader, source.zone, image, packet);
	for (size_t i = 0; i < ARRAY_LEN(data); i++) {
		assert_true(rrset_read_next(&reader, rdata, &len));
		assert_true(span_eq(span_of(rdata, len), data[i]));
	}
	assert_false(rrset_read_next(&reader, rdata, &len));
	buf_fini(&out);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_was_compressed_is_written_out_again),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
