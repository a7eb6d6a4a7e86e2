/* SPDX-License-Identifier: Apache-2.0
 *
 * test_limit_rate: by table, and beside a plain bucket that counts its tokens.
 */
#include "core/base/gcra.h"

#include "core/base/rng.h"
#include "tests/unit/edge/edge_test.h"

static mono_t at_ms(int64_t ms)
{
	return mono_add_ms((mono_t){ 1000 * NS_PER_MS }, ms);
}

static void test_requests_pass_at_their_rate_and_a_burst_before_their_time(void **state)
{
	(void)state;
	const struct gcra_rate rate = { 100 * NS_PER_MS, 2 };
	const struct {
		int64_t at_ms;
		bool passes;
		int64_t ms;
		uint32_t n_left;
	} rows[] = {
		{ 0, true, 0, 2 },     /* the first is in time */
		{ 0, true, 100, 1 },   /* the burst is not */
		{ 0, true, 200, 0 },   /**/
		{ 0, false, 100, 0 },  /* one would pass in 100 ms */
		{ 40, false, 60, 0 },  /* being refused costs nothing */
		{ 100, true, 200, 0 }, /**/
		{ 199, false, 1, 0 },  /**/
		{ 500, true, 0, 2 },   /* 400 ms: all is forgiven, and no more than all */
		{ 500, true, 100, 1 }, /**/
	};
	int64_t full_at_ns = 0;

	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct gcra_result verdict = gcra_take(&rate, at_ms(rows[i].at_ms), &full_at_ns);
		assert_int_equal(verdict.passes, rows[i].passes);
		assert_int_equal(verdict.ns, rows[i].ms * NS_PER_MS);
		assert_int_equal(gcra_remaining(&rate, at_ms(rows[i].at_ms), full_at_ns),
				 rows[i].n_left);
	}
}

static void test_it_is_a_bucket_of_tokens(void **state)
{
	(void)state;
	struct rng rng;

	rng_seed(&rng, 1);
	for (int round = 0; round < 200; round++) {
		const struct gcra_rate rate = { 1 + (int64_t)rng_below(&rng, 1000000),
						(uint32_t)rng_below(&rng, 20) };
		int64_t whole_ns = rate.interval_ns * ((int64_t)rate.burst + 1);
		int64_t full_at_ns = 0, tokens_ns = whole_ns;
		mono_t now = at_ms(0);
		for (int i = 0; i < 1000; i++) {
			int64_t pause_ns = (int64_t)rng_below(&rng, (uint64_t)rate.interval_ns * 2);
			now.ns += pause_ns;
			tokens_ns = MIN(tokens_ns + pause_ns, whole_ns);
			bool passes = tokens_ns >= rate.interval_ns;
			if (passes)
				tokens_ns -= rate.interval_ns;
			assert_int_equal(gcra_take(&rate, now, &full_at_ns).passes, passes);
			assert_int_equal(gcra_remaining(&rate, now, full_at_ns),
					 tokens_ns / rate.interval_ns);
		}
	}
}

static void test_a_debt_at_a_slower_rate_is_cut_to_the_new_one(void **state)
{
	(void)state;
	const struct gcra_rate slow = { 3600 * MS_PER_S * NS_PER_MS, 5 }, fast = { NS_PER_MS, 0 };
	int64_t full_at_ns = 0;

	for (int i = 0; i < 6; i++)
		assert_true(gcra_take(&slow, at_ms(0), &full_at_ns).passes);
	assert_false(gcra_take(&fast, at_ms(0), &full_at_ns).passes);
	assert_int_equal(gcra_take(&fast, at_ms(0), &full_at_ns).ns, NS_PER_MS);
}

static void test_bytes_leave_at_their_rate_behind_a_second_s_worth(void **state)
{
	(void)state;
	int64_t full_at_ns = 0;

	assert_int_equal(gcra_send_delay(1000, 1000, at_ms(0), &full_at_ns), 0);
	assert_int_equal(gcra_send_delay(1000, 500, at_ms(0), &full_at_ns), 0);
	assert_int_equal(gcra_send_delay(1000, 500, at_ms(0), &full_at_ns), 500 * NS_PER_MS);
	assert_int_equal(gcra_send_delay(1000, 1, at_ms(0), &full_at_ns), 1000 * NS_PER_MS);
	assert_int_equal(gcra_send_delay(1000, 1, at_ms(10000), &full_at_ns), 0);
	full_at_ns = 0; /* nothing overflows */
	assert_int_equal(gcra_send_delay(1, GCRA_MAX_SEND_BYTES, at_ms(0), &full_at_ns), 0);
	assert_true(full_at_ns > 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_requests_pass_at_their_rate_and_a_burst_before_their_time),
		cmocka_unit_test(test_it_is_a_bucket_of_tokens),
		cmocka_unit_test(test_a_debt_at_a_slower_rate_is_cut_to_the_new_one),
		cmocka_unit_test(test_bytes_leave_at_their_rate_behind_a_second_s_worth),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
