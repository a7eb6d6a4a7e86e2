/* SPDX-License-Identifier: Apache-2.0
 *
 * endpoints: the health of addresses and host names.
 */
#include "gtm/health/endpoints_health.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/base/obj.h"

/* A host with the first `n_v4` and `n_v6` of two addresses each. `failing` has a bit for each. */
static enum endpoint_state host_state_of(enum target_state state, uint32_t n_v4, uint32_t n_v6,
					 unsigned failing)
{
	static const char *const ips[] = { "192.0.2.1", "192.0.2.2", "2001:db8::1", "2001:db8::2" };
	static const struct reach_request request;
	struct endpoint_host host = { .text = "lb.test", .name = SPAN_LIT("\2lb\4test\0") };
	const struct endpoints endpoints = { .hosts = &host, .n_hosts = 1 };
	struct unreachable_address all[ARRAY_LEN(ips)];
	struct addr addrs[ARRAY_LEN(ips)];
	struct target_set *targets = NULL;
	struct unreachable *failed;
	size_t n = 0;

	for (size_t i = 0; i < ARRAY_LEN(ips); i++) {
		assert_true(addr_parse_ip(span_str(ips[i]), &addrs[i]));
		if (failing >> i & 1)
			all[n++] = (struct unreachable_address){ .addr = addrs[i], .region = "eu" };
	}
	const struct target target = { .name = host.name,
				       .families = { { state, 60, n_v4, addrs },
						     { state, 60, n_v6, addrs + 2 } } };
	assert_int_equal(target_set_add(&targets, &target), 0);
	assert_int_equal(unreachable_new(all, n, &request, &failed), 0);
	assert_int_equal(endpoints_have(&endpoints, targets, &addrs[3]), n_v6 == 2);
	assert_null(endpoints_address(&endpoints, targets, NULL, n_v4 + n_v6));

	enum endpoint_state result = endpoints_state(
		&endpoints, &(struct endpoint_signals){ targets, failed, "web", false, NULL });
	unreachable_unref(failed);
	target_set_unref(targets);
	return result;
}

static void a_host_is_up_while_an_ipv4_address_passes(void **state)
{
	(void)state;
	assert_int_equal(host_state_of(TARGET_OK, 2, 2, 0xd), ENDPOINT_UP);
	assert_int_equal(host_state_of(TARGET_STALE, 2, 0, 0), ENDPOINT_UP);
	assert_int_equal(host_state_of(TARGET_OK, 2, 2, 0x3), ENDPOINT_FAILING);
}

static void ipv6_decides_for_a_host_without_ipv4(void **state)
{
	(void)state;
	assert_int_equal(host_state_of(TARGET_OK, 0, 2, 0x4), ENDPOINT_UP);
	assert_int_equal(host_state_of(TARGET_OK, 0, 2, 0xc), ENDPOINT_FAILING);
}

static void a_host_without_addresses_is_not_up_unless_it_is_steered(void **state)
{
	(void)state;
	assert_int_equal(host_state_of(TARGET_OK, 0, 0, 0), ENDPOINT_UNRESOLVED);
	assert_int_equal(host_state_of(TARGET_NXDOMAIN, 0, 0, 0), ENDPOINT_UNRESOLVED);
	assert_int_equal(host_state_of(TARGET_PENDING, 0, 0, 0), ENDPOINT_PENDING);
	assert_int_equal(host_state_of(TARGET_STEERED, 0, 0, 0), ENDPOINT_UP);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_host_is_up_while_an_ipv4_address_passes),
		cmocka_unit_test(ipv6_decides_for_a_host_without_ipv4),
		cmocka_unit_test(a_host_without_addresses_is_not_up_unless_it_is_steered),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
