/* SPDX-License-Identifier: Apache-2.0
 *
 * events: one core, and what it says to what it hears. How several live together is tests/sim's.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cluster/events/purge_events.h"
#include "core/base/obj.h"

static const struct member_id me = { { 1 } }, other = { { 2 } }, third = { { 3 } };

struct stage {
	struct events *events;
	struct events_conf conf;
	struct events_actions did;
	mono_t now;
};

static int sign(void *arg, struct span bytes, uint8_t ret_signature[EVENT_SIGNATURE_BYTES])
{
	(void)arg;
	(void)bytes;
	memset(ret_signature, 1, EVENT_SIGNATURE_BYTES);
	return 0;
}

static bool verify(void *arg, const struct signed_event *event, struct span bytes)
{
	(void)arg;
	(void)bytes;
	return event->signature[0] == 1;
}

static const struct events_env env = { .sign = sign, .verify = verify };

static void step(struct stage *stage, const struct events_event *event)
{
	events_step(stage->events, stage->now, event, &stage->did);
	assert_true(mono_before(stage->now, stage->did.next_at));
}

static void tick(struct stage *stage, int64_t ms)
{
	const struct events_event event = { .kind = EVENTS_TICK };

	stage->now = mono_add_ms(stage->now, ms);
	step(stage, &event);
}

static void see(struct stage *stage, bool other_lives)
{
	const struct events_member members[] = {
		{ .id = other, .is_live = other_lives, .is_remote = true },
		{ .id = third, .is_live = true },
	};
	const struct events_event event = { .kind = EVENTS_MEMBERS,
					    .members = members,
					    .n_members = ARRAY_LEN(members) };

	step(stage, &event);
}

static void stage_open(struct stage *stage, uint32_t strict_ms, uint64_t done)
{
	const struct events_self self = { .id = me, .min_number = 1000 };

	*stage = (struct stage){ .conf = events_conf_default, .now = { 1000 * NS_PER_MS } };
	stage->conf.is_strict = strict_ms != 0;
	stage->conf.isolation_ms = strict_ms ?: INT32_MAX;
	assert_int_equal(events_new(&stage->conf, &env, &self, 1, &stage->events), 0);
	if (done)
		assert_int_equal(events_restore(stage->events, &other, done), 0);
	see(stage, true);
}

static void hear(struct stage *stage, const struct member_id *from,
		 const struct events_message *message)
{
	const struct events_event event = { .kind = EVENTS_RECEIVED,
					    .from = *from,
					    .message = message };

	assert_true(events_message_ok(message));
	step(stage, &event);
}

/* What somebody said, as third passes it on. */
static void push_of(struct stage *stage, const struct member_id *owner, uint64_t number,
		    uint64_t after)
{
	const struct signed_event said = { .issuer = *owner,
					   .number = number,
					   .previous = after,
					   .kind = 1,
					   .bytes = SPAN_LIT("x"),
					   .signature = { 1 } };
	const struct events_message message = { .kind = EVENTS_PUSH,
						.events = &said,
						.n_events = 1 };

	hear(stage, &third, &message);
}

static void push(struct stage *stage, uint64_t number, uint64_t after)
{
	push_of(stage, &other, number, after);
}

static void row(struct stage *stage, const struct member_id *from, enum events_message_kind kind,
		const struct member_id *owner, uint64_t number)
{
	const struct events_row rows[] = { { *owner, number } };
	const struct events_message message = { .kind = kind, .rows = rows, .n_rows = 1 };

	hear(stage, from, &message);
}

static void done(struct stage *stage, const struct member_id *owner, uint64_t number, bool well)
{
	const struct events_event event = { .kind = well ? EVENTS_DONE : EVENTS_FAILED,
					    .issuer = *owner,
					    .number = number };

	step(stage, &event);
}

