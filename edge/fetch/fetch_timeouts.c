/* SPDX-License-Identifier: Apache-2.0
 *
 * fetch_timeouts: a service's or route's connect, send, first-byte and read timeouts override the
 * pool's for each try. The timer that replaces a slow try is in retry.c.
 */
#include "edge/fetch/fetch_priv.h"

struct requester_limits fetch_try_limits(const struct fetch_try *try)
{
	const struct request_timeouts *own = try->fetch->timeouts;
	struct requester_limits limits = *origin_limits(try->origin);

	if (!own)
		return limits;
	if (try->fetch->pool->origins_are_edges) {
		/* The other edge applies the route's timeouts, and must time out first. */
		limits.send_timeout_ms += own->connect_ms + own->send_ms;
		limits.first_byte_timeout_ms += own->connect_ms + own->first_byte_ms;
		limits.read_timeout_ms += own->read_ms;
	} else {
		limits.send_timeout_ms = timeout_or(own->send_ms, limits.send_timeout_ms);
		limits.first_byte_timeout_ms =
			timeout_or(own->first_byte_ms, limits.first_byte_timeout_ms);
		limits.read_timeout_ms = timeout_or(own->read_ms, limits.read_timeout_ms);
	}
	return limits;
}

void fetch_try_limit_connect(struct fetch_try *try)
{
	const struct fetch *fetch = try->fetch;

	if (fetch->timeouts && fetch->timeouts->connect_ms && !fetch->pool->origins_are_edges)
		conn_set_deadline(try->conn, mono_add_ms(loop_now(fetch->ctx->loop),
							 fetch->timeouts->connect_ms));
}
