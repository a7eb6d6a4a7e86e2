/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/http3/h3_qpack.
 */
#include "tests/unit/edge/edge_test.h"

#include "core/base/buf.h"
#include "edge/http3/h3_qpack.h"

/* GET https://a.test/index.html, with the path as in RFC 9204 B.1. */
#define REQUEST "\0\0\xd1\xd7\x50\6a.test\x51\x0b/index.html"

static struct h3_qpack *qpack;
static struct arena arena;
static struct http_head head, decoded;

static int setup(void **state)
{
	(void)state;
	arena_init(&arena, 1 << 20);
	assert_int_equal(http_head_init(&head, &arena), 0);
	return h3_qpack_new(&qpack);
}

static int teardown(void **state)
{
	(void)state;
	h3_qpack_free(qpack);
	arena_fini(&arena);
	return 0;
}

static int decode(enum h2_block kind, struct span block)
{
	struct h2_decoder decoder = { .limits = { 200, 8 } };

	assert_int_equal(http_head_init(&decoded, &arena), 0);
	h2_decode_begin(&decoder, kind, &decoded, SPAN_LIT("https"));
	enum h2_decoded outcome = h3_qpack_decode(qpack, &decoder, block);

	return outcome == H2_DECODED ? h2_decode_end(&decoder, false) : (int)outcome;
}

static void response_round_trip(void)
{
	struct span block;

	assert_true(h3_qpack_encode_response(qpack, &head, SPAN_LIT("today"), &block));
	assert_int_equal(decode(H2_BLOCK_RESPONSE, block), H2_DECODED);
}

static void assert_header(size_t i, const char *name, const char *value)
{
	assert_true(i < decoded.n_headers && span_ieq(decoded.headers[i].name, span_str(name)));
	assert_true(span_eq(decoded.headers[i].value, span_str(value)));
}

static void request_is_decoded_after_any_error(void **state)
{
	const struct {
		struct span block;
		enum h2_decoded outcome;
	} rows[] = {
		{ SPAN_NONE, H2_DECODED_CODING },
		{ SPAN_LIT("\0"), H2_DECODED_CODING },
		{ SPAN_LIT("\2\0\x80"), H2_DECODED_CODING },         /* the dynamic table */
		{ SPAN_LIT(REQUEST "\xff\x24"), H2_DECODED_CODING }, /* static index 99 */
		{ SPAN_LIT(REQUEST "\x21x\5y"), H2_DECODED_CODING }, /* truncated */
		{ SPAN_LIT(REQUEST "\x21X\1y"), H2_DECODED_MALFORMED },
		{ SPAN_LIT(REQUEST "\x21x\3y\nz"), H2_DECODED_MALFORMED },
		{ SPAN_LIT(REQUEST "\xdd\xdd\xdd\xdd\xdd\xdd\xdd\xdd\xdd"), H2_DECODED_LARGE },
		{ SPAN_LIT(REQUEST "\x21x\x7f\xff\xff\x7f"), H2_DECODED_LARGE }, /* 2 MiB */
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		assert_int_equal(decode(H2_BLOCK_REQUEST, rows[i].block), rows[i].outcome);
		assert_int_equal(decode(H2_BLOCK_REQUEST, SPAN_LIT(REQUEST "\xdd")), H2_DECODED);
		assert_int_equal(decoded.method, HTTP_METHOD_GET);
		assert_true(span_eq(decoded.target, SPAN_LIT("/index.html")));
		assert_true(span_eq(decoded.authority, SPAN_LIT("a.test")));
		assert_header(0, "accept", "*/*");
	}
}

static void decompression_bomb_is_a_connection_error(void **state)
{
	uint8_t block[1000] = { 0 };

	(void)state;
	memset(block + 2, 0xc0 | 58, sizeof(block) - 2); /* a long strict-transport-security */
	assert_int_equal(decode(H2_BLOCK_REQUEST, span_of(block, sizeof(block))), H2_DECODED_BOMB);
}

/* The decoder refuses a name in upper case. */
static void response_gets_lower_case_names_a_length_and_a_date(void **state)
{
	(void)state;
	head.status = 418;
	head.has_length = true;
	head.body_length = 5000000000;
	assert_int_equal(http_head_add_other(&head, SPAN_LIT("X-AZ"), SPAN_LIT("Value")), 0);
	assert_int_equal(http_head_add_other(&head, SPAN_LIT("X-Empty"), SPAN_NONE), 0);
	response_round_trip();
	assert_true(decoded.status == 418 && decoded.body_length == 5000000000);
	assert_header(0, "x-az", "Value");
	assert_header(1, "x-empty", "");
	assert_header(2, "date", "today");
}

static void date_of_the_origin_is_kept(void **state)
{
	(void)state;
	head.status = 200;
	assert_int_equal(http_head_add(&head, HTTP_NAME_DATE, SPAN_LIT("yesterday")), 0);
	response_round_trip();
	assert_int_equal(decoded.n_headers, 1);
	assert_header(0, "date", "yesterday");
}

static void tunnel_has_status_200_and_no_length(void **state)
{
	(void)state;
	head.status = 101;
	head.body = HTTP_BODY_TUNNEL;
	head.has_length = true;
	response_round_trip();
	assert_true(decoded.status == 200 && !decoded.has_length);
}

static void trailers_have_only_their_headers(void **state)
{
	struct span block;

	(void)state;
	assert_int_equal(http_head_add_other(&head, SPAN_LIT("Grpc-Status"), SPAN_LIT("0")), 0);
	assert_true(h3_qpack_encode_trailers(qpack, &head, &block));
	assert_int_equal(decode(H2_BLOCK_TRAILERS, block), H2_DECODED);
	assert_int_equal(decoded.n_headers, 1);
	assert_header(0, "grpc-status", "0");
}

/* RFC 9204 4.3 and 4.4. */
static void instructions_for_a_dynamic_table_are_refused(void **state)
{
	bool in_integer = false;

	(void)state;
	assert_true(h3_qpack_encoder_stream_is_valid(SPAN_LIT("\x20\x20")));
	assert_false(h3_qpack_encoder_stream_is_valid(SPAN_LIT("\x20\x21")));
	assert_false(h3_qpack_encoder_stream_is_valid(SPAN_LIT("\xc0")));
	assert_true(h3_qpack_decoder_stream_is_valid(SPAN_LIT("\x44\x7f\x81"), &in_integer));
	assert_true(h3_qpack_decoder_stream_is_valid(SPAN_LIT("\x01\x48"), &in_integer));
	assert_false(h3_qpack_decoder_stream_is_valid(SPAN_LIT("\x01"), &in_integer));
	assert_false(h3_qpack_decoder_stream_is_valid(SPAN_LIT("\x84"), &in_integer));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(request_is_decoded_after_any_error, setup,
						teardown),
		cmocka_unit_test_setup_teardown(decompression_bomb_is_a_connection_error, setup,
						teardown),
		cmocka_unit_test_setup_teardown(response_gets_lower_case_names_a_length_and_a_date,
						setup, teardown),
		cmocka_unit_test_setup_teardown(date_of_the_origin_is_kept, setup, teardown),
		cmocka_unit_test_setup_teardown(tunnel_has_status_200_and_no_length, setup,
						teardown),
		cmocka_unit_test_setup_teardown(trailers_have_only_their_headers, setup, teardown),
		cmocka_unit_test_setup_teardown(instructions_for_a_dynamic_table_are_refused, setup,
						teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
