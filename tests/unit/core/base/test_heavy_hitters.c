/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of core/base/heavy_hitters.
 */
#include "core/base/heavy_hitters.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "core/base/rng.h"

enum { N_KEYS = 1000000, N_REQUESTS = 500000, N_TOP = 10 };

static struct heavy_hitters hitters;

static struct heavy_hitter *add(uint32_t key, double weight)
{
	return heavy_hitters_add(&hitters, span_of(&key, sizeof(key)), weight);
}

/* The heavy keys first appear when the sketch is full of others. */
static void top_ten_of_a_zipf_trace_with_a_million_keys_are_right(void **state)
{
	CLEANUP(free_drop) uint32_t *counts = calloc(N_KEYS + 1, sizeof(*counts));
	uint32_t least = UINT32_MAX;
	struct rng rng;

	(void)state;
	rng_seed(&rng, 1);
	for (uint32_t i = 0; i < N_REQUESTS; i++) {
		uint32_t rank = i < 20000 ? N_KEYS - i : (uint32_t)pow(N_KEYS, rng_unit(&rng));

		counts[rank]++;
		add(rank, 1)->sums[0]++;
	}
	for (uint32_t rank = 1; rank <= N_TOP; rank++) {
		assert_in_range(add(rank, 0)->sums[0], counts[rank] * 0.99, counts[rank]);
		least = MIN(least, (uint32_t)add(rank, 0)->sums[0]);
	}
	size_t n_above = 0;
	for (size_t i = 0; i < hitters.n; i++)
		n_above += hitters.all[i].sums[0] >= least;
	assert_int_equal(n_above, N_TOP);
	assert_int_equal(hitters.n, HEAVY_HITTERS_MAX);
	heavy_hitters_clear(&hitters);
}

static void decayed_key_gives_way_and_no_weight_adds_none(void **state)
{
	(void)state;
	add(0, 1000)->sums[0] = 1000;
	assert_null(add(1, 0));
	heavy_hitters_decay(&hitters, 0.0005);
	assert_float_equal(add(0, 0)->sums[0], 0.5, 1e-6);
	for (uint32_t key = 1; key <= HEAVY_HITTERS_MAX; key++)
		add(key, 1);
	assert_null(add(0, 0));
	heavy_hitters_clear(&hitters);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(top_ten_of_a_zipf_trace_with_a_million_keys_are_right),
		cmocka_unit_test(decayed_key_gives_way_and_no_weight_adds_none),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
