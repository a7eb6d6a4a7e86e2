/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/origin/origin_stats: counts and averages that many threads share.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <pthread.h>

#include "core/base/obj.h"
#include "edge/origin/origin_stats.h"

static const mono_t begin = { 1000 * 1000 * NS_PER_MS };

static void no_more_enter_than_may(void **state)
{
	struct origin_stats *stats = origin_stats_new(7);

	(void)state;
	assert_true(origin_stats_enter(stats, 2));
	assert_true(origin_stats_enter(stats, 2));
	assert_false(origin_stats_enter(stats, 2));
	assert_true(origin_stats_enter(stats, 0));
	origin_stats_exit(stats);
	origin_stats_exit(stats);
	assert_int_equal(origin_stats_busy(stats), 1);
	assert_true(origin_stats_enter(stats, 2));
	origin_stats_unref(stats);
}

static void slow_counts_at_once_and_fast_by_and_by(void **state)
{
	struct origin_stats *stats = origin_stats_new(7);

	(void)state;
	assert_int_equal(origin_stats_latency_us(stats, begin), 0);
	origin_stats_latency(stats, 1000, begin);
	assert_int_equal(origin_stats_latency_us(stats, begin), 1000);
	origin_stats_latency(stats, 9000, begin);
	assert_int_equal(origin_stats_latency_us(stats, begin), 9000);
	origin_stats_latency(stats, 1000, mono_add_ms(begin, 5000));
	assert_int_equal(origin_stats_latency_us(stats, mono_add_ms(begin, 5000)), 5000);
	origin_stats_unref(stats);
}

static void bad_memory_halves_until_nothing_is_left(void **state)
{
	struct origin_stats *stats = origin_stats_new(7);

	(void)state;
	origin_stats_latency(stats, 8000, begin);
	assert_int_equal(origin_stats_latency_us(stats, mono_add_ms(begin, 2500)), 6000);
	assert_int_equal(origin_stats_latency_us(stats, mono_add_ms(begin, 10000)), 2000);
	assert_int_equal(origin_stats_latency_us(stats, mono_add_ms(begin, 3600000)), 0);
	/* Of another worker, whose turn began a little earlier. */
	assert_int_equal(origin_stats_latency_us(stats, mono_add_ms(begin, -3)), 8000);
	origin_stats_unref(stats);
}

static void success_ends_a_row_of_failures(void **state)
{
	struct origin_stats *stats = origin_stats_new(7);

	(void)state;
	origin_stats_result(stats, true);
	origin_stats_result(stats, true);
	assert_int_equal(stats->n_failed_in_a_row, 2);
	origin_stats_result(stats, false);
	assert_int_equal(stats->n_failed_in_a_row, 0);
	assert_int_equal(stats->n_failed, 2);
	assert_int_equal(stats->n_requests, 3);
	origin_stats_unref(stats);
}

static void line_outlives_its_origin_for_a_while(void **state)
{
	struct origin_stats_table *table;
	mono_t later = mono_add_ms(begin, 599000), much_later = mono_add_ms(begin, 600000);

	(void)state;
	assert_int_equal(origin_stats_table_new(&table), 0);
	struct origin_stats *first = origin_stats_get(table, 7, begin);
	struct origin_stats *held = origin_stats_get(table, 8, begin);
	origin_stats_unref(first);
	origin_stats_sweep(table, later);
	struct origin_stats *again = origin_stats_get(table, 7, begin);
	assert_ptr_equal(again, first);
	origin_stats_unref(again);
	origin_stats_sweep(table, much_later);
	assert_int_equal(origin_stats_count(table), 1); /* the one that somebody holds */
	origin_stats_table_free(table);
	assert_int_equal(held->id, 8);
	origin_stats_unref(held);
}

enum { N_THREADS = 4, N_ROUNDS = 20000, MAX_BUSY = 3 };

static void *worker_run(void *arg)
{
	struct origin_stats *stats = arg;
	size_t n_entered = 0;

	for (uint32_t i = 0; i < N_ROUNDS; i++) {
		if (!origin_stats_enter(stats, MAX_BUSY))
			continue;
		n_entered++;
		origin_stats_latency(stats, 1000 + i % 7, mono_add_ms(begin, i / 1000));
		origin_stats_result(stats, i % 5 == 0);
		MUST(origin_stats_latency_us(stats, begin) <= 1006);
		origin_stats_exit(stats);
	}
	origin_stats_unref(stats);
	return (void *)n_entered;
}

static void workers_share_a_line_and_lose_nothing(void **state)
{
	struct origin_stats *stats = origin_stats_new(7);
	pthread_t threads[N_THREADS];
	size_t n_entered = 0;

	(void)state;
	for (size_t i = 0; i < N_THREADS; i++)
		assert_int_equal(
			pthread_create(&threads[i], NULL, worker_run, origin_stats_ref(stats)), 0);
	for (size_t i = 0; i < N_THREADS; i++) {
		void *n;
		assert_int_equal(pthread_join(threads[i], &n), 0);
		n_entered += (size_t)n;
	}
	assert_int_equal(origin_stats_busy(stats), 0);
	assert_int_equal(stats->n_requests, n_entered);
	assert_int_equal(stats->n_refs, 1);
	origin_stats_unref(stats);
}

static void who_comes_up_is_up_since_then_and_not_since_it_was_said_again(void **state)
{
	struct origin_stats *stats = origin_stats_new(1);

	(void)state;
	assert_non_null(stats);
	origin_stats_up(stats, true, (mono_t){ 1 });
	assert_int_equal(stats->up_at_ns, 0); /* for ever, as far as we know */
	origin_stats_up(stats, false, (mono_t){ 2 });
	assert_int_equal(stats->up_at_ns, INT64_MAX);
	origin_stats_up(stats, true, (mono_t){ 3 });
	origin_stats_up(stats, true, (mono_t){ 4 });
	assert_int_equal(stats->up_at_ns, 3);
	origin_stats_unref(stats);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_more_enter_than_may),
		cmocka_unit_test(slow_counts_at_once_and_fast_by_and_by),
		cmocka_unit_test(bad_memory_halves_until_nothing_is_left),
		cmocka_unit_test(success_ends_a_row_of_failures),
		cmocka_unit_test(line_outlives_its_origin_for_a_while),
		cmocka_unit_test(who_comes_up_is_up_since_then_and_not_since_it_was_said_again),
		cmocka_unit_test(workers_share_a_line_and_lose_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
