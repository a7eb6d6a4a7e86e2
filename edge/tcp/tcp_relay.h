/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp_relay: the TCP (layer 4) proxy, which forwards a client's connection to an origin unchanged.
 * If the listener has routes, the TLS ClientHello is read first. Bytes then flow until both
 * directions have ended; either side may half-close. Worker thread only.
 */
#pragma once

#include <bsd/sys/queue.h>

#include "edge/fetch/worker_context.h"
#include "edge/tcp/sni_routes.h"

struct tcp_relay;
LIST_HEAD(tcp_relay_list, tcp_relay);

struct tcp_limits {
	int64_t hello_timeout_ms; /* for the ClientHello, if routes need it */
	int64_t write_timeout_ms; /* to the client; an origin has its pool's send timeout */
	int64_t linger_ms;
};

struct tcp_relays {
	struct worker_context *ctx; /* borrowed */
	struct tcp_limits limits;   /* may be changed at any time */
	/* Called after a connection has ended, never from inside a call by the owner. */
	void (*on_closed)(void *arg);
	void *on_closed_arg;
	/* Private. */
	struct tcp_relay_list list;
	size_t n;
};

/* The open `conn` is moved, also on failure. `routes` belongs to `config`, to which the relay holds
 * a reference. Errors: -ENOMEM. */
int tcp_relay_begin(struct tcp_relays *relays, struct worker_config *config,
		    const struct tcp_routes *routes, struct conn *conn);
/* Closes all connections now. on_closed is not called. */
void tcp_relays_close(struct tcp_relays *relays, enum close_reason reason);
