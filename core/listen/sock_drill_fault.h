/* SPDX-License-Identifier: Apache-2.0
 *
 * sock_drill_fault: fault injection for drills: listening sockets refuse connections or drop
 * packets. They stay bound, so recovery needs no privileges. Admin and Unix sockets are never
 * affected. Main thread; the threads that use the sockets need no notification.
 */
#pragma once

#include "core/listen/sock.h"

enum sock_fault {
	SOCK_FAULT_NONE,
	SOCK_FAULT_REFUSE,            /* refuses new connections; drops datagrams */
	SOCK_FAULT_DOWN,              /* also closes client connections */
	SOCK_FAULT_BLACKHOLE,         /* drops all packets, on client connections too */
	SOCK_FAULT_BLACKHOLE_CLIENTS, /* the same, except for gossip and `exempt` */
};

/* A refusing socket is always readable, and accept() fails with EINVAL. The accepting thread then
 * pauses for this long. */
enum { SOCK_FAULT_PAUSE_MS = 100 };

/* Continues after errors, and may be repeated. `exempt` is a listen address; its length may be 0.
 * Returns the kernel's last error; -EADDRINUSE means that another process has taken the port. */
int sock_fault_set(struct sock_registry *registry, enum sock_fault fault,
		   const struct addr *exempt);
/* Drops `pct` percent of the purpose's datagrams at random. Errors: the kernel's. */
int sock_fault_set_loss(struct sock_registry *registry, const char *purpose, uint32_t pct);
