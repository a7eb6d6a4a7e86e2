/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/route/split: who gets which pool, and how many.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/exchange/route/traffic_split.h"

static void each_pool_has_its_share_of_the_line(void **state)
{
	static const struct {
		uint32_t weights[3];
		uint32_t n[3]; /* points of each */
	} rows[] = {
		{ { 95, 5, 0 }, { 950000, 50000, 0 } },
		{ { 1, 1, 1 }, { 333334, 333333, 333333 } },
		{ { 0, 999999, 1 }, { 0, 999999, 1 } },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct split_part_conf parts[3];
		const struct split_conf split = { .parts = parts, .n_parts = 3 };
		uint32_t n[3] = { 0 };
		for (size_t j = 0; j < 3; j++)
			parts[j].weight = rows[i].weights[j];
		for (uint32_t point = 0; point < SPLIT_POINTS; point++)
			n[split_choose(&split, point)]++;
		assert_memory_equal(n, rows[i].n, sizeof(n));
	}
}

static void clients_fall_evenly_and_each_service_anew(void **state)
{
	enum { N_CLIENTS = 100000, TENTH = SPLIT_POINTS / 10 };
	unsigned n[10] = { 0 }, n_both = 0;

	(void)state;
	for (uint32_t client = 0; client < N_CLIENTS; client++) {
		struct span key = span_of(&client, sizeof(client));
		uint32_t point = split_point_of(key, 1);
		assert_int_equal(point, split_point_of(key, 1));
		n[point / TENTH]++;
		n_both += point < TENTH && split_point_of(key, 2) < TENTH;
	}
	for (size_t i = 0; i < 10; i++)
		assert_in_range(n[i], 9500, 10500);
	assert_in_range(n_both, 800, 1200);
}

static void who_was_in_a_growing_part_stays(void **state)
{
	struct split_part_conf before[] = { { "a", 95 }, { "b", 5 } },
			       after[] = { { "a", 80 }, { "b", 20 } };
	const struct split_conf small = { .parts = before, .n_parts = 2 },
				large = { .parts = after, .n_parts = 2 };

	(void)state;
	for (uint32_t point = 0; point < SPLIT_POINTS; point += 7)
		assert_true(split_choose(&small, point) <= split_choose(&large, point));
}

static void cookie_holds_a_point(void **state)
{
	uint32_t point = 7;

	(void)state;
	assert_true(split_point_parse(SPAN_LIT("999999"), &point) && point == 999999);
	assert_true(split_point_parse(SPAN_LIT("000000"), &point) && point == 0);
	assert_false(split_point_parse(SPAN_LIT("1000000"), &point));
	assert_false(split_point_parse(SPAN_LIT(""), &point));
	assert_false(split_point_parse(SPAN_LIT("-1"), &point));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_pool_has_its_share_of_the_line),
		cmocka_unit_test(clients_fall_evenly_and_each_service_anew),
		cmocka_unit_test(who_was_in_a_growing_part_stays),
		cmocka_unit_test(cookie_holds_a_point),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
