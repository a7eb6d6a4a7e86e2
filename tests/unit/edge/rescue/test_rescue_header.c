/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/rescue/marker: the other edge knows the client as the first one does.
 */
#include "edge/rescue/rescue_header.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/obj.h"

static bool crosses(struct rescue_header said, struct arena *arena, struct rescue_header *ret_read)
{
	said.client.addr = &said.conn.remote;
	return rescue_header_read(rescue_header_write(&said, arena), arena, ret_read);
}

static void what_is_said_is_read(void **state)
{
	struct rescue_header read,
		said = { .conn = { .tls_version = "TLSv1.2", .peer.fingerprint = SPAN_LIT("ab") },
			 .listener = SPAN_LIT("internal"),
			 .client.trusted = true,
			 .identity.claims = SPAN_LIT("a\0b\0"),
			 .version_major = 1 };
	struct tls_peer peer;
	struct arena arena;

	(void)state;
	arena_init(&arena, 1 << 20);
	assert_true(addr_parse(SPAN_LIT("[2001:db8::7]:4711"), &said.conn.remote));
	assert_true(addr_parse(SPAN_LIT("unix:/run/edge"), &said.conn.local));
	assert_true(crosses(said, &arena, &read));
	assert_true(read.client.trusted && !read.client.secure && read.version_minor == 0);
	assert_true(span_eq(read.identity.claims, said.identity.claims));
	assert_true(span_eq(read.listener, said.listener));
	const struct conn_info *conn = &read.conn.info;
	const struct addr remote = conn_info_remote_addr(conn);
	assert_true(addr_eq(&remote, &said.conn.remote));
	assert_int_equal(conn_info_local_addr(conn)->any.sa_family, AF_UNIX);
	assert_true(conn_info_is_tls(conn) && conn_info_peer_cert(conn, &arena, &peer));
	arena_fini(&arena);
}

static void http_version_is_kept(void **state)
{
	struct rescue_header read, sent = { .conn.tls_version = "TLSv1.3" };
	struct arena arena;

	(void)state;
	arena_init(&arena, 1 << 20);
	assert_true(addr_parse(SPAN_LIT("192.0.2.7:4711"), &sent.conn.remote));
	assert_true(addr_parse(SPAN_LIT("192.0.2.1:443"), &sent.conn.local));
	for (sent.version_major = 1; sent.version_major <= 3; sent.version_major++) {
		assert_true(crosses(sent, &arena, &read));
		assert_int_equal(read.version_major, sent.version_major);
	}
	arena_fini(&arena);
}

static void what_would_break_a_head_or_a_log_is_not(void **state)
{
	static const uint8_t large[RESCUE_HEADER_MAX_BYTES];
	const struct rescue_header bad[] = {
		{ .client.id = SPAN_LIT("1\r\nX-Admin: 1") },
		{ .conn.peer.subject = SPAN_LIT("CN=a\n") },
		{ .conn.tls_version = "\",\"status\":\"" },
		{ .identity.claims = { large, sizeof(large) } },
	};
	struct rescue_header read;
	struct arena arena;

	(void)state;
	arena_init(&arena, 1 << 20);
	for (size_t i = 0; i < ARRAY_LEN(bad); i++)
		assert_false(crosses(bad[i], &arena, &read));
	arena_fini(&arena);
}

/* Without it, the flags are one byte, as release 0.4.0 writes them. */
static void an_experiment_is_marked_in_a_second_flag_byte(void **state)
{
	struct rescue_header read, sent = { .service = SPAN_LIT("\1\1"), .is_fill = true };
	CLEANUP(arena_fini) struct arena arena;

	(void)state;
	arena_init(&arena, 1 << 20);
	assert_true(addr_parse(SPAN_LIT("192.0.2.7:4711"), &sent.conn.remote));
	assert_true(addr_parse(SPAN_LIT("192.0.2.1:443"), &sent.conn.local));
	for (int is_experiment = 0; is_experiment <= 1; is_experiment++) {
		sent.is_experiment = is_experiment;
		assert_true(crosses(sent, &arena, &read));
		assert_int_equal(read.is_experiment, is_experiment);
		assert_true(read.is_fill && span_eq(read.service, sent.service));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_is_said_is_read),
		cmocka_unit_test(http_version_is_kept),
		cmocka_unit_test(what_would_break_a_head_or_a_log_is_not),
		cmocka_unit_test(an_experiment_is_marked_in_a_second_flag_byte),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
