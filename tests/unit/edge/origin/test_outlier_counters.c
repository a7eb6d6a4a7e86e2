/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/origin/origin_record: rows, trials and the typical latency.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/origin/outlier_counters.h"

static void status_says_how_bad_it_is(void **state)
{
	static const struct {
		unsigned status;
		enum origin_result fault;
	} rows[] = {
		{ 200, ORIGIN_OK },
		{ 404, ORIGIN_OK },
		{ 499, ORIGIN_OK },
		{ 500, ORIGIN_ERROR },
		{ 501, ORIGIN_ERROR },
		{ 502, ORIGIN_GATEWAY_ERROR },
		{ 503, ORIGIN_GATEWAY_ERROR },
		{ 504, ORIGIN_GATEWAY_ERROR },
		{ 505, ORIGIN_ERROR },
		{ 599, ORIGIN_ERROR },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++)
		assert_int_equal(origin_result_of(rows[i].status), rows[i].fault);
}

/* '.' fine, 'e' error, 'g' gateway error, '-' no answer. */
static void run(struct origin_outcomes *record, const char *results)
{
	for (; *results; results++)
		origin_record_result(record, *results == 'e'   ? ORIGIN_ERROR
					     : *results == 'g' ? ORIGIN_GATEWAY_ERROR
					     : *results == '-' ? ORIGIN_UNANSWERED
							       : ORIGIN_OK);
}

static void rows_are_of_a_fault_or_worse(void **state)
{
	static const struct {
		const char *results;
		uint32_t error, gateway, unanswered, n_unanswered;
	} rows[] = {
		{ "....", 0, 0, 0, 0 },    { "eee", 3, 0, 0, 0 },      { "ge-", 3, 1, 1, 1 },
		{ "--g-e", 5, 4, 2, 3 },   { "---.-", 3, 3, 3, 4 },    { "eeee.ee", 4, 0, 0, 0 },
		{ "-.-.-.-", 1, 1, 1, 4 }, { "ee.gg.--", 2, 2, 2, 2 },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct origin_outcomes record = { 0 };
		struct origin_counts counts;
		run(&record, rows[i].results);
		origin_outcomes_read(&record, &counts);
		assert_int_equal(counts.longest[ORIGIN_ERROR], rows[i].error);
		assert_int_equal(counts.longest[ORIGIN_GATEWAY_ERROR], rows[i].gateway);
		assert_int_equal(counts.longest[ORIGIN_UNANSWERED], rows[i].unanswered);
		assert_int_equal(counts.n_unanswered, rows[i].n_unanswered);
	}
}

static void row_goes_on_over_a_reading_and_is_told_once(void **state)
{
	struct origin_outcomes record = { 0 };
	struct origin_counts counts;

	(void)state;
	run(&record, "eee");
	origin_outcomes_read(&record, &counts);
	origin_outcomes_read(&record, &counts);
	assert_int_equal(counts.longest[ORIGIN_ERROR], 0);
	run(&record, "e.");
	origin_outcomes_read(&record, &counts);
	assert_int_equal(counts.longest[ORIGIN_ERROR], 4);
	run(&record, "eee");
	origin_reset_streaks(&record);
	run(&record, "e");
	origin_outcomes_read(&record, &counts);
	assert_int_equal(counts.longest[ORIGIN_ERROR], 1);
}

static void one_request_alone_is_the_trial(void **state)
{
	struct origin_outcomes record = { 0 };
	enum origin_result fault = ORIGIN_OK;

	(void)state;
	assert_false(origin_half_open_claim(&record));
	origin_half_open_start(&record);
	assert_true(origin_half_open_claim(&record));
	assert_false(origin_half_open_claim(&record));
	origin_half_open_release(&record);
	assert_true(origin_half_open_claim(&record));
	assert_false(origin_half_open_result(&record, &fault));
	origin_half_open_end(&record, ORIGIN_GATEWAY_ERROR);
	assert_true(origin_half_open_result(&record, &fault));
	assert_int_equal(fault, ORIGIN_GATEWAY_ERROR);
	assert_false(origin_half_open_claim(&record));
}

static void typical_latency_is_near_the_truth(void **state)
{
	(void)state;
	for (uint32_t us = 1; us < 1000000000; us += us / 3 + 1) {
		struct origin_outcomes record = { .latency = UINT64_MAX - 3 }; /* it wraps around */
		struct origin_counts before, after;
		uint32_t n;
		origin_outcomes_read(&record, &before);
		for (int i = 0; i < 1000; i++)
			origin_record_latency(&record, us);
		origin_outcomes_read(&record, &after);
		uint32_t typical = origin_typical_us(before.latency, after.latency, &n);
		assert_int_equal(n, 1000);
		assert_in_range(typical, us - us / 16, us + us / 16);
	}
}

static void one_slow_answer_in_a_hundred_does_not_speak_for_all(void **state)
{
	struct origin_outcomes record = { 0 };
	uint32_t n;

	(void)state;
	assert_int_equal(origin_typical_us(0, 0, &n), 0);
	assert_int_equal(n, 0);
	origin_record_latency(&record, 0);
	for (int i = 0; i < 99; i++)
		origin_record_latency(&record, 10000);
	origin_record_latency(&record, 10000000); /* the mean would be ten times as much */
	assert_in_range(origin_typical_us(0, record.latency, &n), 8000, 11000);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(status_says_how_bad_it_is),
		cmocka_unit_test(rows_are_of_a_fault_or_worse),
		cmocka_unit_test(row_goes_on_over_a_reading_and_is_told_once),
		cmocka_unit_test(one_request_alone_is_the_trial),
		cmocka_unit_test(typical_latency_is_near_the_truth),
		cmocka_unit_test(one_slow_answer_in_a_hundred_does_not_speak_for_all),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
