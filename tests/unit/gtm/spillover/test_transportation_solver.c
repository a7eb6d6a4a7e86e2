/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/spillover/transportation_solver.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "core/base/rng.h"

enum { MAX_SOURCES = 40, MAX_SINKS = TRANSPORTATION_MAX_SINKS };

/* A feasible solution is optimal if no cycle of moves lowers its cost (Bellman-Ford). */
static bool has_cheaper_cycle(const struct transportation *problem, const uint32_t *amounts)
{
	int64_t distance[MAX_SINKS] = { 0 };
	bool has_changed = true;

	for (size_t round = 0; has_changed && round <= problem->n_sinks; round++) {
		has_changed = false;
		for (size_t i = 0; i < problem->n_sinks * problem->n_sources; i++) {
			const int32_t *costs =
				problem->costs + i % problem->n_sources * problem->n_sinks;
			size_t from = i / problem->n_sources;

			for (size_t to = 0; amounts[i] && to < problem->n_sinks; to++) {
				int64_t length = distance[from] + costs[to] - costs[from];

				has_changed |= length < distance[to];
				distance[to] = MIN(distance[to], length);
			}
		}
	}
	return has_changed;
}

static void check_random_problem(struct rng *rng, size_t n_sinks, uint64_t n_costs)
{
	uint32_t supplies[MAX_SOURCES] = { 0 }, quotas[MAX_SINKS] = { 0 },
		 amounts[MAX_SOURCES * MAX_SINKS];
	int32_t costs[MAX_SOURCES * MAX_SINKS] = { 0 };
	size_t n = 1 + rng_below(rng, MAX_SOURCES);
	const struct transportation problem = { n, n_sinks, supplies, quotas, costs };

	for (size_t i = 0; i < 2 * n; i++) {
		uint32_t amount = (uint32_t)rng_below(rng, 1 << 24);

		supplies[rng_below(rng, n)] += amount;
		quotas[rng_below(rng, n_sinks)] += amount;
	}
	for (size_t i = 0; i < n * n_sinks; i++)
		costs[i] = (int32_t)rng_below(rng, n_costs);
	transportation_solve(&problem, amounts);
	assert_false(has_cheaper_cycle(&problem, amounts));
	for (size_t i = 0; i < n * n_sinks; i++) {
		assert_true(amounts[i] <= supplies[i % n] && amounts[i] <= quotas[i / n]);
		supplies[i % n] -= amounts[i];
		quotas[i / n] -= amounts[i];
	}
	for (size_t i = 0; i < n; i++)
		assert_int_equal(supplies[i], 0);
}

static void random_problems_are_solved_optimally(void **state)
{
	(void)state;
	struct rng rng;

	rng_seed(&rng, 1);
	for (size_t n_sinks = 1; n_sinks <= MAX_SINKS; n_sinks++) {
		check_random_problem(&rng, n_sinks, 1 << 24);
		check_random_problem(&rng, n_sinks, 3); /* many ties */
	}
}

static void supply_above_the_quotas_stays_at_the_cheapest_sink(void **state)
{
	(void)state;
	uint32_t amounts[2];

	transportation_solve(&(struct transportation){ 1, 2, (uint32_t[]){ 10 },
						       (uint32_t[]){ 3, 4 }, (int32_t[]){ 9, 1 } },
			     amounts);
	assert_int_equal(amounts[0], 3);
	assert_int_equal(amounts[1], 7);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(random_problems_are_solved_optimally),
		cmocka_unit_test(supply_above_the_quotas_stays_at_the_cheapest_sink),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
