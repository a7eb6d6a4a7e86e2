/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/filter/coder_pool: few coders for many bodies.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/filter/encoder.h"

static void coder_that_was_given_back_is_the_next(void **state)
{
	struct encoder_pool *pool;

	(void)state;
	assert_int_equal(encoder_pool_new(64 << 20, &pool), 0);
	struct encoder *gzip = encoder_pool_acquire(pool, CODING_GZIP, 1);
	struct encoder *br = encoder_pool_acquire(pool, CODING_BR, 1);
	assert_non_null(gzip);
	assert_non_null(br);
	encoder_pool_release(gzip);
	encoder_pool_release(br);
	assert_ptr_equal(encoder_pool_acquire(pool, CODING_GZIP, 1), gzip);
	struct encoder *other = encoder_pool_acquire(pool, CODING_BR, 2); /* of another level */
	assert_ptr_not_equal(other, br);
	encoder_pool_release(other);
	encoder_pool_release(gzip);
	encoder_pool_free(pool);
}

static void there_are_no_more_than_the_memory_allows(void **state)
{
	struct encoder *coders[64];
	struct encoder_pool *pool;
	size_t n = 0;

	(void)state;
	assert_int_equal(encoder_pool_new(4 << 20, &pool), 0);
	while (n < ARRAY_LEN(coders) && (coders[n] = encoder_pool_acquire(pool, CODING_GZIP, 1)))
		n++;
	assert_in_range(n, 8, 16);
	encoder_pool_release(coders[--n]);
	coders[n] = encoder_pool_acquire(pool, CODING_GZIP, 1);
	assert_non_null(coders[n++]);
	encoder_pool_set_max(pool, 0); /* a reload: what is out stays */
	while (n)
		encoder_pool_release(coders[--n]);
	assert_null(encoder_pool_acquire(pool, CODING_GZIP, 1));
	encoder_pool_free(pool);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(coder_that_was_given_back_is_the_next),
		cmocka_unit_test(there_are_no_more_than_the_memory_allows),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
