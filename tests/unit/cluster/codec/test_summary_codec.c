/* SPDX-License-Identifier: Apache-2.0
 *
 * roster: a page comes back as it was; one that makes no sense is none.
 */
#include "tests/unit/cluster/fixture.h"

#include "cluster/codec/summary_codec.h"

struct page {
	const char *services[2];
	uint8_t health[2];
	char name[VIEW_NAME_MAX];
};

static bool comes_back(struct page page)
{
	struct summary_row row = { .id = { { 7 } },
				   .state = MEMBER_DEAD,
				   .draining = true,
				   .node = SPAN_LIT("node"),
				   .health = page.health,
				   .secrets = { { { 1, 2, 3, 4 } }, 1 } };
	struct summary_fact roster = { page.services, 2, &row, 1, FACT_SUMMARY + 5, NULL };
	uint8_t bytes[256];
	struct arena arena;
	struct pb_decoder door;

	memcpy(row.name, page.name, sizeof(row.name));
	assert_true(addr_parse(SPAN_LIT("[2001:db8::1]:7946"), &row.gossip_addr));
	pb_decoder_init(&door, sizeof(bytes));
	arena_init(&arena, 65536);
	size_t len = summary_pack(&door, &roster, bytes, sizeof(bytes));
	assert_int_equal(summary_pack(&door, &roster, bytes, len - 1), 0);
	bool is_one = summary_unpack(&door, span_of(bytes, len), &arena, &roster);
	pb_decoder_fini(&door);
	if (is_one) {
		const struct summary_row *came = &roster.rows[0];

		assert_string_equal(roster.services[1], page.services[1]);
		assert_int_equal(roster.next_key, FACT_SUMMARY + 5);
		assert_string_equal(came->name, page.name);
		assert_memory_equal(came->health, page.health, 2);
		assert_memory_equal(&came->secrets, &row.secrets, sizeof(row.secrets));
		assert_true(came->state == MEMBER_DEAD && came->draining &&
			    span_eq(came->node, row.node));
		assert_true(addr_eq(&came->gossip_addr, &row.gossip_addr));
	}
	arena_fini(&arena);
	return is_one;
}

static void only_a_page_that_makes_sense_comes_back(void **state)
{
	(void)state;
	assert_true(comes_back(
		(struct page){ { "api", "web" }, { HEALTH_UP, SUMMARY_NO_SERVICE }, "eu-1" }));
	assert_false(comes_back((struct page){ { "web", "api" }, { 1, 1 }, "eu-1" }));
	assert_false(comes_back((struct page){ { "web", "web" }, { 1, 1 }, "eu-1" }));
	assert_false(comes_back((struct page){ { "api", "web" }, { 1, HEALTH_DOWN + 1 }, "eu-1" }));
	assert_false(comes_back((struct page){ { "api", "web" }, { 1, 1 }, "eu\033[2J" }));
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(
		only_a_page_that_makes_sense_comes_back) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
