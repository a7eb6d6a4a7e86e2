/* SPDX-License-Identifier: Apache-2.0
 *
 * quic_routing: connection IDs that name their server, and the forwarding of packets to it.
 *
 * The kernel selects a worker's socket by the client's address. After that address has changed, or
 * after a binary upgrade, a packet reaches a server that does not have its connection. Each server
 * therefore has a random route, which begins its connection IDs and names an abstract Unix socket
 * on which it receives such packets. This needs no privileges, and no state that workers or
 * processes share. One thread.
 */
#pragma once

#include "core/event/loop.h"
#include "edge/quic/quic_socket.h"

enum { QUIC_ID_BYTES = 20, QUIC_ROUTE_BYTES = 6 };

struct quic_router;

struct quic_router_events {
	/* A datagram that another server has forwarded. */
	void (*on_datagram)(void *arg, const struct quic_datagram *datagram);
	void (*on_batch_end)(
		void *arg); /* follows calls of the other two that a loop event caused */
	/* A datagram could not be forwarded, because its server no longer exists. */
	void (*on_no_route)(void *arg, const struct quic_datagram *datagram);
};

/* Only servers with the same `addr` exchange packets. Errors: -ENOMEM, -EIO, the kernel's. */
int quic_router_new(struct loop *loop, const union quic_addr *addr, struct metric_block *metrics,
		    const struct quic_router_events *events, void *arg,
		    struct quic_router **ret_router);
void quic_router_free(struct quic_router *router); /* NULL is fine */

/* Errors: -EIO. */
int quic_router_new_id(const struct quic_router *router, uint8_t ret_id[QUIC_ID_BYTES]);
enum quic_id_origin {
	QUIC_ID_UNKNOWN, /* chosen by a client, or garbage */
	QUIC_ID_LOCAL,
	QUIC_ID_FOREIGN, /* of another server */
};
enum quic_id_origin quic_router_classify(const struct quic_router *router, struct span id);
/* Queues a datagram for the server of a foreign ID, until quic_router_flush(). */
void quic_router_forward(struct quic_router *router, struct span id,
			 const struct quic_datagram *datagram);
void quic_router_flush(struct quic_router *router);

/* Takes the next datagram from a forwarded batch. False at the end, or if the rest is invalid. */
bool quic_batch_next(struct span *batch, sa_family_t family, struct quic_datagram *ret_datagram);
