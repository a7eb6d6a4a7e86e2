/* SPDX-License-Identifier: Apache-2.0
 *
 * endpoint_share: `min_share` and drains of endpoints, judged by the answers, in virtual time.
 * The endpoint N is 192.0.2.N.
 */
#include "gtm/health/endpoint_share.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "gtm/steer/table_rows.h"
#include "tests/unit/gtm/policy/bridge.h"

enum { TOP = N_SERVICES, CHILD };

#define HALF "state_directory: state\nsteering: {health: {min_share: 50}}"
#define POOLS                                                                                      \
	"policy: failover, endpoints: {dublin: [192.0.2.1, 192.0.2.2, 192.0.2.3, 192.0.2.4], "     \
	"paris: [192.0.2.5, 192.0.2.6, 192.0.2.7]}"
#define TO_CHILD "policy: failover, endpoints: {dublin: [child.test], paris: [192.0.2.9]}"
#define DUAL     "policy: failover, endpoints: {dublin: [192.0.2.1, 'fd00::1'], paris: [192.0.2.2]}"
#define FENCE    ", overrides: [{clients: [0.0.0.0/0], regions: [dublin], strict: true}]"
#define N(n)     (1U << (n))

static struct addr endpoint_at(unsigned n)
{
	return addr_from_ip(span_of((uint8_t[]){ 192, 0, 2, (uint8_t)n }, 4), 0);
}

/* lb.test has the addresses 1 to 4. */
static struct bridge *names_new(const char *top, const char *parent, const char *child)
{
	const struct addr addrs[] = { endpoint_at(1), endpoint_at(2), endpoint_at(3),
				      endpoint_at(4) };
	const struct target all[] = {
		{ SPAN_LIT("\5child\4test\0"), CHILD, { { .state = TARGET_STEERED } } },
		{ SPAN_LIT("\2lb\4test\0"), 0, { { TARGET_OK, 60, 4, addrs } } },
	};
	struct target_set *targets = NULL;
	char text[1024];

	snprintf(text, sizeof(text), "ttl: 30s}, {name: top.test, %s}, {name: child.test, %s",
		 parent, child ?: "endpoints: {dublin: [192.0.2.30]}");
	struct bridge *bridge = bridge_new(top, text);
	for (size_t i = 0; i < ARRAY_LEN(all); i++)
		assert_int_equal(target_set_add(&targets, &all[i]), 0);
	planner_set_targets(bridge->pilot, targets);
	target_set_unref(targets);
	bridge_pass(bridge, 200);
	return bridge;
}

static void fail_endpoints(struct bridge *bridge, unsigned which, int seconds)
{
	static const struct reach_request request;
	struct unreachable_address all[32];
	struct unreachable *set = NULL;
	size_t n = 0;

	for (unsigned i = 0; i < ARRAY_LEN(all); i++) {
		if (which & N(i))
			all[n++] =
				(struct unreachable_address){ endpoint_at(i), .region = "dublin" };
	}
	if (n)
		assert_int_equal(unreachable_new(all, n, &request, &set), 0);
	planner_set_unreachable(bridge->pilot, set);
	unreachable_unref(set);
	bridge_pass(bridge, seconds);
}

static void drain_id(struct bridge *bridge, struct span id, uint32_t duration_s)
{
	bridge_order(bridge, (struct region_override){ "", "x", .kind = OVERRIDE_DRAIN,
						       .duration_s = duration_s,
						       .endpoint = endpoint_key(id) });
}

static void drain_endpoints(struct bridge *bridge, unsigned which, uint32_t duration_s)
{
	for (unsigned i = 0; i < 32; i++) {
		const struct addr addr = endpoint_at(i);

		if (which & N(i))
			drain_id(bridge, addr_ip(&addr), duration_s);
	}
}

