/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/filter/coder_pool: few coders for many bodies.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/filter/encoder_pool.h"

static void coder_that_was_given_back_is_the_next(void **state)
{
	struct coder_pool *pool;

	(void)state;
	assert_int_equal(coder_pool_new(64 << 20, &pool), 0);
	struct coder *gzip = coder_pool_take(pool, CODING_GZIP, 1);
	struct coder *br = coder_pool_take(pool, CODING_BR, 1);
	assert_non_null(gzip);
	assert_non_null(br);
	coder_pool_give(gzip);
	coder_pool_give(br);
	assert_ptr_equal(coder_pool_take(pool, CODING_GZIP, 1), gzip);
	struct coder *other = coder_pool_take(pool, CODING_BR, 2); /* of another level */
	assert_ptr_not_equal(other, br);
	coder_pool_give(other);
	coder_pool_give(gzip);
	coder_pool_free(pool);
}

static void there_are_no_more_than_the_memory_allows(void **state)
{
	struct coder *coders[64];
	struct coder_pool *pool;
	size_t n = 0;

	(void)state;
	assert_int_equal(coder_pool_new(4 << 20, &pool), 0);
	while (n < ARRAY_LEN(coders) && (coders[n] = coder_pool_take(pool, CODING_GZIP, 1)))
		n++;
	assert_in_range(n, 8, 16);
	coder_pool_give(coders[--n]);
	coders[n] = coder_pool_take(pool, CODING_GZIP, 1);
	assert_non_null(coders[n++]);
	coder_pool_set_max(pool, 0); /* a reload: what is out stays */
	while (n)
		coder_pool_give(coders[--n]);
	assert_null(coder_pool_take(pool, CODING_GZIP, 1));
	coder_pool_free(pool);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(coder_that_was_given_back_is_the_next),
		cmocka_unit_test(there_are_no_more_than_the_memory_allows),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
