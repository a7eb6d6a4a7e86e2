/* SPDX-License-Identifier: Apache-2.0
 *
 * repeat_budget: an edge's budget for repeats that fail too.
 */
#include "edge/outcome/repeat_budget.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "edge/outcome/outcome_recorder.h"

enum { MAX_WORKERS = 64 };

/* Its workers take the requests in turn. */
struct edge {
	struct repeat_budget budget;
	struct outcome_rate rates[MAX_WORKERS];
	size_t n_workers, worker;
	uint32_t second;
};

static void add_request(struct edge *edge, uint32_t second)
{
	edge->worker = (edge->worker + 1) % edge->n_workers;
	edge->second = second;
	uint32_t n_past = outcome_rate_add(&edge->rates[edge->worker], second);

	if (n_past)
		repeat_budget_earn(&edge->budget, n_past, second);
}

static bool allows_repeat(const struct edge *edge, bool has_worked)
{
	return repeat_budget_allows(&edge->budget, edge->rates[edge->worker].n, has_worked);
}

/* Every request fails, and so does every repeat. Returns the number of repeats. */
static int fail_everywhere(struct edge *edge, int seconds, int rps, bool has_worked)
{
	int n = 0;

	for (uint32_t second = edge->second + 1; seconds > 0; seconds--, second++) {
		for (int i = 0; i < rps; i++) {
			add_request(edge, second);
			if (!allows_repeat(edge, has_worked))
				continue;
			repeat_budget_add_failure(&edge->budget, has_worked);
			n++;
		}
	}
	return n;
}

static void a_fault_everywhere_adds_at_most_a_tenth_to_the_load(void **state)
{
	(void)state;
	for (size_t n_workers = 1; n_workers <= MAX_WORKERS; n_workers *= 4) {
		for (int rps = 1; rps <= 1000; rps *= 10) {
			struct edge edge = { .n_workers = n_workers };
			int n = fail_everywhere(&edge, 100, rps, true);

			assert_in_range(n, rps, 100 * rps / 10);
		}
	}
}

static void a_few_errors_everywhere_leave_repeats_for_all_workers(void **state)
{
	(void)state;
	enum { RPS = 10000, ONE_IN = 101 };
	struct edge edge = { .n_workers = MAX_WORKERS };

	for (uint32_t i = 0; i < 20 * RPS; i++) {
		add_request(&edge, 1 + i / RPS);
		if (i < 3 * RPS || i % ONE_IN)
			continue;
		assert_true(allows_repeat(&edge, true));
		repeat_budget_add_failure(&edge.budget, true);
	}
}

static void a_quiet_time_saves_up_no_repeats(void **state)
{
	(void)state;
	struct edge edge = { .n_workers = 1 };

	for (uint32_t i = 0; i < 100 * 1000; i++)
		add_request(&edge, i / 100);
	assert_true(allows_repeat(&edge, true));
	assert_in_range(fail_everywhere(&edge, 3, 100, true), 1, 30);
}

static void a_scanner_does_not_use_up_the_budget_of_users(void **state)
{
	(void)state;
	struct edge edge = { .n_workers = 1 };

	fail_everywhere(&edge, 10, 100, false);
	assert_false(allows_repeat(&edge, false));
	assert_true(allows_repeat(&edge, true));
}

static void repeats_that_fail_slowly_stay_within_a_tenth_too(void **state)
{
	(void)state;
	enum { RPS = 100, TAKES_S = 3, SECONDS = 600 };
	static bool is_repeated[SECONDS * RPS];
	struct edge edge = { .n_workers = 1 };
	int n = 0;

	for (uint32_t i = 0; i < SECONDS * RPS; i++) {
		add_request(&edge, i / RPS);
		if (i >= TAKES_S * RPS && is_repeated[i - TAKES_S * RPS])
			repeat_budget_add_failure(&edge.budget, true);
		is_repeated[i] = allows_repeat(&edge, true);
		n += is_repeated[i];
	}
	assert_in_range(n, 1, SECONDS * RPS / 10);
}

static void failures_at_a_peak_do_not_end_repeats_for_the_night(void **state)
{
	(void)state;
	struct edge edge = { .n_workers = 1 };

	for (int i = 0; i < 3000; i++) {
		add_request(&edge, 1);
		repeat_budget_add_failure(&edge.budget, true);
	}
	for (uint32_t second = 2; second < 120; second++)
		add_request(&edge, second);
	assert_true(allows_repeat(&edge, true));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_fault_everywhere_adds_at_most_a_tenth_to_the_load),
		cmocka_unit_test(a_few_errors_everywhere_leave_repeats_for_all_workers),
		cmocka_unit_test(a_quiet_time_saves_up_no_repeats),
		cmocka_unit_test(a_scanner_does_not_use_up_the_budget_of_users),
		cmocka_unit_test(repeats_that_fail_slowly_stay_within_a_tenth_too),
		cmocka_unit_test(failures_at_a_peak_do_not_end_repeats_for_the_night),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