/* Exactly this is to be done now. */
static void expect_todo(const struct stage *stage, uint64_t number, uint64_t after,
			enum events_revalidate doubt)
{
	assert_int_equal(stage->did.n_tasks, 1);
	const struct events_task *todo = &stage->did.tasks[0];
	assert_int_equal(todo->event ? todo->event->number : 0, number);
	assert_int_equal(todo->after, after);
	assert_int_equal(todo->revalidate, doubt);
}

static const struct events_send *sent(const struct stage *stage, enum events_message_kind kind,
				      const struct member_id *to)
{
	for (size_t i = 0; i < stage->did.n_sends; i++) {
		const struct events_send *send = &stage->did.sends[i];

		if (send->message.kind == kind && memcmp(&send->to, to, sizeof(*to)) == 0)
			return send;
	}
	return NULL;
}

static void ours_is_told_when_it_is_written(void **state)
{
	struct stage stage;
	int token;
	const struct events_event issue = {
		.kind = EVENTS_ISSUE, .event_kind = 1, .bytes = SPAN_LIT("x"), .token = &token
	};
	struct events_event written = { .kind = EVENTS_WRITTEN };

	(void)state;
	stage_open(&stage, 0, 0);
	step(&stage, &issue);
	assert_non_null(stage.did.issued);
	written.number = stage.did.issued->number;
	assert_int_equal(written.number, 1000);
	assert_int_equal(stage.did.n_tasks, 0);
	assert_null(sent(&stage, EVENTS_PUSH, &other));
	assert_int_equal(events_newest(stage.events), 0);
	step(&stage, &written);
	assert_non_null(sent(&stage, EVENTS_PUSH, &other));
	assert_non_null(sent(&stage, EVENTS_PUSH, &third));
	expect_todo(&stage, 1000, 0, EVENTS_NO_GAP);
	assert_ptr_equal(stage.did.tasks[0].token, &token);

	row(&stage, &other, EVENTS_POSITIONS, &me, 1000);
	assert_true(stage.did.confirmed);
	assert_int_equal(events_confirmed(stage.events, &other), 1000);
	assert_int_equal(events_confirmed(stage.events, &third), 0);
	tick(&stage, 2000); /* who has not confirmed is asked */
	assert_non_null(sent(&stage, EVENTS_POSITIONS, &third));
	events_free(stage.events);
}

static void each_is_done_once_in_order_and_confirmed(void **state)
{
	struct stage stage;

	(void)state;
	stage_open(&stage, 0, 0);
	push(&stage, 6, 5);
	assert_int_equal(stage.did.n_tasks, 0);
	tick(&stage, 30); /* the gap is no datagram that was overtaken */
	assert_non_null(sent(&stage, EVENTS_FETCH, &other));
	push(&stage, 5, 0);
	assert_int_equal(stage.did.n_tasks, 2);
	assert_int_equal(stage.did.tasks[0].event->number, 5);
	assert_int_equal(stage.did.tasks[1].event->number, 6);
	done(&stage, &other, 5, true);
	const struct events_send *said = sent(&stage, EVENTS_POSITIONS, &other);
	assert_non_null(said);
	assert_int_equal(said->message.rows[0].number, 5);
	push(&stage, 5, 0);
	assert_int_equal(stage.did.n_tasks, 0);
	done(&stage, &other, 6, false);
	assert_int_equal(stage.did.n_tasks, 0);
	tick(&stage, 1100);
	expect_todo(&stage, 6, 5, EVENTS_NO_GAP); /* again */
	done(&stage, &other, 6, true);
	assert_int_equal(events_done(stage.events, &other), 6);
	events_free(stage.events);
}

static void forged_one_is_not_done(void **state)
{
	const struct signed_event said = { .issuer = other, .number = 1 };
	const struct events_message message = { .kind = EVENTS_PUSH,
						.events = &said,
						.n_events = 1 };
	struct stage stage;

	(void)state;
	stage_open(&stage, 0, 0);
	hear(&stage, &third, &message);
	assert_int_equal(stage.did.n_tasks, 0);
	events_free(stage.events);
}