/* The endpoints that 100 client networks get. N(0) stands for 0.0.0.0, or no address. */
static unsigned answered(const struct bridge *bridge)
{
	unsigned all = 0;

	for (uint8_t i = 0; i < 100; i++) {
		const struct span subnet = span_of((uint8_t[]){ 83, 0, i }, 3);
		struct steer_answer answer = bridge_ask(bridge, TOP, subnet);

		if (answer.n_records && answer.records[0]->type == DNS_TYPE_CNAME)
			answer = bridge_ask(bridge, CHILD, subnet);
		all |= answer.n_records ? N(answer.records[0]->bytes[answer.records[0]->len - 1])
					: N(0);
	}
	return all;
}

static struct endpoint_use use_of(const struct bridge *bridge, unsigned n)
{
	const struct addr addr = endpoint_at(n);
	struct endpoint_use use;

	assert_int_equal(steer_endpoint_use(bridge->table, addr_ip(&addr), &use), 0);
	return use;
}

static const struct site_status *first_site(const struct bridge *bridge)
{
	return &bridge->table->rows[TOP].statuses[bridge->table->conf->names[TOP].regions[0]];
}

static void the_default_share_applies(void **state)
{
	BRIDGE bridge = names_new("", POOLS, NULL);

	(void)state;
	fail_endpoints(bridge, N(1) | N(2), 1);
	assert_int_equal(answered(bridge), N(3) | N(4));
	fail_endpoints(bridge, N(1) | N(2) | N(3), 1);
	assert_int_equal(answered(bridge), N(5) | N(6) | N(7));
}

static void a_region_fails_over_below_the_share_and_returns_after_the_delay(void **state)
{
	BRIDGE bridge = names_new(HALF, POOLS, NULL);

	(void)state;
	fail_endpoints(bridge, N(1) | N(2), 1);
	assert_int_equal(answered(bridge), N(3) | N(4));
	fail_endpoints(bridge, N(1) | N(2) | N(3), 1);
	assert_int_equal(answered(bridge), N(5) | N(6) | N(7));
	fail_endpoints(bridge, N(1) | N(2), 5);
	assert_int_equal(answered(bridge), N(5) | N(6) | N(7));
	bridge_pass(bridge, 50);
	assert_int_equal(answered(bridge), N(3) | N(4));
}

static void with_all_regions_below_it_clients_get_what_is_up(void **state)
{
	static const char *const names[] = {
		POOLS,
		POOLS ", failback: manual",
		POOLS
		", overrides: [{clients: [0.0.0.0/0], regions: [dublin, paris], strict: true}]",
		POOLS ", service: web2, regions: [virginia, dublin, paris]",
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(names); i++) {
		BRIDGE bridge = names_new(HALF, names[i], NULL);

		fail_endpoints(bridge, N(1) | N(2) | N(3) | N(5) | N(6), 30);
		assert_int_equal(answered(bridge), N(4));
		fail_endpoints(bridge, N(1) | N(2) | N(3) | N(4) | N(5) | N(6), 30);
		assert_int_equal(answered(bridge), N(7));
	}
}

static void a_geofence_keeps_what_is_up(void **state)
{
	BRIDGE bridge = names_new(HALF, POOLS FENCE, NULL);
	BRIDGE tree = names_new(HALF, TO_CHILD, POOLS FENCE);

	(void)state;
	fail_endpoints(bridge, N(1) | N(2) | N(3), 1);
	assert_int_equal(answered(bridge), N(4));
	fail_endpoints(tree, N(1) | N(2) | N(3) | N(5) | N(6), 1);
	assert_int_equal(answered(tree), N(4));
}

static void a_host_name_counts_by_its_addresses_and_ipv4_decides(void **state)
{
	BRIDGE bridge = names_new(HALF,
				  "policy: failover, endpoints: {dublin: [lb.test, '2001:db8::1'], "
				  "paris: [192.0.2.9]}",
				  NULL);

	(void)state;
	fail_endpoints(bridge, N(1) | N(2), 1);
	assert_int_equal(answered(bridge), N(3) | N(4));
	fail_endpoints(bridge, N(1) | N(2) | N(3), 1);
	assert_int_equal(answered(bridge), N(9));
}

