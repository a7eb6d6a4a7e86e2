/* SPDX-License-Identifier: Apache-2.0
 *
 * test_h1_repair: invalid response heads and chunked bodies, their faults, and their repair.
 */
#include "edge/http1/h1_invalid_response.h"

#include "edge/http1/h1_trailers.h"
#include "tests/unit/edge/edge_test.h"

#define OK "HTTP/1.1 200 OK\r\n"

static const struct h1_limits limits = { 256, 256, 16 };

/* clang-format off */
static const struct {
	const char *input;
	enum http_error_kind fault;
	unsigned line;
	const char *repaired; /* NULL: refused */
} heads[] = {
	{ OK "A: b\r\n\r\n",                          HTTP_ERROR_NONE,             0, OK "A:b\r\n\r\n" },
	{ "HTTP/1.1 200\nA:\n\n",                     HTTP_ERROR_BARE_LF,          1, "HTTP/1.1 200 \r\nA:\r\n\r\n" },
	{ OK "A: b\r\n\n",                            HTTP_ERROR_BARE_LF,          3, OK "A:b\r\n\r\n" },
	{ "\n\r\n" OK "\r\n",                         HTTP_ERROR_EMPTY_FIRST_LINE, 1, OK "\r\n" },
	{ "HTTP/1.1  200 OK\r\n\r\n",                 HTTP_ERROR_STATUS_SPACING,   1, OK "\r\n" },
	{ "HTTP/1.1 200\tOK\r\n\r\n",                 HTTP_ERROR_STATUS_SPACING,   1, OK "\r\n" },
	{ "HTTP/2.0 200 OK\r\n\r\n",                  HTTP_ERROR_VERSION,          1, OK "\r\n" },
	{ "HTTP/1.1 999 No\r\n\r\n",                  HTTP_ERROR_STATUS_ABOVE_599, 1, "HTTP/1.1 500 No\r\n\r\n" },
	{ OK "A: b\1c\177\r\n\r\n",                   HTTP_ERROR_CONTROL,          2, OK "A:b c \r\n\r\n" },
	{ OK "A: b\r\n\t Content-Length: 1\r\n\r\n",  HTTP_ERROR_FOLDED,           3, OK "A:b Content-Length: 1\r\n\r\n" },
	{ OK "Content-Length: 1, 01\r\n\r\n",         HTTP_ERROR_LENGTH_REPEATED,  2, OK "Content-Length:1\r\n\r\n" },
	{ OK "Connection: keep alive, a\r\n\r\n",     HTTP_ERROR_CONNECTION,       2, OK "Connection:a,\r\n\r\n" },
	{ "HTTP/1.0 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n", HTTP_ERROR_CHUNKED_IN_1_0, 2, OK "Transfer-Encoding:chunked\r\n\r\n" },
	{ "HTTP/1.1 20 OK\r\n\r\n",                   HTTP_ERROR_STATUS,           1, NULL },
	{ "HTTP/1.1 2000\r\n\r\n",                    HTTP_ERROR_STATUS,           1, NULL },
	{ "HTTP/1.1     20\r\n\r\n",                  HTTP_ERROR_STATUS,           1, NULL },
	{ "HTTP/1.1 200 OK\nA: b\rC: d\n\n",          HTTP_ERROR_CR_OR_NUL,        2, NULL },
	{ OK " A: b\r\n\r\n",                         HTTP_ERROR_NAME,             2, NULL },
	{ OK "A b\r\n\r\n",                           HTTP_ERROR_NAME,             2, NULL },
	{ OK "Content-Length : 1\r\n\r\n",            HTTP_ERROR_NAME,             2, NULL },
	{ OK "Content-Length: 1, 2\r\n\r\n",          HTTP_ERROR_LENGTH,           2, NULL },
	{ OK "Content-Length:\r\n\r\n",               HTTP_ERROR_LENGTH,           2, NULL },
	{ OK "Content-Length: 1\r\n 2\r\n\r\n",       HTTP_ERROR_FRAMING_HEADER,   3, NULL },
	{ OK "Transfer-Encoding:\r\n chunked\r\n\r\n", HTTP_ERROR_FRAMING_HEADER,  3, NULL },
	{ OK "Transfer-Encoding: \vchunked\r\n\r\n",  HTTP_ERROR_FRAMING_HEADER,   2, NULL },
};

