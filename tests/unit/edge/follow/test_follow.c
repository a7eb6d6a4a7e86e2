/* SPDX-License-Identifier: Apache-2.0 */
#include "edge/follow/follow.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/base/obj.h"

static mono_t at_s(int64_t seconds)
{
	return mono_add_ms(MONO_ZERO, seconds * MS_PER_S);
}

/* The service "web" lost clients at 100 s, with a TTL of 10 s. */
static int set_up(void **state)
{
	struct follow_moves *moves = calloc(1, sizeof(*moves) + sizeof(*moves->all));

	MUST(moves);
	moves->slots = calloc(FOLLOW_SLOTS, sizeof(*moves->slots));
	moves->drained_since = MONO_NEVER;
	moves->all[moves->n++] = (struct follow_move){
		.service = follow_service_key("web"),
		.move = { .first = at_s(100), .last = at_s(100), .ttl_s = 10 },
	};
	*state = moves;
	return 0;
}

static int tear_down(void **state)
{
	struct follow_moves *moves = *state;

	free(moves->slots);
	free(moves);
	return 0;
}

static bool closes(const struct follow_moves *moves, const char *service, const char *ip,
		   int64_t now_s)
{
	struct addr client;

	MUST(addr_parse_ip(span_str(ip), &client));
	return follow_should_close(moves, service, &client, at_s(50), at_s(now_s));
}

static struct follow_slot *slot_of(const struct follow_moves *moves, const char *network)
{
	char text[IP_TEXT_MAX];

	for (size_t i = 0; i < FOLLOW_SLOTS; i++) {
		const struct addr addr = follow_slot_addr(&moves->slots[i]);

		if (moves->slots[i].used_s && strcmp(addr_ip_text(&addr, text), network) == 0)
			return &moves->slots[i];
	}
	UNREACHABLE();
}

static void a_network_is_asked_about_once_and_its_answer_decides(void **state)
{
	const struct follow_moves *moves = *state;

	assert_false(closes(moves, "web", "192.0.2.7", 101));
	assert_false(closes(moves, "web", "2001:db8:1:2ff::7", 101));
	slot_of(moves, "192.0.2.0")->place = DNS_PLACE_HERE;
	slot_of(moves, "2001:db8:1:200::")->place = DNS_PLACE_ELSEWHERE;
	assert_false(closes(moves, "web", "192.0.2.200", 120));
	assert_true(closes(moves, "web", "2001:db8:1:200::1", 120));
	assert_false(closes(moves, "api", "2001:db8:1:200::1", 120));
}

static void an_answer_is_awaited_only_briefly(void **state)
{
	assert_false(closes(*state, "web", "192.0.2.7", 120));
	assert_true(closes(*state, "web", "192.0.2.7", 124));
}

static void a_full_table_closes_rather_than_keeps(void **state)
{
	const struct follow_moves *moves = *state;

	for (size_t i = 0; i < FOLLOW_SLOTS; i++)
		moves->slots[i].key = 2;
	assert_false(closes(moves, "web", "192.0.2.7", 105));
	assert_true(closes(moves, "web", "192.0.2.7", 120));
}

static void a_drained_edge_needs_no_gtm(void **state)
{
	struct follow_moves *moves = *state;

	moves->drained_since = at_s(200);
	assert_false(closes(moves, "api", "192.0.2.7", 229));
	assert_true(closes(moves, "api", "192.0.2.7", 250));
	assert_true(closes(moves, "web", "192.0.2.7", 220));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_network_is_asked_about_once_and_its_answer_decides),
		TEST(an_answer_is_awaited_only_briefly),
		TEST(a_full_table_closes_rather_than_keeps),
		TEST(a_drained_edge_needs_no_gtm),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
