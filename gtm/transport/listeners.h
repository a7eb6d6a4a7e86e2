/* SPDX-License-Identifier: Apache-2.0
 *
 * listeners: a worker's UDP and TCP servers, one for each socket. Those that a reload keeps are
 * undisturbed; the others drain their clients and close. The worker's thread.
 */
#pragma once

#include "core/listen/sock.h"
#include "gtm/transport/tcp.h"

struct port_socket {
	int fd; /* owned by the socket registry */
	enum port_way { PORT_UDP, PORT_TCP, PORT_TLS } way;
	struct addr addr;
};

/* The caller sets the fields above `all`, which are borrowed, and zeroes the rest. */
struct ports {
	struct tcp_site site;
	struct sock_registry *socks; /* gets back the sockets that are no longer used */
	struct mailbox *control;
	int handover_fd; /* owned by the registry, or HANDOVER_NONE */
	LIST_HEAD(, port) all;
	struct loop_io handed;
	struct mail *drained; /* NULL: not draining */
};

/* Serves exactly these sockets. Errors, which leave some unserved: -ENOMEM, the kernel's. */
int ports_set(struct ports *ports, const struct port_socket *sockets, size_t n);
/* Starts to accept the connections that the previous process hands over. Errors: the kernel's. */
int ports_inherit(struct ports *ports);
/* Drains all servers, then posts `drained` to `control`. A successor gets the movable clients. */
void ports_drain(struct ports *ports, bool has_successor, struct mail *drained);
void ports_fini(struct ports *ports);
