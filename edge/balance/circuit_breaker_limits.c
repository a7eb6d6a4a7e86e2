/* SPDX-License-Identifier: Apache-2.0
 *
 * circuit_breaker_limits: checking and counting are separate steps, so concurrent workers may
 * exceed a limit by one each. The limits protect against floods and are not exact quotas.
 */
#include "edge/balance/circuit_breaker_limits.h"

static bool breaker_limit_reached(const _Atomic uint32_t *n, uint32_t max)
{
	return max && atomic_load_explicit(n, memory_order_relaxed) >= max;
}

enum breaker breaker_for_request(const struct pool_breaker_conf *conf,
				 const struct origin_stats *stats, bool is_retry)
{
	if (conf->requests && origin_stats_busy(stats) > conf->requests)
		return BREAKER_REQUESTS;
	if (is_retry && breaker_limit_reached(&stats->n_retries, conf->retries))
		return BREAKER_RETRIES;
	return BREAKER_CLOSED;
}

enum breaker breaker_for_connection(const struct pool_breaker_conf *conf,
				    const struct origin_stats *stats)
{
	if (breaker_limit_reached(&stats->n_connections, conf->connections))
		return BREAKER_CONNECTIONS;
	if (breaker_limit_reached(&stats->n_connecting, conf->connecting))
		return BREAKER_CONNECTING;
	return BREAKER_CLOSED;
}
