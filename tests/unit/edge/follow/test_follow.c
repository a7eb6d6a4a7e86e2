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
		.service = dns_move_service_key("web"),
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

static void the_end_of_a_ramp_postpones_no_closure(void **state)
{
	struct follow_moves *moves = *state;

	assert_false(closes(moves, "web", "192.0.2.7", 101));
	moves->all[0].move.is_out = true;
	moves->all[0].out_since = at_s(109);
	assert_true(closes(moves, "web", "192.0.2.7", 117));
}

/* Applies two letters for each GTM. */
static int place_after(const struct follow_moves *moves, const char *letters)
{
	struct follow_answer answer = { .is_here = false };

	for (; *letters; letters += 2)
		follow_answer_add(&answer, (uint8_t)letters[0], (uint8_t)letters[1]);
	follow_answer_apply(&answer, moves->all, moves->slots);
	return moves->slots->place;
}

static void a_client_stays_identified_when_a_gtm_restarts(void **state)
{
	assert_int_equal(place_after(*state, "ha"), DNS_PLACE_HERE);
	assert_int_equal(place_after(*state, "h?"), DNS_PLACE_UNKNOWN);
	assert_int_equal(place_after(*state, "h?hy"), DNS_PLACE_HERE);
	assert_int_equal(place_after(*state, "h?"), DNS_PLACE_HERE);
	assert_int_equal(place_after(*state, "??hye?"), DNS_PLACE_HERE);
	assert_int_equal(place_after(*state, "e?e?"), DNS_PLACE_ELSEWHERE);
	assert_int_equal(place_after(*state, "eyen"), DNS_PLACE_LIKELY_ELSEWHERE);
}

/* Frees `old`. The entry is for the services 1 and 2; a negative `age_s` leaves it out. */
static struct follow_moves *merged(struct follow_moves *old, int age_s, bool is_out,
				   int outs_from_s, int now_s)
{
	json_t *list = age_s < 0
			       ? json_array()
			       : json_pack("[{s:[i,i], s:i, s:b, s:i}]", "services", 2, 1, "ttl_s",
					   10, "out", is_out, "last_age_ms", age_s * 1000);
	struct follow_moves *moves = follow_merge(old, list, at_s(outs_from_s), at_s(now_s));

	snapshot_unref(old ? &old->snapshot : NULL);
	json_decref(list);
	return moves;
}

static void the_reports_of_all_gtms_are_merged(void **state)
{
	(void)state;
	struct follow_moves *moves = merged(NULL, 5, true, 0, 100);

	moves = merged(moves, -1, false, 0, 101);
	moves = merged(moves, 50, false, 0, 102);
	moves = merged(moves, 3000, true, 100, 110);
	assert_int_equal(moves->n, 2);
	assert_int_equal(follow_find(moves, 1)->move.last.ns, at_s(95).ns);
	assert_int_equal(follow_find(moves, 1)->out_since.ns, at_s(100).ns);
	moves = merged(moves, -1, false, 110, 111);
	assert_true(follow_find(moves, 2)->move.is_out);
	moves = merged(moves, -1, false, 120, 121);
	assert_false(follow_find(moves, 2)->move.is_out);
	moves = merged(moves, -1, false, 120, 2000);
	assert_int_equal(moves->n, 0);
	snapshot_unref(&moves->snapshot);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_network_is_asked_about_once_and_its_answer_decides),
		TEST(an_answer_is_awaited_only_briefly),
		TEST(a_full_table_closes_rather_than_keeps),
		TEST(a_drained_edge_needs_no_gtm),
		TEST(the_end_of_a_ramp_postpones_no_closure),
		TEST(a_client_stays_identified_when_a_gtm_restarts),
		cmocka_unit_test(the_reports_of_all_gtms_are_merged),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
