/* SPDX-License-Identifier: Apache-2.0
 *
 * circuit_breaker: limits on what one origin has to do with us, over all workers. Past one of them
 * it is passed over at once, where `max_connections` makes requests wait: for what would only make
 * it worse. Any thread.
 */
#pragma once

#include "edge/origin/origin_stats.h"
#include "edge/origin/pool_conf.h"

/* clang-format off */
enum breaker {
	BREAKER_CLOSED,      /* nothing is in the way */
	BREAKER_CONNECTIONS, /* open */
	BREAKER_CONNECTING,  /* that do not stand yet */
	BREAKER_REQUESTS,
	BREAKER_RETRIES,
};
/* clang-format on */

/* For a request that is counted there already, and is, or is not, a retry. */
enum breaker breaker_for_request(const struct pool_breaker_conf *conf,
				 const struct origin_stats *stats, bool is_retry);
/* For one more connection. */
enum breaker breaker_for_connection(const struct pool_breaker_conf *conf,
				    const struct origin_stats *stats);