static void ipv6_keeps_a_region_up_unless_it_has_a_standby(void **state)
{
	(void)state;
	for (int is_manual = 0; is_manual < 2; is_manual++) {
		BRIDGE bridge = names_new(HALF, is_manual ? DUAL ", failback: manual" : DUAL, NULL);

		fail_endpoints(bridge, N(1), 30);
		assert_int_equal(answered(bridge), N(2));
		assert_int_equal(first_site(bridge)->is_up, !is_manual);
	}
}

static void the_lowest_share_is_met_by_any_working_endpoint(void **state)
{
	BRIDGE bridge = names_new("steering: {health: {min_share: 1}}", TO_CHILD,
				  "policy: weighted, weights: {dublin: 255, paris: 1}, endpoints: "
				  "{dublin: [192.0.2.1], paris: [192.0.2.2, 192.0.2.3]}");

	(void)state;
	fail_endpoints(bridge, N(1) | N(2), 100);
	assert_int_equal(answered(bridge), N(3));
}

static void a_nested_name_counts_by_its_weights(void **state)
{
	BRIDGE bridge = names_new(HALF, TO_CHILD,
				  "policy: weighted, weights: {dublin: 3, paris: 1}, endpoints: "
				  "{dublin: [192.0.2.1], paris: [192.0.2.2]}");

	(void)state;
	fail_endpoints(bridge, N(2), 100);
	assert_int_equal(answered(bridge), N(1));
	fail_endpoints(bridge, N(1), 100);
	assert_int_equal(answered(bridge), N(9));
	drain_endpoints(bridge, N(1), 0);
	bridge_pass(bridge, 200);
	assert_int_equal(answered(bridge), N(2));
}

static void a_nested_name_below_the_share_is_better_than_a_dead_region(void **state)
{
	BRIDGE bridge = names_new(
		HALF, "policy: failover, endpoints: {paris: [192.0.2.9], dublin: [child.test]}",
		POOLS);

	(void)state;
	fail_endpoints(bridge, N(1) | N(2) | N(3) | N(9), 1);
	assert_int_equal(answered(bridge), N(5) | N(6) | N(7));
	fail_endpoints(bridge, N(1) | N(2) | N(3) | N(5) | N(6) | N(7) | N(9), 1);
	assert_int_equal(answered(bridge), N(4));
}

static void drained_endpoints_are_not_counted_and_return_when_the_drain_ends(void **state)
{
	BRIDGE bridge = names_new(HALF, POOLS, NULL);

	(void)state;
	drain_endpoints(bridge, N(1) | N(2) | N(3), 1000);
	fail_endpoints(bridge, N(1) | N(2), 1);
	assert_int_equal(answered(bridge), N(4));
	bridge_restart(bridge, 10);
	bridge_pass(bridge, 1);
	assert_int_equal(answered(bridge), N(4));
	fail_endpoints(bridge, 0, 1100);
	assert_int_equal(answered(bridge), N(1) | N(2) | N(3) | N(4));
}

static void a_drained_endpoint_is_the_last_resort(void **state)
{
	BRIDGE bridge = names_new("", TO_CHILD, POOLS);

	(void)state;
	drain_id(bridge, SPAN_LIT("\5child\4test\0"), 0);
	assert_int_equal(answered(bridge), N(9));
	assert_null(use_of(bridge, 9).fails_open);
	drain_endpoints(bridge, N(9), 0);
	assert_int_equal(answered(bridge), N(1) | N(2) | N(3) | N(4));
	assert_string_equal(use_of(bridge, 9).fails_open, "top.test");
}

static void a_drain_leaves_ipv4_clients_an_address(void **state)
{
	BRIDGE bridge = names_new("", "endpoints: {dublin: [192.0.2.1, '2001:db8::1']}", NULL);

	(void)state;
	drain_endpoints(bridge, N(1), 0);
	assert_int_equal(answered(bridge), N(1));
	assert_non_null(use_of(bridge, 1).fails_open);
}

