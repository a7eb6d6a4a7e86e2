/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of core/event/sampler.
 */
#include "core/event/sampler.h"

#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/obj.h"

enum { N_KEYS = 3 };

static struct loop *loop;
static struct sampler sampler;
static size_t n_wanted;

static int start(void **state)
{
	(void)state;
	n_wanted = 0;
	return loop_new("test", &loop) || sampler_init(&sampler, loop, sizeof(uint32_t), 1);
}

static int stop(void **state)
{
	(void)state;
	sampler_fini(&sampler);
	loop_free(loop);
	return 0;
}

static void offer(uint32_t key, size_t n)
{
	while (n-- > 0) {
		if (!sampler_wants(&sampler, key))
			continue;
		n_wanted++;
		sampler_add(&sampler, key, span_of(&key, sizeof(key)));
	}
}

static double estimate(uint32_t wanted, int64_t later_s)
{
	CLEANUP(buf_fini) struct buf copy;
	double sum = 0, weight;
	uint32_t key;

	buf_init(&copy, SIZE_MAX);
	sampler_copy(&sampler, mono_add_ms(mono_read(), later_s * MS_PER_S), &copy);
	for (struct span rest = buf_span(&copy); sampler_next(&rest, &key, &weight);) {
		MUST(key < N_KEYS);
		sum += key == wanted ? weight : 0;
	}
	return sum;
}

static void light_traffic_is_counted_exactly_until_it_expires(void **state)
{
	(void)state;
	offer(0, 41);
	offer(1, 59);
	assert_true(sampler_wants(&sampler, 2));
	sampler_add(&sampler, 2, SPAN_NONE);
	assert_int_equal((int)estimate(0, 0), 41);
	assert_int_equal((int)estimate(1, SAMPLER_WINDOW_S / 2), 59);
	assert_true(estimate(2, 0) <= 0);
	assert_true(estimate(1, SAMPLER_WINDOW_S + 1) <= 0);
}

static void heavy_traffic_keeps_its_shares_and_a_rare_key(void **state)
{
	(void)state;
	offer(0, 300000);
	offer(2, 1);
	offer(1, 700000);
	assert_in_range((int)estimate(0, 0), 240000, 360000);
	assert_in_range((int)estimate(1, 0), 640000, 760000);
	assert_true(estimate(2, 0) > 0);
	assert_in_range(n_wanted, SAMPLER_RESERVOIR, 10 * SAMPLER_RESERVOIR);
}

static void zeroed_sampler_wants_nothing(void **state)
{
	(void)state;
	sampler_fini(&sampler);
	offer(0, 100000);
	assert_int_equal(n_wanted, 0);
	assert_true(estimate(0, 0) <= 0);
}

static void *read_repeatedly(void *arg)
{
	for (int i = 0; i < 100; i++)
		(void)estimate(0, 0);
	return arg;
}

static void sampling_continues_after_a_concurrent_reader(void **state)
{
	pthread_t reader;

	(void)state;
	assert_int_equal(pthread_create(&reader, NULL, read_repeatedly, NULL), 0);
	offer(0, 500000);
	assert_int_equal(pthread_join(reader, NULL), 0);
	offer(1, 500000);
	assert_in_range((int)estimate(1, 0), 350000, 650000);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(light_traffic_is_counted_exactly_until_it_expires,
						start, stop),
		cmocka_unit_test_setup_teardown(heavy_traffic_keeps_its_shares_and_a_rare_key,
						start, stop),
		cmocka_unit_test_setup_teardown(zeroed_sampler_wants_nothing, start, stop),
		cmocka_unit_test_setup_teardown(sampling_continues_after_a_concurrent_reader, start,
						stop),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
