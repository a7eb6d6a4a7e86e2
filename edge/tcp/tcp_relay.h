/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp_relay: a client's connection that is passed on to an origin as it is, byte by byte: one
 * struct tcp_relay for each, all those of a listener (in one worker) in a struct tcp_relays.
 *
 * Where routes look at names, the beginning of TLS is read first; then an origin is connected to,
 * and both ways move by themselves until both have ended. Either side may finish before the other.
 * The worker's thread alone.
 */
#pragma once

#include <bsd/sys/queue.h>

#include "edge/fetch/worker_context.h"
#include "edge/tcp/sni_routes.h"

struct tcp_relay;
LIST_HEAD(tcp_relay_list, tcp_relay);

struct tcp_limits {
	int64_t hello_timeout_ms; /* for the beginning of TLS, where it is waited for */
	int64_t write_timeout_ms; /* the client takes nothing; an origin: the pool's send timeout */
	int64_t linger_ms;
};

struct tcp_relays {
	struct exchange_env *env; /* borrowed */
	struct tcp_limits limits; /* may be changed at any time */
	/* After a connection has ended. Never from inside a call of the owner's. */
	void (*on_closed)(void *arg);
	void *on_closed_arg;
	/* What follows is tcp_relay.c's. */
	struct tcp_relay_list list;
	size_t n;
};

/* `conn` is open, and moved, also on failure. The routes are of the world's configuration, which
 * the relay holds. Errors: -ENOMEM. */
int tcp_relay_begin(struct tcp_relays *relays, struct exchange_world *world,
		    const struct tcp_routes *routes, struct conn *conn);
/* Ends all at once. on_closed is not called. */
void tcp_relays_close(struct tcp_relays *relays, enum close_reason reason);
