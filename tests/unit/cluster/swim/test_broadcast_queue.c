/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/cluster/swim/core_fixture.h"

#include "cluster/swim/broadcast_queue.h"

struct visit {
	size_t max;
	struct broadcast *seen[16];
	size_t n;
};

static enum broadcast_result take(void *arg, struct broadcast *item)
{
	struct visit *visit = arg;

	if (visit->n == visit->max)
		return BROADCAST_FULL;
	visit->seen[visit->n++] = item;
	return BROADCAST_SENT;
}

static enum broadcast_result pass_over(void *arg, struct broadcast *item)
{
	(void)item;
	++*(size_t *)arg;
	return BROADCAST_SKIPPED;
}

static void newest_and_least_told_comes_first(void **state)
{
	(void)state;
	struct broadcast_queue spread;
	struct broadcast items[3] = { 0 };
	struct visit first = { .max = 1 }, second = { .max = 3 };

	broadcast_init(&spread);
	for (size_t i = 0; i < 3; i++)
		broadcast_add(&spread, &items[i]);
	broadcast_select(&spread, 4, 100, take, &first);
	assert_ptr_equal(first.seen[0], &items[2]);
	broadcast_select(&spread, 4, 100, take, &second);
	assert_ptr_equal(second.seen[0], &items[1]);
	assert_ptr_equal(second.seen[1], &items[0]);
	assert_ptr_equal(second.seen[2], &items[2]);
}

static void told_often_enough_it_leaves(void **state)
{
	(void)state;
	struct broadcast_queue spread;
	struct broadcast item = { 0 };
	struct visit visit = { .max = 16 };

	broadcast_init(&spread);
	broadcast_add(&spread, &item);
	for (size_t i = 0; i < 5; i++)
		broadcast_select(&spread, 3, 100, take, &visit);
	assert_int_equal(visit.n, 3);
	assert_int_equal(spread.n, 0);
	assert_null(item.queue);
}

static void new_again_begins_anew(void **state)
{
	(void)state;
	struct broadcast_queue spread;
	struct broadcast item = { 0 };
	struct visit visit = { .max = 16 };

	broadcast_init(&spread);
	broadcast_add(&spread, &item);
	broadcast_select(&spread, 3, 100, take, &visit);
	broadcast_add(&spread, &item);
	assert_int_equal(spread.n, 1);
	assert_int_equal(item.n_sent, 0);
	broadcast_remove(&item);
	broadcast_remove(&item);
	assert_int_equal(spread.n, 0);
}

static void a_visit_looks_at_so_many_and_no_more(void **state)
{
	(void)state;
	struct broadcast_queue spread;
	struct broadcast items[8] = { 0 };
	size_t n_looked = 0;

	broadcast_init(&spread);
	for (size_t i = 0; i < 8; i++)
		broadcast_add(&spread, &items[i]);
	broadcast_select(&spread, 3, 5, pass_over, &n_looked);
	assert_int_equal(n_looked, 5);
	assert_int_equal(spread.n, 8);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(newest_and_least_told_comes_first),
		cmocka_unit_test(told_often_enough_it_leaves),
		cmocka_unit_test(new_again_begins_anew),
		cmocka_unit_test(a_visit_looks_at_so_many_and_no_more),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
