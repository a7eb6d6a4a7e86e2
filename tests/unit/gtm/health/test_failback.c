/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/health/failback.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { HALF_LIFE_MS = 300000 };
static const uint16_t steps[] = { 100, 500, ALL_PERMILLE };
static const struct failback_pace pace = { .wait_ms = 30000, .step_ms = 10000, .steps = steps };

static mono_t at_s(int64_t s)
{
	return mono_add_ms(MONO_ZERO, s * 1000);
}

static unsigned share_at(struct failback *failback, int64_t s)
{
	failback_pass(failback, &pace, at_s(s));
	return failback_share(failback);
}

static void clients_return_in_steps_after_the_wait(void **state)
{
	struct failback failback = { 0 };

	(void)state;
	failback_fail(&failback, 0, HALF_LIFE_MS, at_s(0));
	assert_int_equal(failback_left_ms(failback, &pace, at_s(5)), 50000);
	assert_int_equal(share_at(&failback, 5), 0);
	assert_int_equal(share_at(&failback, 34), 0);
	assert_int_equal(share_at(&failback, 35), 100);
	assert_int_equal(share_at(&failback, 45), 500);
	assert_int_equal(share_at(&failback, 55), ALL_PERMILLE);
	assert_int_equal(failback.state, FAILBACK_IN);
}

static void a_failure_never_raises_the_share_and_restarts_the_wait(void **state)
{
	struct failback failback = { 0 };

	(void)state;
	failback_fail(&failback, 200, HALF_LIFE_MS, at_s(0));
	assert_int_equal(share_at(&failback, 1), 200);
	failback_fail(&failback, 600, HALF_LIFE_MS, at_s(20));
	assert_int_equal(share_at(&failback, 21), 200);
	assert_int_equal(share_at(&failback, 50), 200);
	assert_int_equal(share_at(&failback, 51), 500);
}

static void each_separate_failure_adds_to_a_penalty_that_decays(void **state)
{
	struct failback failback = { 0 };

	(void)state;
	for (int i = 0; i < 3; i++)
		failback_fail(&failback, 0, HALF_LIFE_MS, at_s(0));
	assert_float_equal(failback_penalty(&failback, HALF_LIFE_MS, at_s(300)), 0.5, 0.001);
	for (int i = 0; i < 20; i++) {
		failback_pass(&failback, &pace, at_s(0));
		failback_fail(&failback, 0, HALF_LIFE_MS, at_s(0));
	}
	assert_float_equal(failback_penalty(&failback, HALF_LIFE_MS, at_s(0)), 8, 0.001);
	assert_float_equal(failback_penalty(&failback, 0, at_s(0)), 0, 0.001);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(clients_return_in_steps_after_the_wait),
		cmocka_unit_test(a_failure_never_raises_the_share_and_restarts_the_wait),
		cmocka_unit_test(each_separate_failure_adds_to_a_penalty_that_decays),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
