/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/cache/coded: bodies in a content coding.
 */
#include "tests/unit/edge/cache/cache_test.h"

#include <zlib.h>

#include "edge/cache/compressed_copy.h"

enum { BODY_BYTES = 50000 };

static void body_fill(uint8_t *body, size_t len, bool noise)
{
	uint32_t state = 1;

	for (size_t i = 0; i < len; i++) {
		state = state * 1664525 + 1013904223;
		body[i] = noise ? (uint8_t)(state >> 24) : (uint8_t) "<p>again</p>\n"[i % 13];
	}
}

static void gzip_is_read_by_others(void **state)
{
	static uint8_t body[BODY_BYTES], out[BODY_BYTES + 1];
	struct cache_encoded *coded;
	z_stream stream = { .next_out = out, .avail_out = sizeof(out) };

	(void)state;
	body_fill(body, sizeof(body), false);
	assert_int_equal(cache_encoded_new(CODING_GZIP, span_of(body, sizeof(body)), &coded), 0);
	assert_true(coded->length > 0 && coded->length < sizeof(body) / 10);
	assert_int_equal(inflateInit2(&stream, MAX_WBITS + 16), Z_OK);
	stream.next_in = coded->bytes;
	stream.avail_in = (uInt)coded->length;
	assert_int_equal(inflate(&stream, Z_FINISH), Z_STREAM_END);
	inflateEnd(&stream);
	assert_int_equal(stream.total_out, sizeof(body));
	assert_memory_equal(out, body, sizeof(body));
	cache_encoded_unref(coded);
}

static void brotli_is_smaller_yet(void **state)
{
	static uint8_t body[BODY_BYTES];
	struct cache_encoded *gzip, *br;

	(void)state;
	body_fill(body, sizeof(body), false);
	assert_int_equal(cache_encoded_new(CODING_GZIP, span_of(body, sizeof(body)), &gzip), 0);
	assert_int_equal(cache_encoded_new(CODING_BR, span_of(body, sizeof(body)), &br), 0);
	assert_true(br->length > 0 && br->length < gzip->length);
	cache_encoded_unref(gzip);
	cache_encoded_unref(br);
}

static void what_does_not_shrink_has_no_coded_form(void **state)
{
	static uint8_t body[BODY_BYTES];

	(void)state;
	body_fill(body, sizeof(body), true);
	for (int coding = 0; coding < N_CODINGS; coding++) {
		struct cache_encoded *coded;
		assert_int_equal(
			cache_encoded_new((enum coding)coding, span_of(body, sizeof(body)), &coded),
			0);
		assert_int_equal(coded->length, 0);
		cache_encoded_unref(coded);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(gzip_is_read_by_others),
		cmocka_unit_test(brotli_is_smaller_yet),
		cmocka_unit_test(what_does_not_shrink_has_no_coded_form),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