static const struct {
	const char *input;
	enum http_error_kind fault;
} bodies[] = {
	{ "2\r\nok\r\n0\r\n\r\n",                       HTTP_ERROR_NONE },
	{ "2 \t;a\r\nok\r\n0 \r\n\r\n",                 HTTP_ERROR_CHUNK_PADDING },
	{ "00000000000000000002\r\nok\r\n0\r\n\r\n",    HTTP_ERROR_CHUNK_PADDING },
	{ "2\nok\r\n0\r\n\r\n",                         HTTP_ERROR_CHUNK_BARE_LF },
	{ "2\r\nok\n0\r\n\r\n",                         HTTP_ERROR_CHUNK_BARE_LF },
	{ "2\r\nok\r\n0\r\n\n",                         HTTP_ERROR_CHUNK_BARE_LF },
	{ "2\r\nok\r\n0\r\nA: b\nC: d\r\n\n",           HTTP_ERROR_CHUNK_BARE_LF },
	{ " 2\r\nok\r\n0\r\n\r\n",                      HTTP_ERROR_CHUNK_SIZE },
	{ "10000000000000002\r\nok\r\n0\r\n\r\n",       HTTP_ERROR_CHUNK_SIZE },
	{ "2;a\nok\r\n0\r\n\r\n",                       HTTP_ERROR_CHUNK_EXTENSION },
	{ "2\r\nokay\r\n0\r\n\r\n",                     HTTP_ERROR_CHUNK_END },
	{ "2\r\nok\r\n0\r\nA\n\r\n",                    HTTP_ERROR_TRAILER },
};
/* clang-format on */

static void heads_are_diagnosed_and_repaired(void **state)
{
	struct arena arena;

	(void)state;
	arena_init(&arena, 65536);
	for (size_t i = 0; i < ARRAY_LEN(heads); i++) {
		struct span input = span_str(heads[i].input);
		struct h1_scan scan = { 0 };
		size_t len = 0;
		for (size_t n = 0; n < input.len; n++)
			assert_int_equal(
				h1_repair_find_end(&scan, span_first(input, n), &limits, &len),
				H1_NEED_MORE);
		assert_int_equal(h1_repair_find_end(&scan, input, &limits, &len), H1_PARSED);
		assert_int_equal(len, input.len);
		struct http_error fault = h1_diagnose(input);
		if (fault.kind != heads[i].fault || fault.line != heads[i].line)
			fail_msg("row %zu: fault %d in line %u", i, fault.kind, fault.line);
		if (!heads[i].repaired) {
			assert_false(http_error_is_tolerable(fault.kind));
			continue;
		}
		assert_true(!fault.kind || http_error_is_tolerable(fault.kind));
		struct span repaired = h1_repair(input, &arena);
		if (!span_eq(repaired, span_str(heads[i].repaired)))
			fail_msg("row %zu: %.*s", i, SPAN_FMT(repaired));
	}
	arena_fini(&arena);
}

static void search_ends_at_the_limit_and_at_another_protocol(void **state)
{
	uint8_t empty_lines[257];
	struct h1_scan scan = { 0 };
	size_t len;

	(void)state;
	memset(empty_lines, '\n', sizeof(empty_lines));
	assert_int_equal(h1_repair_find_end(&scan, span_of(empty_lines, 256), &limits, &len),
			 H1_NEED_MORE);
	assert_int_equal(h1_repair_find_end(&scan, span_of(empty_lines, 257), &limits, &len),
			 H1_HEAD_LARGE);
	scan = (struct h1_scan){ 0 };
	assert_int_equal(h1_repair_find_end(&scan, SPAN_LIT("\nS"), &limits, &len), H1_MALFORMED);
	assert_int_equal(h1_diagnose(SPAN_LIT("\nS")).kind, HTTP_ERROR_NOT_HTTP);
}

static void body_check(size_t row, bool lenient, struct slab *slab, struct arena *arena)
{
	struct span input = span_str(bodies[row].input);
	enum http_error_kind fault = bodies[row].fault;
	bool is_served = !fault || (lenient && http_error_is_tolerable(fault));
	const struct http_head *trailers;
	struct h1_in in;

	h1_in_init(&in, slab);
	in.block = slab_take(slab);
	memcpy(in.block->bytes, input.at, input.len);
	in.block->len = (uint32_t)input.len;
	h1_body_init(&in.decoder, HTTP_BODY_STREAM, 0);
	in.decoder.lenient = lenient;
	int r = h1_in_decode(&in);
	if (r != (is_served ? H1_BODY_END : H1_BODY_MALFORMED) || in.decoder.error != fault)
		fail_msg("row %zu, lenient %d: %d, fault %d", row, lenient, r, in.decoder.error);
	if (is_served) {
		assert_true(span_eq(chain_front(&in.body), SPAN_LIT("ok")));
		assert_int_equal(h1_in_unread(&in).len, 0);
		assert_int_equal(h1_trailers_parse(&in, arena, &trailers), H1_PARSED);
		assert_int_equal(trailers ? trailers->n_headers : 0,
				 strstr(bodies[row].input, "A: b") ? 2 : 0);
	}
	h1_in_fini(&in);
}

static void chunked_faults_are_named_in_both_modes(void **state)
{
	struct arena arena;
	struct slab *slab;

	(void)state;
	arena_init(&arena, 65536);
	assert_int_equal(slab_new(4, &slab), 0);
	for (size_t i = 0; i < ARRAY_LEN(bodies); i++) {
		body_check(i, false, slab, &arena);
		body_check(i, true, slab, &arena);
	}
	slab_free(slab);
	arena_fini(&arena);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(heads_are_diagnosed_and_repaired),
		cmocka_unit_test(search_ends_at_the_limit_and_at_another_protocol),
		cmocka_unit_test(chunked_faults_are_named_in_both_modes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
