/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of gtm/transport/coalesce.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "gtm/transport/coalesce.h"

enum { CYCLE_US = 150, RUN_US = 2000000 };

/* A query arrives every `gap_us`, and `n_per_sleep` arrive during a sleep. Returns the percentage
 * of the time that was spent in cycles with a sleep. */
static int64_t percent_asleep(struct coalesce *coalesce, int64_t gap_us, unsigned n_per_sleep)
{
	mono_t start = mono_add_ms(coalesce->window_start, 50);
	int64_t asleep_us = 0;
	bool sleeps = false;

	for (int64_t us = 0; us < RUN_US; us += sleeps ? CYCLE_US : gap_us) {
		sleeps = coalesce_count(coalesce, mono_add_us(start, us), sleeps ? n_per_sleep : 1);
		asleep_us += sleeps ? CYCLE_US : 0;
	}
	return asleep_us * 100 / RUN_US;
}

static void only_frequent_queries_are_coalesced(void **state)
{
	(void)state;
	struct coalesce coalesce = { .n_queries = 0 };

	assert_int_equal(percent_asleep(&coalesce, 100, 1), 0);
	assert_in_range(percent_asleep(&coalesce, 50, 3), 99, 100);
	assert_in_range(percent_asleep(&coalesce, 50, 3), 99, 100); /* after a pause */
	assert_int_equal(percent_asleep(&coalesce, 100, 1), 0);
}

static void clients_that_wait_for_responses_are_rarely_delayed(void **state)
{
	(void)state;
	for (unsigned n_clients = 1; n_clients <= 8; n_clients *= 2) {
		struct coalesce coalesce = { .n_queries = 0 };

		assert_in_range(percent_asleep(&coalesce, 40 / n_clients, n_clients), 1, 5);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_frequent_queries_are_coalesced),
		cmocka_unit_test(clients_that_wait_for_responses_are_rarely_delayed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
