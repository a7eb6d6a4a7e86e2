/* SPDX-License-Identifier: Apache-2.0
 *
 * h1_server: serves HTTP/1.1 and 1.0 clients. Worker thread only.
 *
 * A connection handles one request at a time; pipelined requests wait in the input block. Output is
 * sent in one write at the end of a loop iteration. An idle connection holds no block or arena.
 */
#pragma once

#include <bsd/sys/queue.h>

#include "edge/http/date.h"
#include "edge/http/progress_timeout.h"
#include "edge/http/transport.h"

struct h1_server;
struct h1_request;

struct h1_server_limits {
	size_t max_line_bytes;   /* request line: 414 */
	size_t max_head_bytes;   /* all of the head: 431 */
	uint16_t max_headers;    /* at most HTTP_MAX_HEADERS: 431 */
	int64_t head_timeout_ms; /* from accept or a request's first byte to the end of the head */
	int64_t idle_timeout_ms; /* between requests */
	struct progress_limit body;  /* minimum progress of a request body that is being read */
	struct progress_limit write; /* minimum progress of the response */
	int64_t pressure_ms;    /* timeout for a nearly stalled client while blocks are scarce */
	int64_t linger_ms;      /* lingering close (RFC 9112 9.6) */
	int64_t drain_grace_ms; /* how long an idle connection stays open in a drain */
};
extern const struct h1_server_limits h1_server_default_limits;

LIST_HEAD(h1_server_list, h1_server);
SLIST_HEAD(h1_request_list, h1_request);

/* The connections of one listener in one worker. */
struct h1_servers {
	const struct exchange_factory *factory; /* borrowed */
	struct h1_server_limits limits;         /* may be changed at any time */
	/* A plaintext connection sent the HTTP/2 preface (RFC 9113 3.3). `first` is its input,
	 * borrowed. True: conn was moved, and on_closed does not follow. NULL: reject HTTP/2. */
	bool (*on_http2)(void *arg, struct conn *conn, struct span first);
	/* Called with on_http2_arg before a connection's first request; may be NULL. */
	void (*on_first_request)(void *arg, struct conn *conn);
	void *on_http2_arg;
	/* Called after a connection has ended, never from inside a call by the owner; may be NULL.
	 */
	void (*on_closed)(void *arg);
	void *on_closed_arg;
	/* Private. */
	struct h1_server_list list;
	struct h1_request_list spare; /* free list: no malloc in steady state */
	size_t n, n_spare;
	bool draining;
	struct http_date_cache date;
};

void h1_servers_init(struct h1_servers *servers, const struct exchange_factory *factory,
		     const struct h1_server_limits *limits);
/* All connections must have ended. */
void h1_servers_fini(struct h1_servers *servers);
/* Serves the open `conn` until it closes. It is moved, also on failure. Errors: -ENOMEM. */
int h1_server_begin(struct h1_servers *servers, struct conn *conn);
/* Each connection ends with its current exchange (Connection: close). An idle one is closed after
 * drain_grace_ms, and an unused one may still send one request. */
void h1_servers_drain(struct h1_servers *servers);
/* Closes all connections now. Active exchanges get on_gone(reason); on_closed is not called. */
void h1_servers_close(struct h1_servers *servers, enum close_reason reason);
static inline size_t h1_servers_count(const struct h1_servers *servers)
{
	return servers->n;
}