/* Its owner has nothing any more that is as old; or nobody answers. */
static void what_is_lost_is_made_good_by_doubt(void **state)
{
	struct stage stage;

	(void)state;
	for (unsigned asked = 0; asked < 2; asked++) {
		stage_open(&stage, 0, 3);
		push(&stage, 9, 8);
		assert_int_equal(stage.did.n_tasks, 0);
		row(&stage, &third, EVENTS_PUSH, &other, 8); /* another may have lost it alone */
		assert_int_equal(stage.did.n_tasks, 0);
		if (asked)
			row(&stage, &other, EVENTS_PUSH, &other, 8);
		else
			tick(&stage, stage.conf.fetch_timeout_ms + 100);
		expect_todo(&stage, 9, 3, EVENTS_BEHIND);
		events_free(stage.events);
	}
}

static void owner_without_memory_is_doubted(void **state)
{
	struct stage stage;

	(void)state;
	stage_open(&stage, 0, 3);
	push(&stage, 2000, 2); /* 3 is unknown to him, and perhaps what came behind it */
	expect_todo(&stage, 2000, 3, EVENTS_UNPROVEN);
	events_free(stage.events);
}

static void our_own_lost_memory_is_admitted(void **state)
{
	const struct events_event issue = { .kind = EVENTS_ISSUE, .event_kind = 1 };
	struct stage stage;

	(void)state;
	stage_open(&stage, 0, 0);
	row(&stage, &other, EVENTS_POSITIONS, &me, 5000);
	step(&stage, &issue);
	assert_true(stage.did.issued->number > 5000);
	assert_int_equal(stage.did.issued->previous, 0);
	events_free(stage.events);
}

/* What somebody says that another said moves no position; it may be a lie. */
static void hearsay_is_doubted_once_and_no_more(void **state)
{
	struct stage stage;

	(void)state;
	stage_open(&stage, 0, 3);
	row(&stage, &third, EVENTS_POSITIONS, &other, 700);
	tick(&stage, stage.conf.fetch_timeout_ms + 100);
	expect_todo(&stage, 0, 0, EVENTS_BEHIND);
	done(&stage, &(struct member_id){ { 0 } }, 0, true);
	for (unsigned i = 0; i < 5; i++) {
		tick(&stage, stage.conf.fetch_timeout_ms + 100);
		assert_int_equal(stage.did.n_tasks, 0);
	}
	assert_int_equal(events_done(stage.events, &other), 3);
	push(&stage, 4, 3);
	expect_todo(&stage, 4, 3, EVENTS_NO_GAP);
	events_free(stage.events);
}

static void strict_one_doubts_while_it_hears_no_other_region(void **state)
{
	const struct member_id nobody = { { 0 } };
	struct stage stage;

	(void)state;
	stage_open(&stage, 5000, 0);
	expect_todo(&stage, 0, 0, EVENTS_ISOLATED); /* what was before its start */
	done(&stage, &nobody, 0, true);
	tick(&stage, 4000);
	row(&stage, &other, EVENTS_POSITIONS, &me, 0);
	tick(&stage, 4000);
	assert_int_equal(stage.did.n_tasks, 0);
	row(&stage, &third, EVENTS_POSITIONS, &me, 0); /* of our own region */
	tick(&stage, 1100);
	expect_todo(&stage, 0, 0, EVENTS_ISOLATED);
	done(&stage, &nobody, 0, true);
	stage.now = mono_add_ms(stage.now, 60000);
	row(&stage, &other, EVENTS_POSITIONS, &me, 0); /* we slept, and this is from before */
	expect_todo(&stage, 0, 0, EVENTS_ISOLATED);
	events_free(stage.events);
}

