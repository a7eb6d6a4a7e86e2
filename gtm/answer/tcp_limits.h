/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp_limits: what is kept open for whom (RFC 7766 6.2). A reload changes them for all.
 */
#pragma once

#include <stdint.h>

struct tcp_limits {
	uint32_t max_conns;        /* per worker and address; idle ones are closed first */
	uint32_t max_client_conns; /* per IPv4 address or IPv6 /64, on all workers; 0: no limit */
	int64_t idle_timeout_ms;   /* without a complete query, or without reading a response */
};
