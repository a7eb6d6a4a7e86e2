/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp_limits: what is kept open for whom (RFC 7766 6.2). A reload changes them for all.
 */
#pragma once

#include <stdint.h>

struct tcp_limits {
	uint32_t max_conns;        /* of one worker and address: idle ones make room */
	uint32_t max_client_conns; /* of one IP address (a /64 of IPv6), on all workers; 0: any */
	int64_t idle_timeout_ms;   /* without a whole query, or without taking an answer */
};