static void a_drain_concerns_the_names_that_resolve_to_the_address(void **state)
{
	static const char pool[] = "ttl: 1s, endpoints: {dublin: [192.0.2.1, 192.0.2.9]}";
	BRIDGE flat = names_new("", "ttl: 300s, endpoints: {dublin: [lb.test, 192.0.2.2]}", pool);
	BRIDGE cname = names_new("", "endpoints: {dublin: [lb.test]}", pool);

	(void)state;
	drain_endpoints(flat, N(1), 0);
	assert_int_equal(use_of(flat, 1).ttl_s, 300);
	assert_null(use_of(flat, 1).fails_open);
	assert_false(use_of(flat, 3).is_listed);
	drain_endpoints(cname, N(1), 0);
	assert_string_equal(use_of(cname, 1).fails_open, "top.test");
	assert_non_null(strstr(use_of(cname, 1).why, "CNAME"));
	drain_endpoints(cname, N(2) | N(3) | N(4), 0);
	assert_non_null(strstr(use_of(cname, 1).why, "no other healthy"));
}

static void a_drained_nested_name_drains_its_parents_region(void **state)
{
	BRIDGE bridge =
		names_new("", "ttl: 300s, " TO_CHILD, "ttl: 1s, endpoints: {dublin: [192.0.2.30]}");

	(void)state;
	drain_endpoints(bridge, N(30), 0);
	assert_int_equal(first_site(bridge)->finding, FINDING_DRAINED);
	assert_int_equal(answered(bridge), N(9));
	assert_int_equal(use_of(bridge, 30).ttl_s, 300);
	assert_string_equal(use_of(bridge, 30).fails_open, "child.test");
	assert_non_null(strstr(use_of(bridge, 30).why, "directly"));
	drain_endpoints(bridge, N(9), 0);
	assert_int_equal(answered(bridge), N(9));
	assert_string_equal(use_of(bridge, 30).fails_open, "top.test");
}

static void a_standby_takes_over_when_ipv4_is_drained(void **state)
{
	BRIDGE bridge = names_new(HALF,
				  "policy: failover, failback: manual, endpoints: "
				  "{dublin: [192.0.2.1, 'fd00::1'], paris: [192.0.2.2, 'fd00::2']}",
				  NULL);

	(void)state;
	drain_endpoints(bridge, N(1), 0);
	assert_int_equal(answered(bridge), N(2));
	assert_null(use_of(bridge, 1).fails_open);
	drain_endpoints(bridge, N(2), 0);
	assert_int_equal(answered(bridge), N(2));
	assert_non_null(use_of(bridge, 2).fails_open);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_default_share_applies),
		cmocka_unit_test(a_region_fails_over_below_the_share_and_returns_after_the_delay),
		cmocka_unit_test(with_all_regions_below_it_clients_get_what_is_up),
		cmocka_unit_test(a_geofence_keeps_what_is_up),
		cmocka_unit_test(a_host_name_counts_by_its_addresses_and_ipv4_decides),
		cmocka_unit_test(ipv6_keeps_a_region_up_unless_it_has_a_standby),
		cmocka_unit_test(the_lowest_share_is_met_by_any_working_endpoint),
		cmocka_unit_test(a_nested_name_counts_by_its_weights),
		cmocka_unit_test(a_nested_name_below_the_share_is_better_than_a_dead_region),
		cmocka_unit_test(drained_endpoints_are_not_counted_and_return_when_the_drain_ends),
		cmocka_unit_test(a_drained_endpoint_is_the_last_resort),
		cmocka_unit_test(a_drain_leaves_ipv4_clients_an_address),
		cmocka_unit_test(a_drain_concerns_the_names_that_resolve_to_the_address),
		cmocka_unit_test(a_drained_nested_name_drains_its_parents_region),
		cmocka_unit_test(a_standby_takes_over_when_ipv4_is_drained),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
