/* SPDX-License-Identifier: Apache-2.0
 *
 * judge: stamps and outcomes of drills whose every visit is known.
 */
#include "tests/unit/ctl/drill/stage.h"

#include "ctl/drill/verdict.h"

static void assert_verdict(const struct stage *stage, const char *outcome, const char *reason)
{
	CLEANUP(json_drop) json_t *verdict = evaluate_verdict(&stage->record);

	assert_string_equal(string_at(verdict, "outcome"), outcome);
	assert_says(string_at(verdict, "reason"), reason);
}

/* From second 10 to 20; from 11 on two clients leave in each. 30 of 200 visits fail. */
static void fail_over(struct stage *stage)
{
	stage_inject(stage);
	for (int i = 0; i < 10; i++)
		stage_seconds(stage, 1, 10 - 2 * i, OUTCOME_CONNECT);
	stage_stamp(stage, STAMP_RESTORED);
	evaluate_stamps(&stage->record);
}

static void clients_are_followed_one_by_one(void **state)
{
	struct stage *stage = *state;
	const int64_t *at_ms = stage->record.stamps_ms;

	fail_over(stage);
	assert_int_equal(at_ms[STAMP_ANSWER], 11800);
	assert_int_equal(at_ms[STAMP_MOVED_50], 13400);
	assert_int_equal(at_ms[STAMP_MOVED_90], 15000);
	assert_int_equal(at_ms[STAMP_MOVED_99], 15100);
	assert_int_equal(at_ms[STAMP_LAST_ERROR], 14100);
	assert_int_equal((int)(evaluate_outage_ms(&stage->record) + 0.5), 1500);
}

static void who_comes_back_or_has_no_answer_has_not_moved(void **state)
{
	struct stage *stage = *state;

	stage_inject(stage);
	stage_seconds(stage, 3, 0, OUTCOME_SERVED);
	stage_seconds(stage, 1, 1, OUTCOME_SERVED);
	stage_visit(stage, NEAR, 0, "", OUTCOME_DNS);
	evaluate_stamps(&stage->record);
	assert_int_equal(stage->record.stamps_ms[STAMP_MOVED_90], 10900);
	assert_true(stage->record.stamps_ms[STAMP_MOVED_95] == NEVER_MS);
}

static void each_objective_counts(void **state)
{
	struct stage *stage = *state;
	struct drill_objectives *stated = &stage->drill->objectives;

	fail_over(stage);
	assert_verdict(stage, "fail", "returns to the baseline");
	stage_stamp(stage, STAMP_STEADY);
	*stated = (struct drill_objectives){
		.moved_ms = 5100, .errors_end_ms = 4100, .availability = 85, .p99_ms = 80
	};
	assert_verdict(stage, "pass", "");
	stated->p99_ms--;
	assert_verdict(stage, "fail", "p99");
	stated->availability += 0.1;
	assert_verdict(stage, "fail", "availability");
	stated->errors_end_ms--;
	assert_verdict(stage, "fail", "errors end");
	stated->moved_ms--;
	assert_verdict(stage, "fail", "traffic moves");
	stated->decided_ms = 9000;
	assert_verdict(stage, "fail", "steer away");
	stage->record.aborted[0] = '!';
	assert_verdict(stage, "aborted", "!");
}

static void a_missed_objective_is_explained_with_its_numbers(void **state)
{
	struct stage *stage = *state;
	struct drill_objectives *stated = &stage->drill->objectives;

	fail_over(stage);
	stage_stamp(stage, STAMP_BACK);
	stage_seconds(stage, 90, 5, OUTCOME_SERVED);
	stage_sight(stage, "g2",
		    "{'regions': {'eu': {'admits_pct': 50, 'why': 'it is starting slowly'}}}");
	assert_verdict(stage, "fail",
		       "not reached after waiting for 90 s; g2 gave eu only 50% of its clients (it "
		       "is starting slowly)");
	assert_verdict(stage, "fail", "25% of the requests went to the target (baseline: 50%)");
	stated->p99_ms = 50;
	assert_verdict(stage, "fail", "measured 80 ms, 30 ms over the limit");
	stated->availability = 99;
	assert_verdict(stage, "fail", "measured 85%, 14.00 points under the limit; 30 of 200");
	stated->moved_ms = 4000;
	assert_verdict(stage, "fail", "measured 5.1 s, 1.1 s over the limit");
	stated->decided_ms = 9000;
	assert_verdict(stage, "fail", "no GTM saw a sign of the fault; g1 did not steer away");
}

/* A fault of 50 s. The clients leave after 10 s, and `n_clients` return for its last `n_seconds`.
 */
