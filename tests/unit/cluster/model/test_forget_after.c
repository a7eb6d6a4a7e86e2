/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/cluster/fixture.h"

#include "cluster/model/forgotten_members.h"

/* The host has just booted, so most members went before the clock's zero. */
static const mono_t now = { 1000 * NS_PER_MS };

static struct expiry_member edge(const char *name, const char *region, enum member_state state,
				 int64_t age_s)
{
	return (struct expiry_member){ .name = name,
				       .region = region,
				       .roles = ROLE_EDGE,
				       .forget_after_s = 60,
				       .state = state,
				       .since = mono_add_ms(now, -age_s * MS_PER_S) };
}

/* The first member is the observer. `expected` has an 'x' for each forgotten member, else '.'. */
static void expect_forgotten(const char *expected, const struct expiry_member *members)
{
	CLEANUP(forgotten_fini) struct forgotten list;
	struct expiry_member copy[8];
	char found[9] = "";
	size_t n = strlen(expected);

	for (size_t i = 0; i < n; i++) {
		copy[i] = members[i];
		copy[i].id.bytes[0] = (uint8_t)i;
		copy[i].is_self = i == 0;
	}
	forgotten_init(&list);
	member_expiry_collect(copy, n, now, &list);
	forgotten_sort(&list);
	for (size_t i = 0; i < n; i++)
		found[i] = forgotten_causes(&list, &(struct member_id){ { (uint8_t)i } }, 0) ? 'x'
											     : '.';
	assert_string_equal(found, expected);
}

static void dead_members_expire_on_time_and_departed_ones_soon(void **state)
{
	struct expiry_member members[] = {
		edge("a", "eu", MEMBER_ALIVE, 0), edge("b", "us", MEMBER_SUSPECT, 99),
		edge("c", "us", MEMBER_DEAD, 59), edge("d", "us", MEMBER_DEAD, 60),
		edge("e", "eu", MEMBER_DEAD, 60), edge("f", "ap", MEMBER_LEFT, 4),
		edge("g", "ap", MEMBER_LEFT, 5),
	};

	(void)state;
	expect_forgotten("...xx.x", members);
	for (size_t i = 0; i < ARRAY_LEN(members); i++)
		members[i].forget_after_s = 0;
	members[4].forget_after_s = 1;
	expect_forgotten("....x..", members);
}

static void a_silent_region_keeps_its_last_members(void **state)
{
	struct expiry_member members[] = {
		edge("a", "eu", MEMBER_ALIVE, 0),   edge("b", "us", MEMBER_DEAD, 900),
		edge("c", "us", MEMBER_DEAD, 905),  edge("d", "us", MEMBER_DEAD, 2000),
		edge("gtm", "us", MEMBER_ALIVE, 0),
	};

	(void)state;
	members[4].roles = ROLE_GTM;
	expect_forgotten("...x.", members);
}

static void an_isolated_member_expires_no_more_members(void **state)
{
	const struct expiry_member members[] = {
		edge("a", "eu", MEMBER_ALIVE, 0),
		edge("b", "eu", MEMBER_DEAD, 900),
		edge("c", "us", MEMBER_DEAD, 905),
		edge("d", "eu", MEMBER_DEAD, 2000),
	};

	(void)state;
	expect_forgotten("...x", members);
}

static void a_successor_replaces_a_member_of_its_name_and_region(void **state)
{
	const struct expiry_member members[] = {
		edge("a", "eu", MEMBER_ALIVE, 0), edge("a", "eu", MEMBER_DEAD, 1),
		edge("a", "us", MEMBER_DEAD, 1),  edge("b", "us", MEMBER_DEAD, 9),
		edge("b", "us", MEMBER_DEAD, 2),
	};

	(void)state;
	expect_forgotten(".x.x.", members);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(dead_members_expire_on_time_and_departed_ones_soon),
		cmocka_unit_test(a_silent_region_keeps_its_last_members),
		cmocka_unit_test(an_isolated_member_expires_no_more_members),
		cmocka_unit_test(a_successor_replaces_a_member_of_its_name_and_region),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
