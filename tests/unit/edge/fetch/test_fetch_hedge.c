/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/balance/latencies: percentiles are right to a quarter, and follow what changes.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/fetch/fetch_hedge.h"

static void percentile_is_at_most_a_quarter_too_high(void **state)
{
	static const struct {
		int64_t slowest_us;
		uint32_t pct;
	} rows[] = { { 100, 95 }, { 1000, 50 }, { 50000, 99 }, { 3000000, 95 }, { 60000000, 90 } };

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct latency_hist latencies = { .n = 0 };
		for (int64_t n = 1; n <= 1000; n++)
			latency_hist_add(&latencies, rows[i].slowest_us * n / 1000);
		int64_t right = rows[i].slowest_us * rows[i].pct / 100;
		int64_t got = latency_hist_percentile_us(&latencies, rows[i].pct);
		if (got < right || got > right * 5 / 4 + 4)
			fail_msg("row %zu: %ld for %ld", i, (long)got, (long)right);
	}
}

static void too_few_say_nothing(void **state)
{
	struct latency_hist latencies = { .n = 0 };

	(void)state;
	for (int i = 1; i < LATENCY_HIST_MIN; i++)
		latency_hist_add(&latencies, 10);
	assert_int_equal(latency_hist_percentile_us(&latencies, 95), 0);
	latency_hist_add(&latencies, 10);
	assert_true(latency_hist_percentile_us(&latencies, 95) > 0);
}

static void the_past_fades(void **state)
{
	struct latency_hist latencies = { .n = 0 };

	(void)state;
	for (int i = 0; i < LATENCY_HIST_MAX; i++)
		latency_hist_add(&latencies, 1000000);
	for (int i = 0; i < 8 * LATENCY_HIST_MAX; i++)
		latency_hist_add(&latencies, 1000);
	assert_in_range(latency_hist_percentile_us(&latencies, 95), 1000, 1300);
}

static void what_no_bucket_is_for_goes_into_the_last(void **state)
{
	struct latency_hist latencies = { .n = 0 };

	(void)state;
	for (int i = 0; i < LATENCY_HIST_MIN; i++)
		latency_hist_add(&latencies, i % 2 ? INT64_MAX / 2 : -5);
	assert_true(latency_hist_percentile_us(&latencies, 95) > 3600 * (int64_t)1000000);
	assert_in_range(latency_hist_percentile_us(&latencies, 10), 0, 2);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(percentile_is_at_most_a_quarter_too_high),
		cmocka_unit_test(too_few_say_nothing),
		cmocka_unit_test(the_past_fades),
		cmocka_unit_test(what_no_bucket_is_for_goes_into_the_last),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