static void return_during_fault(struct stage *stage, enum fault_kind kind, int n_clients,
				int n_seconds)
{
	stage->drill->fault.kind = kind;
	stage->drill->duration_ms = 50000;
	stage->drill->objectives =
		(struct drill_objectives){ .moved_ms = 15000, .errors_end_ms = 15000 };
	stage_inject(stage);
	stage_seconds(stage, 10, 10, OUTCOME_SERVER_ERROR);
	stage_stamp(stage, STAMP_ALL_DECIDED);
	stage_seconds(stage, 40 - n_seconds, 0, OUTCOME_SERVED);
	stage_seconds(stage, n_seconds, n_clients, OUTCOME_SERVER_ERROR);
	stage_stamp(stage, STAMP_RESTORED);
	stage_stamp(stage, STAMP_BACK);
	stage_stamp(stage, STAMP_STEADY);
}

static void assert_outcome(struct stage *stage, const char *outcome, const char *reason)
{
	evaluate_stamps(&stage->record);
	assert_verdict(stage, outcome, reason);
}

static void a_recovery_test_is_reported_apart(void **state)
{
	struct stage *stage = *state;

	return_during_fault(stage, FAULT_ORIGIN_ERRORS, 4, 6);
	assert_outcome(stage, "pass", "");
	assert_int_equal(stage->record.recovery_tests.n_failed, 24);
	assert_int_equal(stage->record.recovery_tests.n_clients, 4);
	assert_int_equal(stage->record.stamps_ms[STAMP_LAST_ERROR], 59300);
	stage->drill->objectives.availability = 90;
	assert_verdict(stage, "fail", "124 of 1000 requests failed");
}

static void most_clients_are_no_recovery_test(void **state)
{
	return_during_fault(*state, FAULT_ORIGIN_ERRORS, 8, 1);
	assert_outcome(*state, "fail", "8 clients returned for 8 requests");
}

static void a_long_return_is_no_recovery_test(void **state)
{
	return_during_fault(*state, FAULT_ORIGIN_ERRORS, 2, 26);
	assert_outcome(*state, "fail", "52 requests, more than a recovery test");
}

static void only_error_steering_tests_with_clients(void **state)
{
	return_during_fault(*state, FAULT_KILL, 1, 1);
	assert_outcome(*state, "fail", "traffic moves");
}

static void a_client_that_never_left_is_no_recovery_test(void **state)
{
	struct stage *stage = *state;

	stage->drill->fault.kind = FAULT_ORIGIN_ERRORS;
	stage->drill->objectives.errors_end_ms = 15000;
	stage_inject(stage);
	stage_stamp(stage, STAMP_ALL_DECIDED);
	stage_seconds(stage, 50, 1, OUTCOME_SERVER_ERROR);
	assert_outcome(stage, "fail", "");
	assert_int_equal(stage->record.errors_end_ms, 49000);
}

static void errors_after_the_fault_are_no_recovery_test(void **state)
{
	return_during_fault(*state, FAULT_ORIGIN_ERRORS, 1, 1);
	stage_seconds(*state, 1, 1, OUTCOME_SERVER_ERROR);
	assert_outcome(*state, "fail", "errors end");
}

static void steady_is_when_the_clients_are_back_and_served(void **state)
{
	struct stage *stage = *state;

	fail_over(stage);
	stage_seconds(stage, 3, 8, OUTCOME_SERVED);
	assert_false(evaluate_recovered(&stage->record, CLIENTS_RECONNECTING, stage->now_ms));
	stage_seconds(stage, 3, 10, OUTCOME_SERVER_ERROR);
	assert_false(evaluate_recovered(&stage->record, CLIENTS_RECONNECTING, stage->now_ms));
	stage_seconds(stage, 3, 9, OUTCOME_SERVED);
	assert_true(evaluate_recovered(&stage->record, CLIENTS_RECONNECTING, stage->now_ms));
	assert_false(
		evaluate_recovered(&stage->record, CLIENTS_RECONNECTING, stage->now_ms + 5000));
}

static void a_baseline_that_could_show_nothing_is_inconclusive(void **state)
{
	struct stage *stage = *state;

	assert_false(evaluate_baseline(&stage->record));
	stage_seconds(stage, 1, 0, OUTCOME_SERVED);
	assert_false(evaluate_baseline(&stage->record));
	assert_verdict(stage, "inconclusive", "no synthetic client uses the target");
	stage_seconds(stage, 1, 3, OUTCOME_TIMEOUT);
	assert_false(evaluate_baseline(&stage->record));
	assert_verdict(stage, "inconclusive", "17 of 20 baseline requests from near");
	stage_seconds(stage, 1, 10, OUTCOME_SERVED);
	assert_true(evaluate_baseline(&stage->record));
}

