/* SPDX-License-Identifier: Apache-2.0
 *
 * test_access: the first rule that fits decides.
 */
#include "tests/unit/edge/guard/visitor.h"

static struct prefix prefix(const char *text)
{
	struct prefix prefix;

	assert_true(prefix_parse(span_str(text), &prefix));
	return prefix;
}

static void test_the_first_that_fits_decides(void **state)
{
	(void)state;
	struct prefix office = prefix("192.0.2.0/24"), guest = prefix("192.0.2.128/25"),
		      six = prefix("2001:db8::/32");
	struct access_conf access[] = {
		{ .name = "guests", .action = ACCESS_DENY, .clients = &guest, .n_clients = 1 },
		{ .name = "office", .action = ACCESS_ALLOW, .clients = &office, .n_clients = 1 },
		{ .name = "watched",
		  .action = ACCESS_DENY,
		  .clients = &six,
		  .n_clients = 1,
		  .dry_run = true },
		{ .name = "six", .action = ACCESS_ALLOW, .clients = &six, .n_clients = 1 },
		{ .name = "rest", .action = ACCESS_DENY },
	};
	struct guard_conf conf = { .name = "door", .access = access, .n_access = 5 };
	struct visitor visitor;

	visitor_init(&visitor, &conf, NULL);
	assert_int_equal(visitor_comes(&visitor, "192.0.2.1", NULL), GUARD_PASSED);
	assert_null(visitor.visit.rejected_by);
	assert_int_equal(visitor_comes(&visitor, "192.0.2.200", NULL), GUARD_REFUSED);
	assert_string_equal(visitor.visit.refusal.label->name, "door/guests");
	assert_int_equal(visitor_comes(&visitor, "198.51.100.1", NULL), GUARD_REFUSED);
	assert_string_equal(visitor.visit.refusal.label->name, "door/rest");
	assert_int_equal(visitor_comes(&visitor, "2001:db8::1", NULL), GUARD_PASSED);
	assert_string_equal(visitor.visit.rejected_by->name, "door/watched");
	visitor_fini(&visitor);
}

static void test_all_that_a_rule_names_must_hold(void **state)
{
	const char *ireland = "IE", *nowhere = "ZZ";
	struct match_value_conf agent = { .name = "User-Agent", .regex = "(?i)bot" };
	struct prefix some = prefix("193.0.0.0/8");
	struct access_conf access[] = {
		{ .name = "bots",
		  .action = ACCESS_DROP,
		  .clients = &some,
		  .n_clients = 1,
		  .countries = &ireland,
		  .n_countries = 1,
		  .headers = &agent,
		  .n_headers = 1 },
		{ .name = "nowhere",
		  .action = ACCESS_EXEMPT,
		  .countries = &nowhere,
		  .n_countries = 1 },
		{ .name = "ireland",
		  .action = ACCESS_DENY,
		  .countries = &ireland,
		  .n_countries = 1 },
	};
	struct guard_conf conf = { .name = "door", .access = access, .n_access = 3 };
	struct regex_scratch *scratch;
	struct visitor visitor;

	(void)state;
	assert_int_equal(regex_scratch_new(REGEX_MAX_STEPS, &scratch), 0);
	visitor_init(&visitor, &conf, NULL);
	visitor.scratch = scratch;
	assert_int_equal(visitor_comes(&visitor, "193.1.0.1", NULL), GUARD_REFUSED);
	assert_string_equal(visitor.visit.refusal.label->name, "door/ireland");
	assert_false(visitor.visit.refusal.silent);
	assert_int_equal(http_head_add(&visitor.request, HTTP_NAME_USER_AGENT, SPAN_LIT("A Bot/1")),
			 0);
	assert_int_equal(visitor_comes(&visitor, "193.1.0.1", NULL), GUARD_REFUSED);
	assert_string_equal(visitor.visit.refusal.label->name, "door/bots");
	assert_true(visitor.visit.refusal.silent);
	assert_int_equal(visitor_comes(&visitor, "2001:770::1", NULL), GUARD_REFUSED);
	assert_string_equal(visitor.visit.refusal.label->name, "door/ireland");
	assert_int_equal(visitor_comes(&visitor, "165.21.0.1", NULL), GUARD_PASSED);
	assert_int_equal(visitor_comes(&visitor, "10.0.0.1", NULL), GUARD_PASSED);
	visitor_fini(&visitor);
	regex_scratch_free(scratch);
}

static void test_a_tarpit_holds_some_and_refuses_the_rest(void **state)
{
	struct access_conf access = {
		.name = "pit", .action = ACCESS_TARPIT, .hold_ms = 20, .tarpit_max_clients = 1
	};
	struct guard_conf conf = { .name = "door", .access = &access, .n_access = 1 };
	struct visitor first, second;
	struct loop *loop;

	(void)state;
	assert_int_equal(loop_new("test", &loop), 0);
	const struct guard_worker site = { .loop = loop };
	visitor_init(&first, &conf, NULL);
	visitor_init(&second, &conf, NULL);
	struct guard_chain *own = second.chain;
	second.chain = first.chain;
	assert_int_equal(visitor_comes(&first, "192.0.2.1", &site), GUARD_WAITS);
	assert_int_equal(visitor_comes(&second, "192.0.2.1", &site), GUARD_REFUSED);
	EDGE_LOOP_UNTIL(loop, first.n_decided == 1);
	assert_int_equal(first.decided, GUARD_REFUSED);
	/* Who goes first leaves room. */
	assert_int_equal(visitor_comes(&second, "192.0.2.1", &site), GUARD_WAITS);
	visitor_leaves(&second);
	assert_int_equal(visitor_comes(&first, "192.0.2.1", &site), GUARD_WAITS);
	visitor_leaves(&first);
	second.chain = own;
	visitor_fini(&first);
	visitor_fini(&second);
	loop_free(loop);
}

static void test_a_door_knows_no_requests(void **state)
{
	struct prefix banned = prefix("192.0.2.0/24");
	struct match_value_conf agent = { .name = "User-Agent" };
	struct access_conf access = {
		.name = "banned", .action = ACCESS_TARPIT, .clients = &banned, .n_clients = 1
	};
	struct guard_conf conf = { .name = "door", .access = &access, .n_access = 1 };
	const struct addr bad = addr_from_ip(SPAN_LIT("\xc0\x00\x02\x01"), 80),
			  good = addr_from_ip(SPAN_LIT("\xc0\x00\x03\x01"), 80);
	struct guard_chain *door;
	struct visitor visitor;
	char reterr[160];

	(void)state;
	visitor_init(&visitor, &conf, NULL);
	struct guard_set set = { &visitor.guard, 1 };
	assert_int_equal(guard_listener_chain_new(&set, &conf.name, 1, &door, reterr), 0);
	assert_false(guard_admit_connection(door, &bad));
	assert_true(guard_admit_connection(door, &good));
	assert_true(guard_admit_connection(NULL, &bad));
	guard_chain_free(door);
	visitor_fini(&visitor);

	access.headers = &agent;
	access.n_headers = 1;
	visitor_init(&visitor, &conf, NULL);
	set.at = &visitor.guard;
	assert_int_equal(guard_listener_chain_new(&set, &conf.name, 1, &door, reterr), -EINVAL);
	assert_non_null(strstr(reterr, "\"door\" has \"access\" rules that need an HTTP request"));
	visitor_fini(&visitor);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_the_first_that_fits_decides),
		cmocka_unit_test(test_all_that_a_rule_names_must_hold),
		cmocka_unit_test(test_a_tarpit_holds_some_and_refuses_the_rest),
		cmocka_unit_test(test_a_door_knows_no_requests),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
