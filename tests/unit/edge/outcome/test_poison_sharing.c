/* SPDX-License-Identifier: Apache-2.0
 *
 * poison_sharing: which requests the other edges refuse. Two large regions, each with two reporting
 * gateways and a local member.
 */
#include "edge/outcome/poison_sharing.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "cluster/model/thresholds.h"
#include "core/base/hash.h"
#include "core/base/obj.h"

enum { EU_1, EU_2, EU_LOCAL, US_1, US_2, US_LOCAL, N_EDGES };

static struct edge {
	struct known_requests known;
	struct poison_suspects suspects;
	struct buf record;
	bool is_dead;
} edges[N_EDGES];
static mono_t now;

static int setup(void **state)
{
	(void)state;
	now = mono_add_ms(MONO_ZERO, 1000000);
	memset(edges, 0, sizeof(edges));
	for (size_t i = 0; i < N_EDGES; i++)
		buf_init(&edges[i].record, GOSSIP_RECORD_MAX_BYTES);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	for (size_t i = 0; i < N_EDGES; i++)
		buf_fini(&edges[i].record);
	return 0;
}

static bool is_local(size_t edge)
{
	return edge == EU_LOCAL || edge == US_LOCAL;
}

static void update_edge(size_t self)
{
	struct view *view = view_new(N_EDGES);

	view->n_members = 0;
	for (size_t i = 0; i < N_EDGES; i++) {
		if ((i < US_1) != (self < US_1) && (is_local(i) || is_local(self)))
			continue;
		view->members[view->n_members++] = (struct view_member){
			.id = { { (uint8_t)i } },
			.region = i < US_1 ? "eu" : "us",
			.state = edges[i].is_dead ? MEMBER_DEAD : MEMBER_ALIVE,
			.gossip_role = is_local(i) ? GOSSIP_LOCAL : GOSSIP_REPORTER,
			.records[RECORD_POISON] = view_bytes(view, buf_span(&edges[i].record)),
		};
	}
	view->self = (struct member_id){ { (uint8_t)self } };
	buf_reset(&edges[self].record);
	poison_sharing_update(&edges[self].suspects, &edges[self].known, view, now,
			      &edges[self].record);
	view_unref(view);
}

static void gossip(void)
{
	for (size_t i = 0; i < (size_t)3 * N_EDGES; i++)
		update_edge(i % N_EDGES);
}

static struct request_marks request(const char *client, const char *kind, const char *id)
{
	uint64_t kind_hash = hash_fixed(span_str(kind), 0);
	uint64_t hash = hash_fixed(span_str(id), kind_hash);

	return (struct request_marks){ hash, kind_hash, .service = 1,
				       .client = hash_fixed(span_str(client), 0), .form = hash };
}

static void answer_everywhere(struct request_marks marks)
{
	for (size_t i = 0; i < N_EDGES; i++)
		known_requests_add_answer(&edges[i].known, marks);
}

/* An origin of EU_LOCAL dies with these requests, `waited_ms` after they were sent. */
static void die_with(const struct request_marks *all, size_t n, int64_t waited_ms)
{
	struct edge *edge = &edges[EU_LOCAL];
	const mono_t sent_at = mono_add_ms(now, 1);

	now = mono_add_ms(sent_at, waited_ms);
	for (size_t i = 0; i < n; i++) {
		known_requests_add_harm(&edge->known, all[i], sent_at, now);
		poison_suspects_add(&edge->suspects, &edge->known,
				    &(struct dropped_request){
					    all[i], sent_at, now,
					    known_requests_charge(&edge->known, all[i], now) });
	}
	gossip();
}

#define assert_at(edge, marks, expected)                                                           \
	assert_int_equal(known_requests_suspicion(&edges[edge].known, marks, now),                 \
			 SUSPICION_##expected)

static void other_regions_refuse_a_lone_new_request_from_its_client(void **state)
{
	(void)state;
	const struct request_marks poison = request("a", "export", "1");

	die_with(&poison, 1, 100);
	for (size_t i = US_1; i < N_EDGES; i++) {
		assert_true(known_requests_may_block(&edges[i].known, now));
		assert_at(i, request("a", "export", "2"), BLOCKED);
		assert_at(i, request("b", "export", "1"), NONE);
		assert_at(i, request("a", "search", "1"), NONE);
	}
	assert_at(EU_1, poison, FATAL);
	known_requests_add_answer(&edges[US_1].known, request("b", "export", "3"));
	assert_at(US_1, poison, NONE);
}

static void a_known_request_needs_two_deaths_with_one_client(void **state)
{
	(void)state;
	const struct request_marks first = request("a", "search", ""),
				   second = request("b", "search", "");

	answer_everywhere(first);
	die_with(&first, 1, 100);
	assert_at(US_1, first, NONE);
	die_with(&second, 1, 100);
	assert_at(US_1, second, NONE);
	die_with(&second, 1, 100);
	assert_at(US_1, second, BLOCKED);
	assert_at(US_1, first, NONE);
	/* Other services' answers go on while the region is down. */
	memset(&edges[EU_LOCAL].known.kinds, 0, sizeof(struct answered_set));
	memset(&edges[EU_LOCAL].known.requests, 0, sizeof(struct answered_set));
	gossip();
	assert_at(US_1, second, BLOCKED);
}

static void no_bystander_is_blamed(void **state)
{
	(void)state;
	const struct request_marks all[] = { request("a", "cart", "1"), request("b", "export", "1"),
					     request("c", "order", "1") };

	die_with(all, 2, 100);
	assert_int_equal(edges[EU_LOCAL].record.len, 0);
	die_with(all + 1, 2, 100);
	assert_at(US_1, all[0], NONE);
	assert_at(US_1, all[1], BLOCKED);
	assert_at(US_1, all[2], NONE);
	die_with(all + 2, 1, KILLS_WITHIN_MS); /* a lesser suspect does not displace it */
	assert_at(US_1, all[1], BLOCKED);
}

static void a_long_wait_is_not_blamed(void **state)
{
	(void)state;
	const struct request_marks poll = request("a", "poll", "1");

	die_with(&poll, 1, KILLS_WITHIN_MS);
	assert_at(US_1, poll, NONE);
}

static void an_accusation_ends_by_an_answer_by_time_or_with_its_edge(void **state)
{
	(void)state;
	for (int ending = 0; ending < 3; ending++) {
		const struct request_marks poison = request("a", "export", "1");

		teardown(state);
		setup(state);
		die_with(&poison, 1, 100);
		assert_at(US_LOCAL, poison, BLOCKED);
		if (ending == 0)
			known_requests_acquit(&edges[EU_LOCAL].known, request("b", "export", "2"));
		now = mono_add_ms(now, ending == 1 ? QUARANTINE_S * MS_PER_S : 0);
		edges[EU_LOCAL].is_dead = ending == 2;
		gossip();
		assert_false(known_requests_may_block(&edges[US_LOCAL].known, now));
		assert_int_equal(edges[EU_1].record.len + edges[US_1].record.len, 0);
	}
}

#define CASE(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(other_regions_refuse_a_lone_new_request_from_its_client),
		CASE(a_known_request_needs_two_deaths_with_one_client),
		CASE(no_bystander_is_blamed),
		CASE(a_long_wait_is_not_blamed),
		CASE(an_accusation_ends_by_an_answer_by_time_or_with_its_edge),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
