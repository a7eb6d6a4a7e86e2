/* SPDX-License-Identifier: Apache-2.0
 *
 * xdp_server: DNS over UDP on one AF_XDP socket. The worker's thread.
 */
#pragma once

#include "gtm/answer/answer.h"
#include "gtm/transport/xdp_socket.h"

struct xdp_server;

/* The new server is held. `socket` is bound; it and `ctx` are borrowed. Errors: -ENOMEM,
 * the kernel's. */
int xdp_server_new(struct loop *loop, struct xdp_socket *socket, const struct answer_context *ctx,
		   struct xdp_server **ret_server);
/* While held, new queries go to the UDP sockets. Those already in the ring are still answered. */
void xdp_server_hold(struct xdp_server *server, bool is_held);
/* Serves what is in the ring. Returns true if no query or response is left. */
bool xdp_server_drain(struct xdp_server *server);
void xdp_server_free(struct xdp_server *server); /* NULL is fine */
