/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp_relay: the TCP (layer 4) proxy, which forwards a client's connection to an origin unchanged.
 * If the listener has routes, the TLS ClientHello is read first. Bytes then flow until both
 * directions have ended; either side may half-close. Worker thread only.
 */
#pragma once

#include <bsd/sys/queue.h>

#include "core/base/chain.h"
#include "core/net/conn.h"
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
	const char *listener;       /* its name; borrowed */
	struct tcp_limits limits;   /* may be changed at any time */
	/* Called after a connection has ended, never from inside tcp_relay_begin(). */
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
/* Closes the connections that the pools' `close_on_down` and `close_on_failback` no longer allow,
 * including those from before a reload. on_closed is called for each. */
void tcp_relays_fail_over(struct tcp_relays *relays, const struct origin_view *origins);

/* ---- one direction ---- */

/* A pump copies or splices one direction of a TCP relay, and forwards its FIN. It buffers at most
 * one block or pipe, and stops reading until that is written (backpressure). An idle pump holds no
 * buffer. */
struct tcp_pump {
	struct conn *from, *to;    /* borrowed; both open */
	struct slab *slab;         /* borrowed */
	struct splice_pool *pipes; /* borrowed; NULL: always copy, as TLS requires */
	struct block *block;       /* owned; NULL: none */
	struct splice_pipe *pipe;  /* owned; NULL: none */
	uint32_t n_left;           /* unwritten bytes at the end of the block */
	uint32_t n_full;           /* consecutive reads of at least a full block */
	uint64_t n_bytes;          /* written to `to` */
	bool ended;                /* `from` has finished */
};

enum tcp_pump_outcome {
	TCP_PUMP_WANT_READ = 0,   /* waits for `from` to be readable */
	TCP_PUMP_WANT_WRITE = 1,  /* waits for `to` to be writable, and does not read */
	TCP_PUMP_NO_BLOCK = 2,    /* try again shortly */
	TCP_PUMP_ENDED = 3,       /* all data and the FIN were forwarded */
	TCP_PUMP_FROM_BROKEN = 4, /* all earlier data was forwarded */
	TCP_PUMP_TO_BROKEN = 5,   /* buffered data is lost; `to` may still be readable */
};
/* Forwards the available data, up to a limit that keeps the event loop fair. */
int tcp_pump_run(struct tcp_pump *pump);
/* Queues bytes that were already read. The block is moved, and must hold nothing else. */
void tcp_pump_begin_with(struct tcp_pump *pump, struct block *block);
/* Discards buffered data and stops reading, because `to` has failed. */
void tcp_pump_abort(struct tcp_pump *pump);
void tcp_pump_fini(struct tcp_pump *pump); /* discards buffered data */
