/* SPDX-License-Identifier: Apache-2.0
 *
 * test_grpc: what a client of gRPC hears.
 */
#include "edge/http/grpc_status.h"

#include "core/base/obj.h"
#include "tests/unit/edge/edge_test.h"

static void codes_are_those_of_the_mapping(void **state)
{
	static const unsigned rows[][2] = { { 400, 13 }, { 401, 16 }, { 403, 7 },  { 404, 12 },
					    { 429, 14 }, { 502, 14 }, { 503, 14 }, { 504, 14 },
					    { 413, 2 },  { 500, 2 } };

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++)
		assert_int_equal(grpc_code(rows[i][0]), rows[i][1]);
}

static void answer_without_a_body_says_how_the_origin_is(void **state)
{
	static const struct {
		unsigned status;
		const char *type, *code;
		unsigned meant, of_code;
	} rows[] = {
		{ 200, "application/grpc", "14", 503, 503 },
		{ 200, "application/grpc", "0", 200, 200 },
		{ 200, "application/grpc", "13", 500, 500 },
		{ 200, "application/grpc", "4", 504, 504 },
		{ 200, "application/grpc", "5", 200, 400 },
		{ 200, "application/grpc", "x", 200, 200 },
		{ 502, "application/grpc", "0", 502, 200 },
		{ 200, "text/plain", "14", 200, 503 },
		{ 404, "text/plain", "14", 404, 503 },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct arena arena;
		struct http_head head;
		arena_init(&arena, 65536);
		assert_int_equal(http_head_init(&head, &arena), 0);
		head.status = (uint16_t)rows[i].status;
		assert_int_equal(
			http_head_set(&head, HTTP_NAME_CONTENT_TYPE, span_str(rows[i].type)), 0);
		assert_int_equal(
			http_head_add_other(&head, SPAN_LIT("grpc-status"), span_str(rows[i].code)),
			0);
		assert_int_equal(grpc_effective_status(&head), rows[i].meant);
		assert_int_equal(grpc_http_status(&head), rows[i].of_code);
		arena_fini(&arena);
	}
}

static void message_is_percent_encoded(void **state)
{
	struct arena arena;
	struct http_head head;

	(void)state;
	arena_init(&arena, 65536);
	assert_int_equal(http_head_init(&head, &arena), 0);
	assert_int_equal(grpc_refuse(&head, 503, "100% \xc3\xa9\n"), 0);
	assert_int_equal(head.n_headers, 3);
	assert_true(span_eq(head.headers[0].value, SPAN_LIT("application/grpc")));
	assert_true(span_eq(head.headers[1].name, SPAN_LIT("grpc-status")));
	assert_true(span_eq(head.headers[1].value, SPAN_LIT("14")));
	assert_true(span_eq(head.headers[2].value, SPAN_LIT("100%25 %C3%A9%0A")));
	arena_fini(&arena);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(codes_are_those_of_the_mapping),
		cmocka_unit_test(answer_without_a_body_says_how_the_origin_is),
		cmocka_unit_test(message_is_percent_encoded),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
