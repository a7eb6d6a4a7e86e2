/* SPDX-License-Identifier: Apache-2.0
 *
 * listeners: a worker's servers, one for each of its sockets. Those that a reload keeps go on
 * undisturbed; the others answer whom they have, and end. The worker's thread.
 */
#pragma once

#include "core/listen/sock.h"
#include "gtm/transport/tcp.h"

struct port_socket {
	int fd; /* the registry's */
	enum port_way { PORT_UDP, PORT_TCP, PORT_TLS } way;
	struct addr addr;
};

/* Zeroed but for what stands above `all`, which is borrowed. */
struct ports {
	struct tcp_site site;
	struct sock_registry *socks; /* gets back the sockets that are done with */
	struct mailbox *control;
	int handover_fd; /* the registry's, or HANDOVER_NONE */
	LIST_HEAD(, port) all;
	struct loop_io handed;
	struct mail *drained; /* NULL: nobody waits */
};

/* These and no others from now on. Errors: -ENOMEM, those of the kernel; some are not served. */
int ports_set(struct ports *ports, const struct port_socket *sockets, size_t n);
/* Clients that a predecessor hands over are served from now on. Errors: those of the kernel. */
int ports_inherit(struct ports *ports);
/* All end; then the mail goes to the control. A successor gets the clients that can be moved. */
void ports_drain(struct ports *ports, bool has_successor, struct mail *drained);
void ports_fini(struct ports *ports);
