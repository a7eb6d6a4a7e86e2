/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/http3/h3_frame.
 */
#include "tests/unit/edge/edge_test.h"

#include "core/base/rng.h"
#include "edge/http3/h3_frame.h"
#include "tests/unit/hex.h"

enum { N_FRAMES = 8, MAX_PAYLOAD_BYTES = 100 };

/* The examples of RFC 9000 A.1, and the ends of each size. */
static void integers_have_their_shortest_form(void **state)
{
	const struct {
		uint64_t value;
		struct span bytes;
	} rows[] = {
		{ 37, HEX("25") },
		{ 15293, HEX("7bbd") },
		{ 494878333, HEX("9d7f3e7d") },
		{ 151288809941952652, HEX("c2197c5eff14e88c") },
		{ 63, HEX("3f") },
		{ 64, HEX("4040") },
		{ 16383, HEX("7fff") },
		{ 16384, HEX("80004000") },
		{ (1 << 30) - 1, HEX("bfffffff") },
		{ 1 << 30, HEX("c000000040000000") },
		{ H3_MAX_VARINT, HEX("ffffffffffffffff") },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct span whole = rows[i].bytes, truncated = span_first(whole, whole.len - 1);
		uint8_t bytes[H3_MAX_VARINT_BYTES];
		uint64_t value;

		assert_int_equal(h3_put_varint(bytes, rows[i].value) - bytes, whole.len);
		assert_memory_equal(bytes, whole.at, whole.len);
		assert_false(h3_varint_take(&truncated, &value));
		assert_true(h3_varint_take(&whole, &value) && whole.len == 0);
		assert_int_equal(value, rows[i].value);
	}
}

struct frame {
	uint32_t type;
	struct span payload;
};

/* Reads in pieces of random size, empty ones included. */
static void frames_expect(struct rng *rng, struct span wire, const struct frame *frames)
{
	struct h3_frame_reader reader = { 0 };
	const uint8_t *boundary = wire.at;
	struct span rest = SPAN_NONE, piece;
	size_t n = 0;

	while (wire.len) {
		struct span input = span_first(wire, rng_below(rng, 20));
		enum h3_frame_event event;

		wire = span_from(wire, input.len);
		while ((event = h3_frame_read(&reader, &input, &piece)) != H3_NEED_MORE) {
			if (event == H3_FRAME_BEGIN) {
				assert_true(n < N_FRAMES && reader.type == frames[n].type);
				rest = frames[n].payload;
				assert_int_equal(reader.length, rest.len);
				continue;
			}
			assert_true(piece.len ? piece.at == rest.at : reader.length == 0);
			rest = span_from(rest, piece.len);
			assert_int_equal(reader.n_left, rest.len);
			if (rest.len == 0) {
				boundary = frames[n].payload.at + frames[n].payload.len;
				n++;
			}
		}
		assert_int_equal(input.len, 0);
		assert_true(wire.len == 0 || h3_frame_is_between(&reader) == (wire.at == boundary));
	}
	assert_true(n == N_FRAMES && h3_frame_is_between(&reader));
}

static void random_frames_are_read_as_written_however_they_are_split(void **state)
{
	uint8_t wire[N_FRAMES * (H3_MAX_FRAME_HEADER_BYTES + MAX_PAYLOAD_BYTES)];
	struct frame frames[N_FRAMES];
	struct rng rng;

	(void)state;
	rng_seed(&rng, 9114);
	for (int round = 0; round < 1000; round++) {
		uint8_t *at = wire;

		for (size_t i = 0; i < N_FRAMES; i++) {
			uint32_t type =
				(uint32_t)rng_below(&rng, UINT64_C(1) << rng_below(&rng, 32));
			size_t len = rng_below(&rng, 4) ? rng_below(&rng, MAX_PAYLOAD_BYTES) : 0;

			at = h3_put_frame_header(at, type, len);
			frames[i] = (struct frame){ type, span_of(at, len) };
			while (len--)
				*at++ = (uint8_t)rng_u64(&rng);
		}
		frames_expect(&rng, span_of(wire, (size_t)(at - wire)), frames);
	}
}

/* RFC 9114 7.2.8 and 11.2.1. */
static void http2_types_are_defined_and_grease_is_not(void **state)
{
	(void)state;
	assert_true(h3_frame_is_defined(0x02) && h3_frame_is_defined(0x09));
	assert_true(h3_frame_is_defined(0x0d) && h3_frame_is_defined(0xf0701));
	assert_false(h3_frame_is_defined(0x0a) || h3_frame_is_defined(0x21));
	assert_false(h3_frame_is_defined(UINT64_C(1) << 32));
}

/* RFC 9114 7.2.4. */
static void settings_are_checked(void **state)
{
	(void)state;
	assert_int_equal(h3_settings_check(SPAN_NONE), H3_NO_ERROR);
	assert_int_equal(h3_settings_check(HEX("010006440007002100404201")), H3_NO_ERROR);
	assert_int_equal(h3_settings_check(HEX("06")), H3_FRAME_ERROR);
	assert_int_equal(h3_settings_check(HEX("0644")), H3_FRAME_ERROR);
	assert_int_equal(h3_settings_check(HEX("0601400601")), H3_SETTINGS_ERROR);
	for (uint8_t id = 0; id <= 5; id++)
		assert_int_equal(h3_settings_check(span_of((uint8_t[]){ id, 0 }, 2)),
				 id == 1 ? H3_NO_ERROR : H3_SETTINGS_ERROR);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(integers_have_their_shortest_form),
		cmocka_unit_test(random_frames_are_read_as_written_however_they_are_split),
		cmocka_unit_test(http2_types_are_defined_and_grease_is_not),
		cmocka_unit_test(settings_are_checked),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
