/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/transport/xdp_frame.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "gtm/zone/wire.h"

#define V6_PREFIX "20010db80000000000000000000000"

/* "hello" from port 1053 to port 53, and back. */
static const struct sample {
	const char *from, *query, *response;
	size_t udp_at;
} samples[] = {
	{ "192.0.2.2:1053",
	  "0200000000010200000000020800"
	  "45000021000040004011b6c8c0000202c0000201041d0035000d33ac68656c6c6f",
	  "0200000000020200000000010800"
	  "45000021000040004011b6c8c0000201c00002020035041d000d33ac68656c6c6f",
	  FRAME_V4_UDP_AT },
	{ "[2001:db8::2]:1053",
	  "02000000000102000000000286dd60000000000d1140" V6_PREFIX "02" V6_PREFIX
	  "01041d0035000d5c3b68656c6c6f",
	  "02000000000202000000000186dd60000000000d1140" V6_PREFIX "01" V6_PREFIX
	  "020035041d000d5c3b68656c6c6f",
	  FRAME_V6_UDP_AT },
};

struct frame {
	uint8_t at[80];
	size_t len;
};

static struct frame frame_from_hex(const char *hex)
{
	struct frame frame = { .len = strlen(hex) / 2 };

	assert_true(hex_read(span_str(hex), frame.at, frame.len));
	return frame;
}

static bool is_accepted(const struct frame *frame)
{
	return xdp_frame_parse(span_of(frame->at, frame->len), &(struct xdp_datagram){ 0 });
}

static void a_response_reverses_the_headers_of_a_padded_query(void **state)
{
	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(samples); i++) {
		struct frame query = frame_from_hex(samples[i].query), out = query;
		struct frame expected = frame_from_hex(samples[i].response);
		struct xdp_datagram in;
		char text[ADDR_TEXT_MAX];

		assert_true(xdp_frame_parse(span_of(query.at, sizeof(query.at)), &in));
		assert_string_equal(addr_text(&in.from, text), samples[i].from);
		assert_true(span_eq(in.payload, span_str("hello")));
		memset(out.at, 0xaa, in.headers.len);
		xdp_frame_write_headers(in.headers, out.at, in.payload.len);
		assert_memory_equal(out.at, expected.at, expected.len);
	}
}

static void truncated_and_corrupted_frames_are_rejected(void **state)
{
	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(samples); i++) {
		struct frame frame = frame_from_hex(samples[i].query);
		/* No checksum covers the start of an IPv6 header. */
		size_t checked_at = i ? FRAME_V6_DESTINATION_AT - 16 : FRAME_ETHERTYPE_AT;

		for (size_t bit = checked_at * 8; bit < frame.len * 8; bit++) {
			struct frame corrupted = frame;

			corrupted.at[bit / 8] ^= (uint8_t)(1 << bit % 8);
			assert_false(is_accepted(&corrupted));
		}
		while (frame.len-- > 0)
			assert_false(is_accepted(&frame));
	}
}

static void only_ipv4_may_omit_the_checksum(void **state)
{
	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(samples); i++) {
		struct frame frame = frame_from_hex(samples[i].query);

		wire_put_u16(frame.at + samples[i].udp_at + 6, 0);
		assert_int_equal(is_accepted(&frame), i == 0);
	}
}

static void no_payload_gets_a_checksum_of_zero(void **state)
{
	struct frame query = frame_from_hex(samples[1].query), out = query;
	const struct span headers = span_of(query.at, FRAME_V6_UDP_AT + FRAME_UDP_BYTES);

	(void)state;
	for (uint32_t word = 0; word <= UINT16_MAX; word++) {
		wire_put_u16(out.at + headers.len, word);
		xdp_frame_write_headers(headers, out.at, out.len - headers.len);
		assert_true(is_accepted(&out));
	}
}

/* The response to a frame for `source` comes from there, with valid checksums. */
static bool is_source_accepted(const char *source)
{
	struct addr addr;

	assert_true(addr_parse(span_str(source), &addr));
	bool is_v6 = source[0] == '[';
	const struct sample *sample = &samples[is_v6];
	struct span ip = is_v6 ? span_of(&addr.v6.sin6_addr, 16) : addr_ip(&addr);
	struct frame reverse = frame_from_hex(sample->response), frame = reverse;
	const struct span headers = span_of(reverse.at, sample->udp_at + FRAME_UDP_BYTES);

	memcpy(reverse.at + sample->udp_at - ip.len, ip.at, ip.len);
	wire_put_u16(reverse.at + sample->udp_at + 2, addr_port(&addr));
	xdp_frame_write_headers(headers, frame.at, frame.len - headers.len);
	return is_accepted(&frame);
}

static void martian_sources_are_rejected(void **state)
{
	static const char *const martians[] = {
		"0.0.0.0:9",   "127.1.2.3:9",          "224.0.0.1:9",     "255.255.255.255:9",
		"192.0.2.1:9", "192.0.2.7:0",          "[::]:9",          "[::1]:9",
		"[ff02::1]:9", "[::ffff:192.0.2.7]:9", "[2001:db8::1]:9",
	};
	struct frame from_group = frame_from_hex(samples[0].query);

	(void)state;
	assert_true(is_source_accepted("192.0.2.7:9") && is_source_accepted("[2001:db8::7]:9"));
	for (size_t i = 0; i < ARRAY_LEN(martians); i++)
		assert_false(is_source_accepted(martians[i]));
	from_group.at[6] |= 1;
	assert_false(is_accepted(&from_group));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_response_reverses_the_headers_of_a_padded_query),
		cmocka_unit_test(truncated_and_corrupted_frames_are_rejected),
		cmocka_unit_test(only_ipv4_may_omit_the_checksum),
		cmocka_unit_test(no_payload_gets_a_checksum_of_zero),
		cmocka_unit_test(martian_sources_are_rejected),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
