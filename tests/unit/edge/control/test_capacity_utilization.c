/* SPDX-License-Identifier: Apache-2.0
 *
 * busy: the fullest limit counts, and noise is no news.
 */
#include "edge/control/capacity_utilization.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/small_file.h"
#include "core/metrics/metrics.h"

static uint32_t after(struct utilization *busy, const struct node_capacity *capacity, int seconds,
		      uint32_t n_open, int64_t cpu_ms)
{
	uint32_t permille = 0;

	while (seconds-- > 0) {
		const struct utilization_sample now = { mono_add_ms(busy->last.at, 1000), n_open,
							busy->last.cpu_ns + cpu_ms * NS_PER_MS };

		permille = utilization_update(busy, capacity, &now);
	}
	return permille;
}

static void the_fullest_counts_and_an_idle_edge_says_nothing_new(void **state)
{
	(void)state;
	const struct node_capacity capacity = { .connections = 1000, .cpu_pct = 50 }, none = { 0 };
	struct utilization busy = { 0 };

	assert_int_equal(after(&busy, &none, 30, 900, 900), 0);
	assert_int_equal(after(&busy, &capacity, 30, 900, 100), 900);
	assert_int_equal(after(&busy, &capacity, 30, 900, 750), 1500);
	assert_int_equal(after(&busy, &capacity, 30, 0, 0), 1);
	for (uint32_t i = 0; i < 30; i++)
		assert_int_equal(after(&busy, &capacity, 1, i % 3, i % 4), 1);
}

static void a_gauge_is_taken_as_it_is_and_a_counter_by_its_rate(void **state)
{
	(void)state;
	static const struct metric_def defs[] = { { "waiting", METRIC_GAUGE, "" },
						  { "bytes", METRIC_COUNTER, "" } };
	struct node_capacity capacity = { .metric = {
						  .set = true, .name = "waiting", .limit = 100 } };
	struct metric_block *block;
	struct utilization busy = { 0 };

	assert_int_equal(metric_block_new(defs, 2, NULL, &block), 0);
	metric_set(block, 0, 40);
	metric_add(block, 1, 1000000);
	assert_int_equal(after(&busy, &capacity, 30, 0, 0), 400);
	capacity.metric.name = "bytes";
	for (int i = 0; i < 30; i++) {
		metric_add(block, 1, 70);
		assert_in_range(after(&busy, &capacity, 1, 0, 0), i < 20 ? 1 : 700, 700);
	}
	metric_block_free(block);
	metrics_reset();
}

static void a_file_may_be_without_a_number_for_a_moment(void **state)
{
	(void)state;
	char path[] = "/tmp/meridian-busy-XXXXXX";
	CLEANUP(fd_drop) int fd = mkstemp(path);
	const struct node_capacity capacity = { .metric = {
							.set = true, .file = path, .limit = 2 } };
	struct utilization busy = { 0 };

	assert_int_equal(fd_write_all(fd, SPAN_LIT("1.5 0.2 0.1\n")), 0);
	assert_int_equal(after(&busy, &capacity, 30, 0, 0), 750);
	assert_int_equal(small_file_write_nosync(path, SPAN_LIT("nan"), 0600), 0);
	assert_int_equal(after(&busy, &capacity, 3, 0, 0), 750);
	unlink(path);
	assert_int_equal(after(&busy, &capacity, 30, 0, 0), 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_fullest_counts_and_an_idle_edge_says_nothing_new),
		cmocka_unit_test(a_gauge_is_taken_as_it_is_and_a_counter_by_its_rate),
		cmocka_unit_test(a_file_may_be_without_a_number_for_a_moment),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
