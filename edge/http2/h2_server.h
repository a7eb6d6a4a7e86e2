/* SPDX-License-Identifier: Apache-2.0
 *
 * h2_server: serves HTTP/2 clients, with one exchange per stream. Worker thread only.
 */
#pragma once

#include "edge/http/date.h"
#include "edge/http/transport.h"
#include "edge/http2/h2_session.h"

struct h2_server;
struct h2_server_stream;

LIST_HEAD(h2_server_list, h2_server);
SLIST_HEAD(h2_server_free_list, h2_server_stream);

/* The connections of one listener in one worker. */
struct h2_servers {
	const struct exchange_factory *factory; /* borrowed */
	struct h2_shared shared;
	/* Called after a connection has ended, never from inside a call by the owner; may be NULL.
	 */
	void (*on_closed)(void *arg);
	void *on_closed_arg;
	/* Private. */
	struct h2_server_list list;
	struct h2_server_free_list spare; /* free list: no malloc in steady state */
	size_t n, n_spare;
	bool draining;
	struct http_date_cache date;
};

void h2_servers_init(struct h2_servers *servers, const struct exchange_factory *factory,
		     const struct h2_limits *limits);
/* All connections must have ended. */
void h2_servers_fini(struct h2_servers *servers);
/* Timeouts apply to all connections, and the other limits to new ones. */
void h2_servers_set_limits(struct h2_servers *servers, const struct h2_limits *limits);
/* Serves the open `conn`, moved also on failure. `first` is its input so far. Errors: -ENOMEM. */
int h2_server_begin(struct h2_servers *servers, struct conn *conn, struct span first);
/* Sends GOAWAY on each connection, which closes after its last stream. */
void h2_servers_drain(struct h2_servers *servers);
/* Closes all connections now. Active exchanges get on_gone(reason); on_closed is not called. */
void h2_servers_close(struct h2_servers *servers, enum close_reason reason);
static inline size_t h2_servers_count(const struct h2_servers *servers)
{
	return servers->n;
}