static void a_fault_that_has_not_held_proves_nothing(void **state)
{
	static const struct {
		bool is_real;
		const char *said, *outcome, *reason;
	} rows[] = {
		{ false, "{'last': {'id': 'a', 'began': true, 'cut_short': null}}", "pass", "" },
		{ false, "{'last': {'id': 'a', 'began': true, 'cut_short': '!'}}", "inconclusive",
		  "!" },
		{ false, "{'last': {'id': 'a', 'began': false}}", "inconclusive", "never started" },
		{ false, "{'last': null}", "inconclusive", "restarted" },
		{ true, "{'last': null}", "pass", "" },
		{ true, "{'last': {'id': 'a', 'began': true}}", "inconclusive", "did not exit" },
	};
	struct stage *stage = *state;

	fail_over(stage);
	stage_stamp(stage, STAMP_STEADY);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		CLEANUP(json_drop) json_t *said = json_of(rows[i].said);

		stage->record.inconclusive[0] = '\0';
		stage->drill->fault.real = rows[i].is_real;
		evaluate_target_fault(&stage->record, "a", said);
		assert_verdict(stage, rows[i].outcome, rows[i].reason);
	}
}

/* The reconnecting clients leave in the first second, and the others meet `outcome` for 20 s. */
static void leave_slowly(struct stage *stage, enum fault_kind kind, enum request_outcome outcome,
			 int n_staying)
{
	stage->drill->fault.kind = kind;
	stage->drill->objectives.moved_ms = 1000;
	stage->drill->objectives.errors_end_ms = 1000;
	stage->has_keep_alive = true;
	stage_inject(stage);
	stage_seconds(stage, 20, 5, outcome);
	stage_seconds(stage, 2, n_staying, outcome);
	stage_stamp(stage, STAMP_RESTORED);
	stage_stamp(stage, STAMP_STEADY);
	evaluate_stamps(&stage->record);
}

static void a_drain_needs_keep_alive_clients_to_leave(void **state)
{
	leave_slowly(*state, FAULT_DRAIN, OUTCOME_SERVED, 2);
	assert_verdict(*state, "fail", "2 of 5 were still there after 22 s");
}

static void a_drain_needs_keep_alive_clients_to_return(void **state)
{
	struct stage *stage = *state;

	leave_slowly(stage, FAULT_DRAIN, OUTCOME_SERVED, 0);
	assert_int_equal(stage->record.stamps_ms[STAMP_MOVED_99], 10900);
	assert_int_equal(stage->record.stamps_ms[STAMP_KEEP_ALIVE_MOVED], 30400);
	assert_verdict(stage, "fail", "keep-alive clients return");
	stage_seconds(stage, 1, 5, OUTCOME_SERVED);
	assert_true(evaluate_recovered(&stage->record, CLIENTS_KEEP_ALIVE, stage->now_ms));
	assert_false(evaluate_recovered(&stage->record, CLIENTS_RECONNECTING, stage->now_ms));
	stage_stamp(stage, STAMP_KEEP_ALIVE_STEADY);
	assert_verdict(stage, "pass", "");
}

static void a_drain_counts_the_errors_of_keep_alive_clients(void **state)
{
	leave_slowly(*state, FAULT_DRAIN, OUTCOME_CONNECT, 0);
	assert_verdict(*state, "fail", "errors end");
}

static void a_drain_without_objectives_needs_its_clients_to_leave(void **state)
{
	struct stage *stage = *state;

	stage->drill->fault.kind = FAULT_DRAIN;
	stage_inject(stage);
	stage_seconds(stage, 5, 10, OUTCOME_SERVED);
	stage_stamp(stage, STAMP_RESTORED);
	stage_stamp(stage, STAMP_STEADY);
	evaluate_stamps(&stage->record);
	assert_verdict(stage, "fail", "reconnecting clients leave");
	json_change(stage->plan, "{'no_keep_alive': 'eu-2 shares its address with a target'}");
	assert_verdict(stage, "pass", "");
}

static void other_faults_time_only_reconnecting_clients(void **state)
{
	leave_slowly(*state, FAULT_ORIGIN_ERRORS, OUTCOME_SERVER_ERROR, 2);
	assert_verdict(*state, "pass", "");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		STAGED(clients_are_followed_one_by_one),
		STAGED(who_comes_back_or_has_no_answer_has_not_moved),
		STAGED(a_fault_that_has_not_held_proves_nothing),
		STAGED(each_objective_counts),
		STAGED(a_missed_objective_is_explained_with_its_numbers),
		STAGED(a_recovery_test_is_reported_apart),
		STAGED(most_clients_are_no_recovery_test),
		STAGED(a_long_return_is_no_recovery_test),
		STAGED(only_error_steering_tests_with_clients),
		STAGED(a_client_that_never_left_is_no_recovery_test),
		STAGED(errors_after_the_fault_are_no_recovery_test),
		STAGED(steady_is_when_the_clients_are_back_and_served),
		STAGED(a_drain_needs_keep_alive_clients_to_leave),
		STAGED(a_drain_needs_keep_alive_clients_to_return),
		STAGED(a_drain_counts_the_errors_of_keep_alive_clients),
		STAGED(a_drain_without_objectives_needs_its_clients_to_leave),
		STAGED(other_faults_time_only_reconnecting_clients),
		STAGED(a_baseline_that_could_show_nothing_is_inconclusive),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
