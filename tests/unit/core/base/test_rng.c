/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of core/rng.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/rng.h"

static void same_seed_gives_the_same_numbers_for_ever(void **state)
{
	/* Made once; a change of these breaks every recorded simulation. */
	static const uint64_t golden[] = { UINT64_C(0x15780b2e0c2ec716),
					   UINT64_C(0x6104d9866d113a7e),
					   UINT64_C(0xae17533239e499a1) };
	struct rng a, b;

	(void)state;
	rng_seed(&a, 42);
	rng_seed(&b, 42);
	for (int i = 0; i < 3; i++) {
		uint64_t value = rng_u64(&a);
		assert_int_equal(value, golden[i]);
		assert_int_equal(value, rng_u64(&b));
	}
}

static void other_seeds_give_other_numbers(void **state)
{
	struct rng a, b;

	(void)state;
	rng_seed(&a, 0);
	rng_seed(&b, 1);
	assert_int_not_equal(rng_u64(&a), rng_u64(&b));
	rng_seed_os(&a);
	rng_seed_os(&b);
	assert_int_not_equal(rng_u64(&a), rng_u64(&b));
}

static void below_is_even_and_stays_below(void **state)
{
	enum { N_BINS = 7, N_DRAWS = 70000 };
	unsigned bins[N_BINS] = { 0 };
	struct rng rng;

	(void)state;
	rng_seed(&rng, 7);
	for (int i = 0; i < N_DRAWS; i++) {
		uint64_t bin = rng_below(&rng, N_BINS);
		assert_in_range(bin, 0, N_BINS - 1);
		bins[bin]++;
	}
	for (int i = 0; i < N_BINS; i++)
		assert_in_range(bins[i], 9600, 10400);
	assert_int_equal(rng_below(&rng, 1), 0);
	for (int i = 0; i < 100; i++)
		assert_true(rng_below(&rng, UINT64_MAX) < UINT64_MAX);
}

static void unit_is_from_zero_to_less_than_one(void **state)
{
	struct rng rng;
	double sum = 0;

	(void)state;
	rng_seed(&rng, 7);
	for (int i = 0; i < 10000; i++) {
		double unit = rng_unit(&rng);
		assert_true(unit >= 0 && unit < 1);
		sum += unit;
	}
	assert_true(sum > 4900 && sum < 5100);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(same_seed_gives_the_same_numbers_for_ever),
		cmocka_unit_test(other_seeds_give_other_numbers),
		cmocka_unit_test(below_is_even_and_stays_below),
		cmocka_unit_test(unit_is_from_zero_to_less_than_one),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
