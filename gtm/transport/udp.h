/* SPDX-License-Identifier: Apache-2.0
 *
 * udp: DNS over UDP in batches: one recvmmsg, responses built in place, one sendmmsg. A worker has
 * one server per listen address. The worker's thread.
 */
#pragma once

#include "core/event/loop.h"
#include "gtm/answer/answer.h"
#include "gtm/transport/coalesce.h"

struct udp_server;

/* The socket registry owns `fd`. `ctx` is borrowed, and read again for each batch. A worker's
 * servers share `coalesce`. Errors: -ENOMEM, those of setsockopt(). */
int udp_server_new(struct loop *loop, int fd, const struct addr *listen,
		   const struct answer_context *ctx, struct coalesce *coalesce,
		   struct udp_server **ret_server);
/* Stops or resumes reading. */
void udp_server_hold(struct udp_server *server, bool is_held);
/* Answers what the kernel has queued, unless it is held, and then reads no more. */
void udp_server_stop(struct udp_server *server);
/* The number of deferred requests (gtm/answer/deferred_update_queue.h) that await their response.
 */
size_t udp_server_n_deferred(const struct udp_server *server);
/* Drops those responses. Call it after udp_server_stop(), if the socket is about to be closed. */
void udp_server_drop_deferred(struct udp_server *server);
void udp_server_free(struct udp_server *server); /* NULL is fine */
