/* SPDX-License-Identifier: Apache-2.0
 *
 * feed_wire: a message comes back as it was, and costs no more than the budget reckons.
 */
#include "tests/unit/cluster/fixture.h"

#include "cluster/codec/rtt_codec.h"
#include "cluster/transport/envelope.h"

static void the_largest_answer_comes_back(void **state)
{
	static const uint8_t rows[DIGEST_MAX_BYTES] = { 1, 2 };
	static uint8_t at[DIGEST_MAX_BYTES + FEED_OVERHEAD_BYTES - SEAL_OVERHEAD_BYTES - 4];
	const struct feed_message answer = { FEED_ROWS,
					     UINT32_MAX,
					     UINT64_MAX,
					     { UINT32_MAX, UINT32_MAX - 1, UINT32_MAX - 2 },
					     { rows, sizeof(rows) } };
	struct feed_message came;
	struct door door;

	(void)state;
	door_init(&door, sizeof(at));
	size_t len = feed_encode(&answer, at, sizeof(at));
	assert_int_equal(feed_decode(&door, span_of(at, len), &came), WIRE_OK);
	assert_true(came.kind == answer.kind && came.seq == answer.seq && came.life == answer.life);
	assert_memory_equal(&came.mark, &answer.mark, sizeof(came.mark));
	assert_true(span_eq(came.rows, answer.rows));
	assert_int_equal(feed_decode(&door, span_of(at, len - 1), &came), WIRE_MALFORMED);
	assert_int_equal(feed_decode(&door, SPAN_LIT("\x08\x30"), &came), WIRE_MALFORMED);
	assert_int_equal(feed_decode(&door, SPAN_LIT("\x08\x01"), &came), WIRE_UNKNOWN);
	door_fini(&door);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_largest_answer_comes_back),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