static void dead_peers_mean_isolation_only_without_a_gtm(void **state)
{
	static const struct {
		bool is_remote, sees_gtm, sees_remote_gtm, is_isolated;
	} cases[] = {
		{ false, false, false, true },
		{ false, true, false, false },
		{ true, true, false, true },
		{ true, true, true, false },
	};
	struct stage stage;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		const struct events_member dead = { .id = other, .is_remote = cases[i].is_remote };

		stage_open(&stage, 0, 0);
		stage.conf.isolation_ms = events_conf_default.isolation_ms;
		step(&stage, &(struct events_event){ .kind = EVENTS_MEMBERS,
						     .members = &dead,
						     .n_members = 1,
						     .sees_gtm = cases[i].sees_gtm,
						     .sees_remote_gtm = cases[i].sees_remote_gtm });
		tick(&stage, 11000);
		assert_int_equal(stage.did.n_tasks, cases[i].is_isolated);
		events_free(stage.events);
	}
}

static void who_asks_gets_what_is_kept_and_is_told_what_is_not(void **state)
{
	struct stage stage;

	(void)state;
	stage_open(&stage, 0, 6);
	push(&stage, 7, 6);
	push(&stage, 8, 7);
	row(&stage, &third, EVENTS_FETCH, &other, 7);
	const struct events_send *answer = sent(&stage, EVENTS_PUSH, &third);
	assert_non_null(answer);
	assert_true(answer->by_tcp);
	assert_int_equal(answer->message.n_events, 1);
	assert_int_equal(answer->message.events[0].number, 8);
	assert_int_equal(answer->message.n_rows, 0);
	row(&stage, &third, EVENTS_FETCH, &other, 2);
	answer = sent(&stage, EVENTS_PUSH, &third);
	assert_int_equal(answer->message.n_events, 2);
	assert_int_equal(answer->message.rows[0].number, 6);
	events_free(stage.events);
}

/* As when a disk was full for a while: all that failed comes again at one time. */
static void many_at_once_come_in_several_steps(void **state)
{
	enum { OWNERS = 6, EACH = 60 };
	struct stage stage;
	size_t n = 0;

	(void)state;
	stage_open(&stage, 0, 0);
	for (uint8_t o = 0; o < OWNERS; o++) {
		const struct member_id owner = { { 10, o } };

		for (uint64_t number = 1; number <= EACH; number++)
			push_of(&stage, &owner, number, number - 1);
		done(&stage, &owner, 1, false);
	}
	for (unsigned steps = 0; steps < 5; steps++) {
		tick(&stage, steps ? 1 : stage.conf.retry_ms);
		n += stage.did.n_tasks;
	}
	assert_int_equal(n, OWNERS * EACH);
	events_free(stage.events);
}

static void recall(struct stage *stage, uint64_t number, uint64_t after)
{
	const struct signed_event said = { .issuer = me, .number = number, .previous = after };

	assert_int_equal(events_restore_local(stage->events, &said), 0);
}

/* Whoever was away while we started again has not missed ours. */
static void what_an_earlier_life_said_is_still_kept(void **state)
{
	const struct events_self self = { .id = me, .min_number = 1000 };
	struct stage stage = { .conf = events_conf_default };

	(void)state;
	stage.now = mono_add_ms(stage.now, 2 * stage.conf.window_ms); /* the machine runs long */
	assert_int_equal(events_new(&stage.conf, &env, &self, 1, &stage.events), 0);
	assert_int_equal(events_restore(stage.events, &me, 8), 0);
	recall(&stage, 7, 6);
	recall(&stage, 8, 7);
	see(&stage, true);
	row(&stage, &other, EVENTS_FETCH, &me, 6);
	const struct events_send *answer = sent(&stage, EVENTS_PUSH, &other);
	assert_non_null(answer);
	assert_int_equal(answer->message.n_events, 2);
	events_free(stage.events);
}

