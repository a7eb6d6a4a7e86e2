/* SPDX-License-Identifier: Apache-2.0 */
#include "edge/outcome/outcome_windows.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/obj.h"

#define WINDOWS CLEANUP(outcome_windows_fini) struct outcome_windows

static void add(struct outcome_windows *windows, enum outcome_class class, uint32_t path,
		bool failed, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++) {
		const struct outcome_sample sample = { .service = error_service_key("web"),
						       .class = class,
						       .request = { i, path, path,
								    .failed = failed } };

		outcome_windows_add(windows, &sample, 1);
	}
}

static void a_failure_is_reported_for_one_window(void **state)
{
	(void)state;
	WINDOWS windows = { 0 };
	struct error_counts counts;

	add(&windows, OUTCOME_ORIGIN, 1, true, 1);
	for (int second = 0; second < ERROR_WINDOW_S; second++) {
		assert_true(outcome_windows_count(&windows, "web", &counts));
		assert_false(outcome_windows_count(&windows, "api", &counts));
		outcome_windows_advance(&windows);
	}
	assert_false(outcome_windows_count(&windows, "web", &counts));
	for (int second = 0; second < 24 * 3600; second++)
		outcome_windows_advance(&windows);
	assert_null(windows.table);
}

static void cache_hits_do_not_dilute_failing_origins(void **state)
{
	(void)state;
	WINDOWS windows = { 0 };
	struct error_counts counts;

	add(&windows, OUTCOME_EDGE, 9, false, 300);
	add(&windows, OUTCOME_ORIGIN, 1, true, 5);
	add(&windows, OUTCOME_ORIGIN, 2, true, 4);
	assert_true(outcome_windows_count(&windows, "web", &counts));
	assert_int_equal(counts.all.requests, 9);
	assert_int_equal(counts.other_paths.failures, 3); /* without the worst network's */
}

static void a_recent_success_stands_for_other_paths_until_it_fails(void **state)
{
	(void)state;
	WINDOWS windows = { 0 };
	struct error_counts counts;

	add(&windows, OUTCOME_ORIGIN, 9, false, 1);
	for (int second = 0; second < 5; second++)
		outcome_windows_advance(&windows);
	add(&windows, OUTCOME_ORIGIN, 1, true, 5);
	assert_true(outcome_windows_count(&windows, "web", &counts));
	assert_int_equal(counts.other_paths.requests, 1);

	add(&windows, OUTCOME_ORIGIN, 9, true, 1);
	for (int second = 0; second < ERROR_WINDOW_S; second++)
		outcome_windows_advance(&windows);
	add(&windows, OUTCOME_ORIGIN, 1, true, 5);
	assert_true(outcome_windows_count(&windows, "web", &counts));
	assert_int_equal(counts.other_paths.requests, 0);
}

static void add_waiting(struct outcome_windows *windows, enum outcome_evidence evidence,
			uint32_t path, uint32_t pool)
{
	const struct outcome_sample sample = { .service = error_service_key("web"),
					       .request = { path, path, path, .failed = true },
					       .evidence = evidence,
					       .pool = pool };

	outcome_windows_add(windows, &sample, 1);
}

static void stalls_do_not_count_while_their_pool_answers_other_paths(void **state)
{
	(void)state;
	WINDOWS windows = { 0 };
	struct error_counts counts;

	add(&windows, OUTCOME_ORIGIN, 9, false, 1);
	for (int second = 0; second < 8; second++) {
		add_waiting(&windows, OUTCOME_STALL, 1, 0);
		add_waiting(&windows, OUTCOME_STALL, 2, 0);
		assert_false(outcome_windows_count(&windows, "web", &counts));
		outcome_windows_advance(&windows);
	}
	add_waiting(&windows, OUTCOME_AFTER_STALL, 1, 0);
	assert_true(outcome_windows_count(&windows, "web", &counts));
	assert_int_equal(counts.all.failures, 1);
}

static void stalls_count_once_if_the_pool_answers_nothing_or_the_same_paths(void **state)
{
	(void)state;
	WINDOWS windows = { 0 };
	struct error_counts counts;

	add(&windows, OUTCOME_ORIGIN, 9, false, 5); /* before the hang */
	outcome_windows_advance(&windows);
	outcome_windows_advance(&windows);
	add_waiting(&windows, OUTCOME_STALL, 1, 0);
	add_waiting(&windows, OUTCOME_AFTER_STALL, 1, 0);
	add(&windows, OUTCOME_ORIGIN, 1, false, 1);
	assert_true(outcome_windows_count(&windows, "web", &counts));
	assert_int_equal(counts.all.failures, 1);

	WINDOWS other_pool = { 0 };
	add(&other_pool, OUTCOME_ORIGIN, 9, false, 5);
	add_waiting(&other_pool, OUTCOME_STALL, 1, 1);
	assert_true(outcome_windows_count(&other_pool, "web", &counts));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_failure_is_reported_for_one_window),
		cmocka_unit_test(stalls_do_not_count_while_their_pool_answers_other_paths),
		cmocka_unit_test(stalls_count_once_if_the_pool_answers_nothing_or_the_same_paths),
		cmocka_unit_test(cache_hits_do_not_dilute_failing_origins),
		cmocka_unit_test(a_recent_success_stands_for_other_paths_until_it_fails),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
