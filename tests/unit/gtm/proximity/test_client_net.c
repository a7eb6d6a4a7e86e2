/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/proximity/client_net.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/base/obj.h"

static struct addr ip(const char *text)
{
	struct addr addr;

	assert_true(addr_parse_ip(span_str(text), &addr));
	return addr;
}

static void a_resolver_is_known_to_its_last_bit(void **state)
{
	(void)state;
	struct addr v4 = ip("192.0.2.7"), v6 = ip("2001:db8::7");
	struct client_net net = client_net_of_addr(&v4);
	assert_true(net.is_v4 && !net.from_ecs);
	assert_int_equal(net.bits, 128);
	assert_memory_equal(net.key + 12, "\xc0\x00\x02\x07", 4);
	net = client_net_of_addr(&v6);
	assert_false(net.is_v4);
	assert_memory_equal(net.key, "\x20\x01\x0d\xb8", 4);
}

static void a_client_subnet_goes_before_the_resolver(void **state)
{
	(void)state;
	struct addr resolver = ip("192.0.2.7");
	struct client_net net = client_net_of_ecs(1, 20, span_of("\xcb\x00\x70", 3), &resolver);
	assert_true(net.is_v4 && net.from_ecs);
	assert_int_equal(net.bits, 96 + 20);
	assert_int_equal(net.source_bits, 20);
	assert_memory_equal(net.key + 12, "\xcb\x00\x70\x00", 4);
	net = client_net_of_ecs(2, 32, span_of("\x20\x01\x0d\xb8", 4), &resolver);
	assert_false(net.is_v4);
	assert_int_equal(net.bits, 32);
}

static void a_client_that_hides_gets_the_resolvers_place(void **state)
{
	(void)state; /* RFC 7871 7.1.2 */
	struct addr resolver = ip("192.0.2.7");
	struct client_net net = client_net_of_ecs(1, 0, SPAN_NONE, &resolver);
	assert_true(net.from_ecs);
	assert_int_equal(net.source_bits, 0);
	assert_memory_equal(net.key + 12, "\xc0\x00\x02\x07", 4);
}

static void each_reserved_block_is_found_up_to_its_borders(void **state)
{
	(void)state;
	static const char *const blocks[] = {
		"0.0.0.0/8",      "10.0.0.0/8",    "100.64.0.0/10",   "127.0.0.0/8",
		"169.254.0.0/16", "172.16.0.0/12", "192.0.0.0/24",    "192.0.2.0/24",
		"192.168.0.0/16", "198.18.0.0/15", "198.51.100.0/24", "203.0.113.0/24",
		"224.0.0.0/3",
	};

	for (size_t i = 0; i < ARRAY_LEN(blocks); i++) {
		struct prefix block;
		uint32_t first;

		assert_true(prefix_parse(span_str(blocks[i]), &block));
		memcpy(&first, block.ip, sizeof(first));
		uint32_t last = first | htonl(UINT32_MAX >> block.bits),
			 next = htonl(ntohl(last) + 1);
		assert_true(client_ip_is_reserved(span_of(&first, sizeof(first))));
		assert_true(client_ip_is_reserved(span_of(&last, sizeof(last))));
		assert_int_equal(client_ip_is_reserved(span_of(&next, sizeof(next))), next == 0);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_resolver_is_known_to_its_last_bit),
		cmocka_unit_test(a_client_subnet_goes_before_the_resolver),
		cmocka_unit_test(a_client_that_hides_gets_the_resolvers_place),
		cmocka_unit_test(each_reserved_block_is_found_up_to_its_borders),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
