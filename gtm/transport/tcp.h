/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp: queries over TCP (RFC 7766) and TLS (RFC 7858): many on one connection, each answered as
 * soon as it is there, with its length before it. A worker has one for each address it listens on.
 * The worker's thread.
 */
#pragma once

#include "core/event/loop.h"
#include "core/net/conn_limit.h"
#include "gtm/answer/answer.h"
#include "gtm/transport/tcp_handover.h"

struct tcp_server;

/* What all TCP servers of a worker have in common; borrowed. */
struct tcp_site {
	struct loop *loop;
	const struct serving *serving;
	struct crowd_counts *counts; /* how many each client has, on all workers */
};

/* `fd` is the socket registry's. `tls`: with serving->tls, as it then is; while that is NULL,
 * nobody is served. Errors: -ENOMEM. */
int tcp_server_new(const struct tcp_site *site, int fd, bool tls, struct tcp_server **ret_server);
/* A client that has connected, here or at our predecessor. `fd` is moved. */
void tcp_server_admit(struct tcp_server *server, int fd, const struct addr *from);
/* Accepts no more, and is done with `fd`. Who is connected goes into the queue between two queries;
 * with TLS, or with HANDOVER_NONE, he is answered until he falls silent. */
void tcp_server_stop(struct tcp_server *server, int handover_fd);
size_t tcp_server_n_conns(const struct tcp_server *server);
void tcp_server_free(struct tcp_server *server); /* NULL is fine */
