/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_table: what it says of a network, when it says it, and who keeps his place.
 */
#include "tests/unit/cluster/fixture.h"

#include "cluster/latency/rtt_table.h"

static struct rtt_table *table;
static struct digest_row last; /* that was news */

static int set_up(void **state)
{
	(void)state;
	return rtt_table_new(RTT_TABLE_EDGE_BYTES, 7, &table);
}

static int tear_down(void **state)
{
	(void)state;
	rtt_table_free(table);
	return 0;
}

static net_key net(uint64_t number)
{
	return net_widen(number << 40, NET_NARROW);
}

static mono_t at(int64_t s)
{
	return mono_add_ms(MONO_ZERO, s * MS_PER_S);
}

/* How much news it has made. */
static unsigned add(uint32_t number, uint32_t rtt_ms, unsigned times, int64_t s)
{
	unsigned n = 0;

	while (times-- > 0) {
		rtt_table_add(table, net(number), rtt_ms * 1000, at(s));
		while (rtt_table_next_change(table, at(s), &last))
			n++;
	}
	return n;
}

static size_t n_held(enum net_width width, uint32_t from, uint32_t end)
{
	struct rtt_cursor mark = { 0 };
	struct digest_row row;
	size_t n = 0;

	while (rtt_table_read(table, &mark, at(0), 1, &row))
		n += net_width_of(row.net) == width && row.net >> 40 >= from && row.net >> 40 < end;
	return n;
}

static void outliers_move_neither_median_nor_spread(void **state)
{
	(void)state;
	add(1, 3000, 3, 0);
	add(1, 40, 5, 0);
	add(1, 50, 4, 0);
	add(1, 60, 4, 0);
	assert_in_range(last.rtt_us, 48000, 52000);
	assert_in_range(last.spread_us, 8000, 16000);
	assert_int_equal(last.n_samples, 16);
}

static void a_steady_network_is_news_when_its_samples_double_and_each_hour(void **state)
{
	unsigned n = 0;

	(void)state;
	for (int s = 0; s < 3600; s++)
		n += add(1, s < 1800 ? 50 : 54, 1, s);
	assert_int_equal(n, 8);
	assert_int_equal(add(1, 50, 5, 3600), 1);
}

static void another_path_shows_within_a_minute_and_a_burst_does_not(void **state)
{
	(void)state;
	add(1, 50, 1000, 0);
	assert_int_equal(add(1, 200, 1000, 4), 0);
	for (int s = 5; s < 60; s++)
		add(1, 20, 1, s);
	assert_in_range(last.rtt_us, 19000, 21000);
}

static void yesterdays_samples_count_little(void **state)
{
	(void)state;
	add(1, 50, 100, 0);
	add(1, 90, 1, 86400);
	assert_in_range(last.rtt_us, 86000, 94000);
	assert_int_equal(last.n_samples, 2);
}

static void it_holds_a_hundred_thousand_also_in_a_flood_of_light_ones(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 100000; i++)
		add(i, 50, 2, 0);
	assert_in_range(n_held(NET_NARROW, 0, 100000), 99900, 100000);
	for (uint32_t i = 200000; i < 500000; i++)
		add(i, 80, 1, i / 1000);
	assert_in_range(n_held(NET_NARROW, 0, 100000), 90000, 100000);
	assert_true(n_held(NET_WIDE, 200000, 500000) > 1000);
	assert_true(n_held(NET_WIDEST, 200000, 500000) > 100);
}

static void a_new_network_has_its_minute_among_heavier_ones(void **state)
{
	tear_down(state);
	assert_int_equal(rtt_table_new(RTT_TABLE_MIN_BYTES, 7, &table), 0);
	for (uint32_t i = 1; i < 1000; i++)
		add(i, 50, 8, 0);
	add(0, 50, 1, 1000);
	for (uint32_t i = 1000; i < 2000; i++)
		add(i, 50, 8, 1060);
	assert_int_equal(n_held(NET_NARROW, 0, 1), 1);
}

static void a_row_that_is_merged_comes_out_as_it_was_unless_it_is_outdated(void **state)
{
	const struct digest_row row = {
		net(1), digest_step_us(60), digest_spread_us(60, 3), 32, 500, PATH_UNKNOWN, 0
	};
	const struct digest_row older = { net(1), 5000, 0, 128, 5000, PATH_UNKNOWN, 0 };

	(void)state;
	rtt_table_merge(table, &row, at(1));
	rtt_table_merge(table, &older, at(1));
	assert_true(rtt_table_next_change(table, at(1), &last));
	assert_memory_equal(&last, &row, sizeof(row));
}

static void a_reader_misses_nothing_that_changes_behind_him(void **state)
{
	struct rtt_cursor mark = { 0 };
	struct digest_row first, rows[8];

	(void)state;
	for (uint32_t i = 0; i < 4; i++)
		add(i, 50, 1, 0);
	assert_int_equal(rtt_table_read(table, &mark, at(0), 1, &first), 1);
	add((uint32_t)(first.net >> 40), 50, 1, 0);
	assert_int_equal(rtt_table_read(table, &mark, at(0), 8, rows), 3);
	assert_int_equal(rtt_table_read(table, &mark, at(9), 8, rows), 1);
	assert_true(rows[0].net == first.net && rows[0].n_samples == 2 && rows[0].age_s == 9);
	assert_int_equal(rtt_table_read(table, &mark, at(9), 8, rows), 0);
	mark = (struct rtt_cursor){ .slot = UINT32_MAX };
	assert_int_equal(rtt_table_read(table, &mark, at(9), 8, rows), 0);
}

/* As a speaker merges the rows of one answer: news is looked for behind the last. */
static void who_has_to_go_before_he_was_told_of_leaves_his_own_time(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 200000; i++) {
		const struct digest_row row = {
			.net = net(i), .rtt_us = 50000, .n_samples = 1, .age_s = 600
		};

		rtt_table_merge(table, &row, at(1000));
	}
	while (rtt_table_next_change(table, at(1000), &last))
		assert_in_range(last.rtt_us, 47000, 53000);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(outliers_move_neither_median_nor_spread, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(
			a_steady_network_is_news_when_its_samples_double_and_each_hour, set_up,
			tear_down),
		cmocka_unit_test_setup_teardown(
			another_path_shows_within_a_minute_and_a_burst_does_not, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			who_has_to_go_before_he_was_told_of_leaves_his_own_time, set_up, tear_down),
		cmocka_unit_test_setup_teardown(yesterdays_samples_count_little, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			it_holds_a_hundred_thousand_also_in_a_flood_of_light_ones, set_up,
			tear_down),
		cmocka_unit_test_setup_teardown(a_new_network_has_its_minute_among_heavier_ones,
						set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			a_row_that_is_merged_comes_out_as_it_was_unless_it_is_outdated, set_up,
			tear_down),
		cmocka_unit_test_setup_teardown(a_reader_misses_nothing_that_changes_behind_him,
						set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