/* Our own journal was lost, and what was stored was not. */
static void whoever_purged_is_answered_in_doubt_too(void **state)
{
	const struct events_self self = { .id = me, .min_number = 1000 };
	struct stage stage = { .conf = events_conf_default, .now = { 1000 * NS_PER_MS } };
	int tokens[2];

	(void)state;
	assert_int_equal(events_new(&stage.conf, &env, &self, 1, &stage.events), 0);
	assert_int_equal(events_restore(stage.events, &me, 8), 0);
	for (size_t i = 0; i < ARRAY_LEN(tokens); i++) {
		const struct events_event issue = { .kind = EVENTS_ISSUE, .token = &tokens[i] };
		step(&stage, &issue);
	}
	const struct events_event written = { .kind = EVENTS_WRITTEN, .number = 1001 };
	step(&stage, &written);
	assert_int_equal(stage.did.n_tasks, 2);
	assert_int_equal(stage.did.tasks[0].revalidate, EVENTS_UNPROVEN);
	assert_int_equal(stage.did.tasks[1].revalidate, EVENTS_NO_GAP);
	for (size_t i = 0; i < ARRAY_LEN(tokens); i++)
		assert_ptr_equal(stage.did.tasks[i].token, &tokens[i]);
	events_free(stage.events);
}

static void a_strict_ward_is_sure_as_long_as_its_representatives_hear_of_others(void **state)
{
	const struct events_member speaker = { .id = third,
					       .is_live = true,
					       .role = GOSSIP_REPORTER };
	struct events_message word = { .kind = EVENTS_POSITIONS, .remote_silence_ms = 100 };
	struct stage stage;
	size_t n_doubts = 0;

	(void)state;
	stage_open(&stage, 4000, 0);
	done(&stage, &me, 0, true); /* the doubt of its start */
	step(&stage, &(struct events_event){ .kind = EVENTS_MEMBERS,
					     .members = &speaker,
					     .n_members = 1,
					     .role = GOSSIP_LOCAL });
	for (int s = 0; s < 15; s++) {
		word.remote_silence_ms += s < 10 ? 0 : 1000;
		hear(&stage, &third, &word);
		tick(&stage, 1000);
		n_doubts += stage.did.n_tasks;
		assert_int_equal(n_doubts, s >= 12);
	}
	events_free(stage.events);
}

static struct member_id former_issuer(unsigned n)
{
	return (struct member_id){ { 9, (uint8_t)(n >> 8), (uint8_t)n } };
}

static void former_issuers_do_not_crowd_out_a_live_one(void **state)
{
	enum { N_FORMER = 1100 };
	static struct events_member members[1 + N_FORMER];
	struct stage stage;

	(void)state;
	stage_open(&stage, 0, 0);
	members[0] = (struct events_member){ .id = third, .is_live = true };
	for (unsigned i = 1; i <= N_FORMER; i++)
		members[i] = (struct events_member){ .id = former_issuer(i), .has_left = true };
	step(&stage, &(struct events_event){ .kind = EVENTS_MEMBERS,
					     .members = members,
					     .n_members = ARRAY_LEN(members) });
	for (unsigned i = 1; i <= N_FORMER; i++) {
		push_of(&stage, &members[i].id, 5000 + i, 0);
		done(&stage, &members[i].id, 5000 + i, true);
	}
	push_of(&stage, &third, 9000, 0);
	expect_todo(&stage, 9000, 0, EVENTS_NO_GAP);
	/* An evicted issuer that a peer still advertises does not evict a later one. */
	row(&stage, &third, EVENTS_POSITIONS, &members[1].id, 5001);
	for (unsigned i = N_FORMER - 1021; i <= N_FORMER; i++)
		assert_int_equal(events_done(stage.events, &members[i].id), 5000 + i);
	events_free(stage.events);
}

/* The peer has applied event 7 of `issuer`, which is 5 s old. */
static void offer_horizon(struct stage *stage, const struct member_id *from, uint64_t age_ms,
			  const struct member_id *issuer)
{
	const struct events_message message = { .kind = EVENTS_HORIZON,
						.horizon_ms = age_ms,
						.rows = &(struct events_row){ *issuer, 7 },
						.ages_ms = &(uint64_t){ 5000 },
						.n_rows = 1 };

	hear(stage, from, &message);
}

static int64_t stage_horizon_ms(const struct stage *stage)
{
	return mono_diff_ms(stage->now, events_horizon(stage->events));
}

