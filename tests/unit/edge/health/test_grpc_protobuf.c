/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/health/grpc_health: the bytes of both messages, as protoc's own code writes them.
 */
#include "tests/unit/edge/edge_test.h"

#include <string.h>

#include "edge/health/grpc_protobuf.h"

static void request_is_a_frame_with_the_service(void **state)
{
	static const struct {
		const char *service, *bytes;
		size_t n;
	} rows[] = {
		{ "", "\0\0\0\0\0", 5 },
		{ "a", "\0\0\0\0\3\x0a\1a", 8 },
		{ "my.Service", "\0\0\0\0\x0c\x0a\x0amy.Service", 17 },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct buf out;
		buf_init(&out, 1000);
		grpc_health_write(rows[i].service, &out);
		assert_int_equal(buf_span(&out).len, rows[i].n);
		assert_memory_equal(buf_span(&out).at, rows[i].bytes, rows[i].n);
		buf_fini(&out);
	}
}

static void long_name_has_a_length_of_two_bytes(void **state)
{
	char service[GRPC_HEALTH_SERVICE_MAX + 1] = { 0 };
	struct buf out;

	(void)state;
	memset(service, 'x', 200);
	buf_init(&out, 1000);
	grpc_health_write(service, &out);
	assert_int_equal(buf_span(&out).len, 5 + 3 + 200);
	assert_memory_equal(buf_span(&out).at, "\0\0\0\0\xcb\x0a\xc8\1x", 9);
	buf_fini(&out);
}

static void answer_is_read_as_protobuf_demands(void **state)
{
	static const struct {
		const char *bytes;
		size_t n;
		bool good;
		enum grpc_serving serving;
	} rows[] = {
		{ "\0\0\0\0\2\x08\1", 7, true, GRPC_SERVING },
		{ "\0\0\0\0\2\x08\2", 7, true, GRPC_NOT_SERVING },
		{ "\0\0\0\0\2\x08\3", 7, true, GRPC_SERVICE_UNKNOWN },
		{ "\0\0\0\0\2\x08\x09", 7, true, GRPC_SERVING_UNKNOWN }, /* of a later version */
		{ "\0\0\0\0\0", 5, true, GRPC_SERVING_UNKNOWN },         /* zero is not written */
		{ "\0\0\0\0\4\x08\2\x08\1", 9, true, GRPC_SERVING },
		{ "\0\0\0\0\5\x12\1x\x08\1", 10, true, GRPC_SERVING },
		{ "\0\0\0\0\7\x15zzzz\x08\1", 12, true, GRPC_SERVING },
		{ "\0\0\0\0\x0b\x11zzzzzzzz\x08\1", 16, true, GRPC_SERVING },
		{ "\1\0\0\0\2\x08\1", 7, false, 0 },            /* compressed */
		{ "\0\0\0\0\3\x08\1", 7, false, 0 },            /* cut */
		{ "\0\0\0\0\2\x08\1\0\0\0\0\0", 12, false, 0 }, /* two messages */
		{ "\0\0\0\0\2\x12\x7f", 7, false, 0 },          /* longer than it is */
		{ "\0\0\0\0\1\x0b", 6, false, 0 },              /* a group */
		{ "\0\0\0", 3, false, 0 },
		{ "", 0, false, 0 },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		enum grpc_serving serving = GRPC_SERVING_UNKNOWN;
		assert_int_equal(grpc_health_read(span_of(rows[i].bytes, rows[i].n), &serving),
				 rows[i].good);
		if (rows[i].good)
			assert_int_equal(serving, rows[i].serving);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(request_is_a_frame_with_the_service),
		cmocka_unit_test(long_name_has_a_length_of_two_bytes),
		cmocka_unit_test(answer_is_read_as_protobuf_demands),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
