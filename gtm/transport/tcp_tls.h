/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp_tls: DNS over TCP (RFC 7766) and TLS (RFC 7858), with length-prefixed, pipelined queries that
 * are answered on arrival. A worker has one server per listen address. The worker's thread.
 */
#pragma once

#include "core/event/loop.h"
#include "core/net/conn_limit.h"
#include "gtm/answer/answer.h"
#include "gtm/transport/tcp_handover.h"

struct tcp_server;

/* What all TCP servers of a worker have in common; borrowed. */
struct tcp_shared {
	struct loop *loop;
	const struct answer_context *ctx;
	struct conn_counts *counts; /* connections per client, over all workers */
};

/* The socket registry owns `fd`. With `tls`, each connection uses the context's current TLS
 * settings, and is refused while they are NULL. Errors: -ENOMEM. */
int tcp_server_new(const struct tcp_shared *shared, int fd, bool tls,
		   struct tcp_server **ret_server);
/* Serves a connection accepted by this process or the previous one. `fd` is moved. */
void tcp_server_admit(struct tcp_server *server, int fd, const struct addr *from);
/* Stops or resumes accepting. Open connections are still served. */
void tcp_server_hold(struct tcp_server *server, bool is_held);
/* Stops accepting, and no longer uses the listening socket. Connections are handed over between two
 * queries. With TLS or HANDOVER_NONE, they are served until they go idle. */
void tcp_server_stop(struct tcp_server *server, int handover_fd);
size_t tcp_server_n_conns(const struct tcp_server *server);
void tcp_server_free(struct tcp_server *server); /* NULL is fine */