static void the_horizon_passes_an_event_only_once_it_is_applied(void **state)
{
	struct stage stage;

	(void)state;
	stage_open(&stage, 0, 0);
	assert_int_equal(stage_horizon_ms(&stage), 0);
	offer_horizon(&stage, &third, 60000, &other);
	push(&stage, 7, 0);
	assert_int_equal(stage_horizon_ms(&stage), 5000);
	done(&stage, &other, 7, true);
	assert_int_equal(stage_horizon_ms(&stage), 60000);
	offer_horizon(&stage, &other, 1, &other); /* all have now replied */
	assert_true(events_horizon(stage.events).ns == HORIZON_UNLIMITED.ns);
	events_free(stage.events);
}

static void an_unknown_issuer_limits_the_horizon_and_is_not_fetched(void **state)
{
	struct stage stage;

	(void)state;
	stage_open(&stage, 0, 0);
	offer_horizon(&stage, &third, UINT64_MAX, &(struct member_id){ { 9 } });
	tick(&stage, 20000);
	assert_int_equal(stage.did.n_tasks, 0);
	assert_int_equal(stage_horizon_ms(&stage), 25000);
	events_free(stage.events);
}

static void a_peer_that_is_dropped_has_not_replied(void **state)
{
	struct stage stage;

	(void)state;
	stage_open(&stage, 0, 0);
	step(&stage, &(struct events_event){ .kind = EVENTS_MEMBERS });
	assert_int_equal(stage_horizon_ms(&stage), 0);
	events_free(stage.events);
}

static void only_members_that_can_reply_are_awaited(void **state)
{
	const struct events_member members[] = {
		{ .id = other, .has_left = true, .is_forgotten = true },
		{ .id = third, .is_live = true },
	};
	struct stage stage;

	(void)state;
	stage_open(&stage, 0, 0);
	assert_int_equal(events_horizon_awaits(stage.events).n, 2);
	step(&stage, &(struct events_event){ .kind = EVENTS_MEMBERS,
					     .members = members,
					     .n_members = ARRAY_LEN(members),
					     .has_evictions = true });
	assert_int_equal(events_horizon_awaits(stage.events).n, 1);
	offer_horizon(&stage, &third, 1, &other); /* the third member has an event to pass on */
	assert_true(member_id_equal(events_horizon_awaits(stage.events).first, &third));
	push(&stage, 7, 0);
	done(&stage, &other, 7, true);
	assert_int_equal(events_horizon_awaits(stage.events).n, 0);
	assert_false(events_horizon_awaits(stage.events).has_unknown);
	assert_int_equal(stage_horizon_ms(&stage), 1);
	events_free(stage.events);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(former_issuers_do_not_crowd_out_a_live_one),
		cmocka_unit_test(the_horizon_passes_an_event_only_once_it_is_applied),
		cmocka_unit_test(an_unknown_issuer_limits_the_horizon_and_is_not_fetched),
		cmocka_unit_test(a_peer_that_is_dropped_has_not_replied),
		cmocka_unit_test(only_members_that_can_reply_are_awaited),
		cmocka_unit_test(
			a_strict_ward_is_sure_as_long_as_its_representatives_hear_of_others),
		cmocka_unit_test(ours_is_told_when_it_is_written),
		cmocka_unit_test(each_is_done_once_in_order_and_confirmed),
		cmocka_unit_test(forged_one_is_not_done),
		cmocka_unit_test(what_is_lost_is_made_good_by_doubt),
		cmocka_unit_test(owner_without_memory_is_doubted),
		cmocka_unit_test(our_own_lost_memory_is_admitted),
		cmocka_unit_test(hearsay_is_doubted_once_and_no_more),
		cmocka_unit_test(strict_one_doubts_while_it_hears_no_other_region),
		cmocka_unit_test(dead_peers_mean_isolation_only_without_a_gtm),
		cmocka_unit_test(who_asks_gets_what_is_kept_and_is_told_what_is_not),
		cmocka_unit_test(many_at_once_come_in_several_steps),
		cmocka_unit_test(what_an_earlier_life_said_is_still_kept),
		cmocka_unit_test(whoever_purged_is_answered_in_doubt_too),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
