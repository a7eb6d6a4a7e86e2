/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp_probe: a half-open TCP connect, as HAProxy's layer 4 check makes it: SYN, SYN-ACK, RST. The
 * handshake is not completed, so the server's kernel answers and the server process sees no
 * connection. The loop's thread.
 */
#pragma once

#include "cluster/records/address_probe_record.h"
#include "core/event/loop.h"

/* Receives an enum reach_outcome, or -errno for a local error such as a lack of descriptors. */
typedef void (*tcp_probe_fn)(int result, void *arg);

struct tcp_probe {
	struct loop_io io;
	struct loop_timer timer;
	bool has_socket;
	int result; /* reported when the timer expires */
	tcp_probe_fn fn;
	void *arg;
};

/* fn runs once, from the loop, and may start or free the probe. */
void tcp_probe_start(struct tcp_probe *probe, struct loop *loop, const struct addr *addr,
		     int64_t timeout_ms, tcp_probe_fn fn, void *arg);
/* fn will not run. Safe on a zeroed or finished probe. */
void tcp_probe_stop(struct tcp_probe *probe);

/* Returns true if this host has a route to the address. Sends nothing. */
bool host_has_route(const struct addr *addr);
