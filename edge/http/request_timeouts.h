/* SPDX-License-Identifier: Apache-2.0
 *
 * request_timeouts: the timeouts that a service or a route sets for its requests.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* 0: the pool's or the top-level timeout applies. */
struct request_timeouts {
	bool set;
	bool total_set; /* then a total_ms of 0 is no limit */
	int64_t connect_ms, send_ms, first_byte_ms, read_ms;
	int64_t total_ms, tunnel_idle_ms, client_body_ms, client_write_ms;
};

static inline int64_t timeout_or(int64_t override_ms, int64_t default_ms)
{
	return override_ms ? override_ms : default_ms;
}
