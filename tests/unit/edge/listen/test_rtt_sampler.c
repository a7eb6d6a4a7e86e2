/* SPDX-License-Identifier: Apache-2.0
 *
 * sampler: who is sampled when there are too many, and what counts as the path.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/unit/edge/listen/sampler_stage.h"

static struct sampler_stage stage;
static size_t n_busy, n_light;

static void on_samples(const struct rtt_sample *samples, size_t n, void *arg)
{
	(void)arg;
	for (size_t i = 0; i < n; i++)
		*(samples[i].net >> 40 == 0 ? &n_busy : &n_light) += samples[i].rtt_us > 0;
}

static int set_up(void **state)
{
	(void)state;
	n_busy = n_light = 0;
	stage_open(&stage, on_samples);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	stage_close(&stage);
	return 0;
}

static void turn(void)
{
	for (int i = 0; i < 4; i++)
		assert_true(loop_turn(stage.setup.loop, 5) >= 0);
}

static void a_busy_network_neither_breaks_the_budget_nor_starves_light_ones(void **state)
{
	mono_t from = mono_add_ms(mono_read(), -4000);

	(void)state;
	for (uint32_t i = 0; i < 80000; i++)
		stage_meet(&stage, i % 200 == 7 ? i : 0, mono_add_us(from, 50 * i));
	turn();
	assert_in_range(n_light, 370, 400);
	assert_in_range(n_busy + n_light, 4 * RTT_SAMPLER_PER_S, 5 * RTT_SAMPLER_PER_S);
}

static void a_connection_that_lasts_is_sampled_again(void **state)
{
	(void)state;
	stage_meet(&stage, 1, mono_add_ms(mono_read(), -RTT_SAMPLER_INTERVAL_S * MS_PER_S));
	turn();
	assert_int_equal(n_light, 2);
}

static void the_least_time_counts_unless_the_path_has_surely_grown(void **state)
{
	const struct conn_rtt late_acks = { 20000, 60000, 1000, 100, 0, 0 };
	const struct conn_rtt unsteady = { 20000, 200000, 50000, 100, 0, 0 };
	const struct conn_rtt young = { 20000, 200000, 1000, 3, 0, 0 };
	const struct conn_rtt grown = { 20000, 200000, 1000, 100, 0, 0 };

	(void)state;
	assert_int_equal(rtt_sampler_path_us(&late_acks), 20000);
	assert_int_equal(rtt_sampler_path_us(&unsteady), 20000);
	assert_int_equal(rtt_sampler_path_us(&young), 20000);
	assert_in_range(rtt_sampler_path_us(&grown), 150000, 200000);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			a_busy_network_neither_breaks_the_budget_nor_starves_light_ones, set_up,
			tear_down),
		cmocka_unit_test_setup_teardown(a_connection_that_lasts_is_sampled_again, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(
			the_least_time_counts_unless_the_path_has_surely_grown, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
