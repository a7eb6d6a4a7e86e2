/* SPDX-License-Identifier: Apache-2.0
 *
 * door: messages come in within a cap and go out within another.
 */
#include "tests/unit/cluster/fixture.h"

#include "cluster/identity/pb_decode.h"
#include "proto/cluster.pb-c.h"

static void message_goes_out_and_comes_in(void **state)
{
	Meridian__Certificate out = MERIDIAN__CERTIFICATE__INIT;
	uint8_t bytes[64];
	struct pb_decoder door;

	(void)state;
	out.body = pb_borrow(SPAN_LIT("body"));
	out.signature = pb_borrow(SPAN_LIT("signature"));
	size_t len = pb_pack(&out.base, bytes, sizeof(bytes));
	assert_int_not_equal(len, 0);
	assert_int_equal(pb_pack(&out.base, bytes, len - 1), 0);
	pb_decoder_init(&door, sizeof(bytes));
	for (int i = 0; i < 3; i++) {
		const Meridian__Certificate *in = (void *)pb_unpack(
			&door, &meridian__certificate__descriptor, span_of(bytes, len));
		assert_non_null(in);
		assert_true(span_eq(pb_span(&in->signature), SPAN_LIT("signature")));
		assert_null(pb_unpack(&door, &meridian__certificate__descriptor,
				      span_of(bytes, len - 1)));
	}
	pb_decoder_fini(&door);
}

static void cap_is_kept(void **state)
{
	struct pb_decoder door;

	(void)state;
	pb_decoder_init(&door, 0);
	assert_null(pb_alloc(&door, SIZE_MAX, 2));
	assert_null(pb_alloc(&door, 1, 2 * PB_COST_BASE));
	assert_non_null(pb_alloc(&door, 0, 8));
	pb_reset(&door);
	pb_decoder_fini(&door);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(message_goes_out_and_comes_in),
		cmocka_unit_test(cap_is_kept),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
