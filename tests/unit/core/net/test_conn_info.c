/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of core/net/conn_info, without a socket or an event loop.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "core/net/conn_info.h"

/* A transport other than TCP, as QUIC would be. */
struct mock_conn {
	struct conn_info info;
	struct addr remote, local;
	struct conn_attachment attachment;
	int n_closed;
};

static struct addr mock_remote_addr(const struct conn_info *info)
{
	return ((const struct mock_conn *)info)->remote;
}

static const struct addr *mock_local_addr(const struct conn_info *info)
{
	return &((const struct mock_conn *)info)->local;
}

static const char *mock_tls_version(const struct conn_info *info)
{
	(void)info;
	return "TLSv1.3";
}

static const char *mock_tls_cipher(const struct conn_info *info)
{
	(void)info;
	return "TLS_AES_128_GCM_SHA256";
}

static struct span mock_server_name(const struct conn_info *info)
{
	(void)info;
	return SPAN_LIT("a.test");
}

static bool mock_peer_cert(const struct conn_info *info, struct arena *arena,
			   struct tls_peer *ret_peer)
{
	(void)info;
	*ret_peer = (struct tls_peer){ .subject = arena_copy(arena, SPAN_LIT("CN=alice")),
				       .fingerprint = SPAN_LIT("ab") };
	return true;
}

static const void *mock_member(const struct conn_info *info)
{
	return info;
}

static bool mock_covers_host(const struct conn_info *info, struct span host)
{
	return span_eq(host, conn_info_server_name(info));
}

static void mock_on_closed(struct conn_attachment *attachment)
{
	CONTAINER_OF(attachment, struct mock_conn, attachment)->n_closed++;
}

static void mock_init(struct mock_conn *mock)
{
	static const struct conn_info_ops ops = {
		.remote_addr = mock_remote_addr,
		.local_addr = mock_local_addr,
		.tls_version = mock_tls_version,
		.tls_cipher = mock_tls_cipher,
		.server_name = mock_server_name,
		.peer_cert = mock_peer_cert,
		.member = mock_member,
		.covers_host = mock_covers_host,
	};

	*mock = (struct mock_conn){ .info = { .ops = &ops, .is_tls = true },
				    .attachment.on_closed = mock_on_closed };
	assert_true(addr_parse(SPAN_LIT("203.0.113.7:4711"), &mock->remote));
	assert_true(addr_parse(SPAN_LIT("192.0.2.1:443"), &mock->local));
}

static void only_tls_has_members_and_misdirected_requests(void **state)
{
	struct mock_conn mock;

	(void)state;
	mock_init(&mock);
	assert_ptr_equal(conn_info_member(&mock.info), &mock);
	assert_true(conn_info_covers_host(&mock.info, SPAN_LIT("a.test")));
	assert_false(conn_info_covers_host(&mock.info, SPAN_LIT("b.test")));
	mock.info.is_tls = false;
	assert_null(conn_info_member(&mock.info));
	assert_true(conn_info_covers_host(&mock.info, SPAN_LIT("b.test")));
}

static void a_copy_has_the_values_but_no_member_or_attachment(void **state)
{
	struct mock_conn mock;
	struct conn_info_fixed copy;
	struct tls_peer peer;
	struct arena arena;

	(void)state;
	arena_init(&arena, 65536);
	mock_init(&mock);
	conn_info_attach(&mock.info, &mock.attachment);
	conn_info_copy(&mock.info, &arena, &copy);
	assert_null(copy.info.attachment);
	assert_null(conn_info_member(&copy.info));
	const struct addr remote = conn_info_remote_addr(&copy.info);
	assert_true(addr_eq(&remote, &mock.remote));
	assert_true(addr_eq(conn_info_local_addr(&copy.info), &mock.local));
	assert_true(conn_info_is_tls(&copy.info));
	assert_string_equal(conn_info_tls_version(&copy.info), "TLSv1.3");
	assert_string_equal(conn_info_tls_cipher(&copy.info), "TLS_AES_128_GCM_SHA256");
	assert_true(span_eq(conn_info_server_name(&copy.info), SPAN_LIT("a.test")));
	assert_true(conn_info_peer_cert(&copy.info, &arena, &peer));
	assert_true(span_eq(peer.subject, SPAN_LIT("CN=alice")));
	assert_true(conn_info_covers_host(&copy.info, SPAN_LIT("b.test")));
	arena_fini(&arena);
}

static void an_empty_tls_version_means_plain_text(void **state)
{
	struct conn_info_fixed fixed = { .tls_version = "", .tls_cipher = "" };
	struct tls_peer peer;

	(void)state;
	conn_info_fixed_init(&fixed);
	assert_false(conn_info_is_tls(&fixed.info));
	assert_false(conn_info_peer_cert(&fixed.info, NULL, &peer));
}

static void closing_releases_the_attachment_once(void **state)
{
	struct mock_conn mock;

	(void)state;
	mock_init(&mock);
	conn_info_attach(&mock.info, &mock.attachment);
	conn_info_close(&mock.info);
	conn_info_close(&mock.info);
	assert_int_equal(mock.n_closed, 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_tls_has_members_and_misdirected_requests),
		cmocka_unit_test(a_copy_has_the_values_but_no_member_or_attachment),
		cmocka_unit_test(an_empty_tls_version_means_plain_text),
		cmocka_unit_test(closing_releases_the_attachment_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
