/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/http1/h1_unsent.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "edge/http1/h1_unsent.h"

struct client {
	struct h1_unsent unsent;
	mono_t now;
	unsigned limit, n_changes;
};

/* The kernel reports a socket as writable when half of the limit is free. */
static void refill(struct client *client, unsigned n_times, int64_t bytes_per_s)
{
	for (unsigned i = 0; i < n_times; i++) {
		int64_t n = client->limit / 2;
		client->now.ns += n * 1000000000 / bytes_per_s;
		unsigned limit = h1_unsent_update(&client->unsent, client->now, (uint64_t)n, 0,
						  H1_UNSENT_SPLICED_BYTES);
		client->limit = limit ? limit : client->limit;
		client->n_changes += limit != 0;
	}
}

static void limit_follows_the_rate(void **state)
{
	struct client client = { .limit = H1_UNSENT_MIN_BYTES };

	(void)state;
	refill(&client, 1000, 800000);
	assert_int_equal(client.n_changes, 0);
	refill(&client, 1000, 40000000);
	assert_int_equal(client.limit, H1_UNSENT_SPLICED_BYTES);
	assert_int_equal(client.n_changes, 6);
	refill(&client, 20, 10000);
	assert_int_equal(client.limit, H1_UNSENT_MIN_BYTES);
}

static void lower_maximum_applies_at_once(void **state)
{
	struct client client = { .limit = H1_UNSENT_MIN_BYTES };

	(void)state;
	refill(&client, 1000, 1000000000);
	assert_int_equal(h1_unsent_update(&client.unsent, client.now, 1, 0, H1_UNSENT_COPIED_BYTES),
			 H1_UNSENT_COPIED_BYTES);
}

static void a_long_fast_path_overrides_the_maximum_while_it_needs_to(void **state)
{
	struct h1_unsent unsent = { 0 };
	const mono_t now = { 0 };

	(void)state;
	assert_int_equal(h1_unsent_update(&unsent, now, 1, 2 << 20, H1_UNSENT_COPIED_BYTES),
			 2 << 20);
	assert_int_equal(h1_unsent_update(&unsent, now, 1, 2 << 20, H1_UNSENT_COPIED_BYTES), 0);
	assert_int_equal(h1_unsent_update(&unsent, now, 1, 0, H1_UNSENT_COPIED_BYTES),
			 H1_UNSENT_MIN_BYTES);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(limit_follows_the_rate),
		cmocka_unit_test(lower_maximum_applies_at_once),
		cmocka_unit_test(a_long_fast_path_overrides_the_maximum_while_it_needs_to),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
