/* SPDX-License-Identifier: Apache-2.0
 *
 * outcome_windows: what an edge reports.
 */
#include "edge/outcome/outcome_windows.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "cluster/model/thresholds.h"
#include "core/base/obj.h"

#define WINDOWS              CLEANUP(outcome_windows_fini) struct outcome_windows
#define ADD(windows, n, ...) add(windows, n, (struct outcome_sample){ __VA_ARGS__ })

enum { PAGE = 2, CART = 4 };

/* Each request is from another network. */
static void add(struct outcome_windows *windows, uint32_t n, struct outcome_sample sample)
{
	static uint32_t network = 1;

	sample.service = error_service_key("web");
	sample.min_slow_ms = 1000;
	for (uint32_t i = 0; i < n; i++) {
		sample.network = network += 2;
		outcome_windows_add(windows, &sample, 1);
	}
}

static void warm_up(struct outcome_windows *windows)
{
	for (int second = 0; second < WATCH_S + ERROR_WINDOW_S; second++) {
		ADD(windows, second < WATCH_S, .kind = PAGE, .took_ms = 20);
		ADD(windows, second < WATCH_S, .kind = CART, .took_ms = 20);
		outcome_windows_advance(windows);
	}
}

static void failures_are_reported_for_one_window(void **state)
{
	(void)state;
	WINDOWS windows = { 0 };
	struct error_counts counts;

	ADD(&windows, 1, .result = OUTCOME_ERROR);
	for (int second = 0; second <= ERROR_WINDOW_S; second++) {
		assert_true(outcome_windows_count(&windows, "web", &counts));
		assert_int_equal(counts.all.failures, second < ERROR_WINDOW_S);
		assert_false(outcome_windows_count(&windows, "api", &counts));
		outcome_windows_advance(&windows);
	}
	for (int second = 0; second < 7 * 24 * 3600; second++)
		outcome_windows_advance(&windows);
	assert_null(windows.table);
}

static void cache_hits_do_not_dilute_failing_origins(void **state)
{
	(void)state;
	WINDOWS windows = { 0 };
	struct error_counts counts;

	ADD(&windows, 300, .class = OUTCOME_EDGE);
	ADD(&windows, 9, .result = OUTCOME_ERROR, .kind = PAGE);
	assert_true(outcome_windows_count(&windows, "web", &counts));
	assert_int_equal(counts.all.requests, 9);
}

static void another_edge_counts_the_failing_kind_for_a_while(void **state)
{
	(void)state;
	WINDOWS failing = { 0 };
	WINDOWS other = { 0 };
	struct error_report report = { .n_rows = 1 };
	struct error_counts counts;

	warm_up(&failing);
	warm_up(&other);
	ADD(&failing, 5, .result = OUTCOME_ERROR, .kind = CART);
	assert_true(outcome_windows_count(&failing, "web", report.rows));
	assert_false(outcome_windows_count(&other, "web", &counts));
	outcome_windows_watch(&other, &report);
	assert_true(outcome_windows_count(&other, "web", &counts)); /* it has had no request */
	assert_true(error_counts_valid(&counts));
	ADD(&other, 3, .kind = CART);
	ADD(&other, 4, .kind = PAGE);
	assert_true(outcome_windows_count(&other, "web", &counts));
	assert_int_equal(error_counts_group(&counts, CART).requests, 3);
	for (int second = 0; second < WATCH_S; second++)
		outcome_windows_advance(&other);
	assert_false(outcome_windows_count(&other, "web", &counts));
}

static void an_idle_edge_does_not_learn_the_4xx_of_another(void **state)
{
	(void)state;
	WINDOWS windows = { 0 };
	const struct error_report report = { .n_rows = 1,
					     .rows = { { error_service_key("web"), .all = { 9, 9 },
							 .groups = { { CART, { 9, 9 } } } } } };
	struct error_counts counts;

	outcome_windows_watch(&windows, &report);
	ADD(&windows, 9, .result = OUTCOME_REFUSED, .kind = CART);
	assert_true(outcome_windows_count(&windows, "web", &counts));
	assert_int_equal(counts.n_refused, 9);
}

static void an_idle_service_among_many_is_watched(void **state)
{
	(void)state;
	WINDOWS windows = { .n_services = 100 };
	const struct error_report report = { .n_rows = 1,
					     .rows = { { error_service_key("web"), .all = { 9, 9 },
							 .groups = { { CART, { 9, 9 } } } } } };
	struct error_counts counts;

	for (uint32_t service = 1; service < windows.n_services; service++)
		outcome_windows_add(&windows, &(struct outcome_sample){ .service = service }, 1);
	outcome_windows_watch(&windows, &report);
	ADD(&windows, 9, .result = OUTCOME_REFUSED, .kind = CART);
	assert_true(outcome_windows_count(&windows, "web", &counts));
	assert_int_equal(counts.n_refused, 9);
}

static void a_stalled_request_counts_once(void **state)
{
	(void)state;
	WINDOWS windows = { 0 };
	struct error_counts counts;

	warm_up(&windows);
	ADD(&windows, 5, .result = OUTCOME_STALLED, .kind = PAGE, .took_ms = 3000);
	ADD(&windows, 5, .kind = PAGE, .took_ms = 4000, .stalled_ms = 3000);
	assert_true(outcome_windows_count(&windows, "web", &counts));
	assert_int_equal(counts.all.requests, 5);
	assert_int_equal(counts.n_slow, 5);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(failures_are_reported_for_one_window),
		cmocka_unit_test(cache_hits_do_not_dilute_failing_origins),
		cmocka_unit_test(another_edge_counts_the_failing_kind_for_a_while),
		cmocka_unit_test(an_idle_edge_does_not_learn_the_4xx_of_another),
		cmocka_unit_test(an_idle_service_among_many_is_watched),
		cmocka_unit_test(a_stalled_request_counts_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
