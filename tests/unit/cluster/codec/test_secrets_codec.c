/* SPDX-License-Identifier: Apache-2.0
 *
 * secrets_wire: a ring comes back as it was, and fits a datagram.
 */
#include "tests/unit/cluster/fixture.h"

#include "cluster/codec/secrets_codec.h"

static void ring_comes_back(void **state)
{
	const struct secrets_ring ring = { .version = INT64_MAX,
					   .generator = { { 1, [7] = 2 } },
					   .keys = { { 3 }, { 4 }, { [31] = 5 } } };
	const struct swim_message ping = { .kind = SWIM_PING };
	uint8_t at[SWIM_MAX_DATAGRAM_BYTES];
	struct secrets_ring came;
	enum member_role role;
	struct pb_decoder door;

	(void)state;
	pb_decoder_init(&door, sizeof(at));
	size_t len = secrets_encode(ROLE_GTM, &ring, at, sizeof(at));
	assert_true(len > 0);
	assert_int_equal(secrets_decode(&door, span_of(at, len), &role, &came), CODEC_OK);
	assert_int_equal(role, ROLE_GTM);
	assert_true(came.version == ring.version);
	assert_memory_equal(&came.generator, &ring.generator, MEMBER_ID_BYTES);
	assert_memory_equal(came.keys, ring.keys, sizeof(ring.keys));
	assert_int_equal(secrets_decode(&door, span_of(at, len - 1), &role, &came),
			 CODEC_MALFORMED);
	len = secrets_encode(ROLE_EDGE | ROLE_GTM, &ring, at, sizeof(at));
	assert_int_equal(secrets_decode(&door, span_of(at, len), &role, &came), CODEC_MALFORMED);
	len = swim_encode(&door, &ping, at, sizeof(at));
	assert_int_equal(secrets_decode(&door, span_of(at, len), &role, &came), CODEC_UNKNOWN);
	pb_decoder_fini(&door);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(ring_comes_back) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
