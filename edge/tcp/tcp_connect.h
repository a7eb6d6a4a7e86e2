/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp_connect: a connection to one of a pool's origins, for bytes that pass as they are; another is
 * tried while none stands. The origin counts as busy until tcp_dial_end(). The worker's thread.
 */
#pragma once

#include "edge/fetch/worker_context.h"

struct tcp_dial {
	struct exchange_env *env;   /* borrowed, as all that follows */
	struct exchange_pool *pool; /* NULL: none was chosen */
	struct pool_request choice;
	struct conn *client; /* whom a PROXY header names */
	/* The connection stands: `conn` is the callee's. */
	void (*on_open)(void *arg, struct conn *conn);
	void (*on_failed)(void *arg, enum close_reason reason); /* nobody is left to try */
	void *arg;
	/* What follows is tcp_connect.c's. */
	struct pool_pick pick;
	struct pool_tried tried;
	struct origin *origin; /* a reference; tried last; NULL: none was */
	struct conn *conn;     /* owned: it does not stand yet */
	mono_t begun_at;       /* this try */
	uint32_t n_tries;
	enum close_reason reason; /* of the last that failed */
	struct queue_place place; /* while it waits */
	bool waits;
	struct loop_task task;
};

/* One of both functions follows, never from inside. */
void tcp_dial_begin(struct tcp_dial *dial);
/* Gives up what is under way; the origin has one connection less. No callback. */
void tcp_dial_end(struct tcp_dial *dial);
