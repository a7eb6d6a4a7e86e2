/* SPDX-License-Identifier: Apache-2.0
 *
 * listeners: a worker's UDP, TCP and AF_XDP servers, one for each socket. Those that a reload keeps
 * are undisturbed; the others drain their clients and close. The worker's thread.
 */
#pragma once

#include "core/listen/sock.h"
#include "gtm/transport/coalesce.h"
#include "gtm/transport/tcp_tls.h"

struct xdp_socket;

struct dns_socket {
	int fd; /* owned by the socket registry */
	enum dns_socket_type { DNS_SOCKET_UDP, DNS_SOCKET_TCP, DNS_SOCKET_TLS } transport;
	struct addr addr;
};

/* The caller sets the fields above `all`, which are borrowed, and zeroes the rest. */
struct dns_listeners {
	struct tcp_shared site;
	struct sock_registry *socks; /* gets back the sockets that are no longer used */
	struct mailbox *control;
	int handover_fd; /* owned by the registry, or HANDOVER_NONE */
	LIST_HEAD(, dns_listener) all;
	struct loop_io handover_io;
	struct mail *drained; /* NULL: not draining */
	bool is_held;
	struct coalesce coalesce;
};

/* Serves exactly these sockets. Errors, which leave some unserved: -ENOMEM, the kernel's. */
int dns_listeners_set(struct dns_listeners *set, const struct dns_socket *sockets, size_t n);
/* Also serves this bound socket, which is borrowed, until the drain. Errors: as above. */
int dns_listeners_add_xdp(struct dns_listeners *set, struct xdp_socket *socket);
/* While held, UDP queries and new connections wait in the kernel's queues. */
void dns_listeners_hold(struct dns_listeners *set, bool is_held);
/* Starts to accept the connections that the previous process hands over. Errors: the kernel's. */
int dns_listeners_inherit(struct dns_listeners *set);
/* Drains all servers, then posts `drained` to `control`. A successor gets the movable clients. */
void dns_listeners_drain(struct dns_listeners *set, bool has_successor, struct mail *drained);
void dns_listeners_fini(struct dns_listeners *set);
