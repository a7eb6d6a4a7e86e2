/* SPDX-License-Identifier: Apache-2.0
 *
 * feed_wire: a message comes back as it was, and costs no more than the budget reckons.
 */
#include "tests/unit/cluster/fixture.h"

#include "cluster/codec/rtt_feed_codec.h"
#include "cluster/transport/envelope_encryption.h"

static void the_largest_answer_comes_back(void **state)
{
	static const uint8_t rows[DIGEST_MAX_BYTES] = { 1, 2 };
	static uint8_t at[DIGEST_MAX_BYTES + DIGEST_MAX_PATH_BYTES + RTT_FEED_OVERHEAD_BYTES -
			  ENVELOPE_OVERHEAD_BYTES - 4];
	const struct rtt_feed_message answer = { RTT_FEED_ROWS,
						 UINT32_MAX,
						 UINT64_MAX,
						 { UINT32_MAX, UINT32_MAX - 1, UINT32_MAX - 2 },
						 { rows, sizeof(rows) },
						 { rows, DIGEST_MAX_PATH_BYTES } };
	struct rtt_feed_message came;
	struct pb_decoder door;

	(void)state;
	pb_decoder_init(&door, sizeof(at));
	size_t len = rtt_feed_encode(&answer, at, sizeof(at));
	assert_int_equal(rtt_feed_decode(&door, span_of(at, len), &came), CODEC_OK);
	assert_true(came.kind == answer.kind && came.seq == answer.seq &&
		    came.epoch == answer.epoch);
	assert_memory_equal(&came.cursor, &answer.cursor, sizeof(came.cursor));
	assert_true(span_eq(came.rows, answer.rows) && span_eq(came.paths, answer.paths));
	assert_int_equal(rtt_feed_decode(&door, span_of(at, len - 1), &came), CODEC_MALFORMED);
	assert_int_equal(rtt_feed_decode(&door, SPAN_LIT("\x08\x30"), &came), CODEC_MALFORMED);
	assert_int_equal(rtt_feed_decode(&door, SPAN_LIT("\x08\x01"), &came), CODEC_UNKNOWN);
	pb_decoder_fini(&door);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_largest_answer_comes_back),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
