/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/balance/breaker: when an origin has too much of us.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/balance/circuit_breaker_limits.h"

static void each_limit_counts_by_itself_and_none_is_no_limit(void **state)
{
	static const struct {
		struct pool_breaker_conf conf;
		uint32_t n_busy, n_retries, n_connections, n_connecting;
		bool is_retry;
		enum breaker for_request, for_connection;
	} rows[] = {
		{ { .set = true }, 99, 99, 99, 99, true, BREAKER_CLOSED, BREAKER_CLOSED },
		/* The request that asks is among those in hand. */
		{ { .requests = 2 }, 2, 0, 0, 0, false, BREAKER_CLOSED, BREAKER_CLOSED },
		{ { .requests = 2 }, 3, 0, 0, 0, false, BREAKER_REQUESTS, BREAKER_CLOSED },
		{ { .retries = 1 }, 9, 1, 0, 0, false, BREAKER_CLOSED, BREAKER_CLOSED },
		{ { .retries = 1 }, 9, 1, 0, 0, true, BREAKER_RETRIES, BREAKER_CLOSED },
		{ { .connections = 3 }, 9, 0, 2, 2, false, BREAKER_CLOSED, BREAKER_CLOSED },
		{ { .connections = 3 }, 9, 0, 3, 0, false, BREAKER_CLOSED, BREAKER_CONNECTIONS },
		{ { .connecting = 1 }, 9, 0, 9, 1, false, BREAKER_CLOSED, BREAKER_CONNECTING },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct origin_stats *stats = origin_stats_new(1);
		assert_non_null(stats);
		atomic_store(&stats->n_busy, rows[i].n_busy);
		atomic_store(&stats->n_retries, rows[i].n_retries);
		atomic_store(&stats->n_connections, rows[i].n_connections);
		atomic_store(&stats->n_connecting, rows[i].n_connecting);
		if (breaker_for_request(&rows[i].conf, stats, rows[i].is_retry) !=
			    rows[i].for_request ||
		    breaker_for_connection(&rows[i].conf, stats) != rows[i].for_connection)
			fail_msg("row %zu", i);
		origin_stats_unref(stats);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_limit_counts_by_itself_and_none_is_no_limit),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
