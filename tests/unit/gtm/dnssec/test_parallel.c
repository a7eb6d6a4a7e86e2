/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/dnssec/parallel.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>

#include <cmocka.h>

enum { MANY = 5000 };

static int count(void *arg, size_t i, struct parallel_scratch *scratch)
{
	_Atomic int *counts = arg;

	assert_non_null(arena_take(&scratch->arena, 8));
	counts[i]++;
	return 0;
}

static void each_is_done_once(void **state)
{
	(void)state;
	static _Atomic int counts[MANY];

	assert_int_equal(parallel_for(0, count, counts, NULL), 0);
	assert_int_equal(parallel_for(MANY, count, counts, NULL), 0);
	assert_int_equal(parallel_for(3, count, counts, NULL), 0); /* by this thread alone */
	for (size_t i = 0; i < MANY; i++)
		assert_int_equal(counts[i], i < 3 ? 2 : 1);
}

static int break_at_700(void *arg, size_t i, struct parallel_scratch *scratch)
{
	(void)arg;
	(void)scratch;
	return i == 700 ? -EIO : 0;
}

static void an_error_comes_back(void **state)
{
	(void)state;
	assert_int_equal(parallel_for(MANY, break_at_700, NULL, NULL), -EIO);
}

static int stop_at_700(void *arg, size_t i, struct parallel_scratch *scratch)
{
	(void)scratch;
	if (i == 700)
		*(_Atomic bool *)arg = true;
	return 0;
}

static void who_is_not_waited_for_any_more_gives_up(void **state)
{
	(void)state;
	_Atomic bool stop = false;

	assert_int_equal(parallel_for(MANY, stop_at_700, &stop, &stop), -ECANCELED);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_is_done_once),
		cmocka_unit_test(an_error_comes_back),
		cmocka_unit_test(who_is_not_waited_for_any_more_gives_up),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
