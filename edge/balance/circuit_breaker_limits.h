/* SPDX-License-Identifier: Apache-2.0
 *
 * circuit_breaker_limits: per-origin limits over all workers. An origin at a limit is skipped at
 * once, because waiting (as for `max_connections`) would add to its overload. Any thread.
 */
#pragma once

#include "edge/origin/origin_stats.h"
#include "edge/origin/pool_conf.h"

/* clang-format off */
enum breaker {
	BREAKER_CLOSED,      /* no limit is reached */
	BREAKER_CONNECTIONS, /* open connections */
	BREAKER_CONNECTING,  /* pending connections */
	BREAKER_REQUESTS,
	BREAKER_RETRIES,
};
/* clang-format on */

/* Checks a request that `stats` already counts. */
enum breaker breaker_for_request(const struct pool_breaker_conf *conf,
				 const struct origin_stats *stats, bool is_retry);
/* Checks whether one more connection is allowed. */
enum breaker breaker_for_connection(const struct pool_breaker_conf *conf,
				    const struct origin_stats *stats);
