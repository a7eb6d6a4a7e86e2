/* SPDX-License-Identifier: Apache-2.0
 *
 * sock_fault: the registry's sockets play dead, for a drill. They stay bound and ours, so they come
 * back without any privilege. Those of the admin port and unix sockets are never touched. The main
 * thread; the threads that use the sockets need not be told.
 */
#pragma once

#include "core/listen/sock.h"

enum sock_parking {
	SOCK_SERVES,
	SOCK_REFUSES,            /* new connections; datagrams are lost */
	SOCK_IS_DEAD,            /* and clients' connections end */
	SOCK_IS_DEAF,            /* all that comes is lost, on clients' connections too */
	SOCK_BLACKHOLES_CLIENTS, /* as SOCK_IS_DEAF, but gossip and `spared` keep working */
};

/* On a socket that refuses accept() fails with EINVAL, and it is always readable: who accepts there
 * rests for so long. */
enum { SOCK_PARKED_REST_MS = 100 };

/* Does all it can, and may be repeated. Errors: the last of the kernel's; -EADDRINUSE: a stranger
 * listens in our place. `spared` is a listen address that is left alone; its length may be 0. */
int sock_park(struct sock_registry *registry, enum sock_parking parking, const struct addr *spared);
/* So many of the datagrams for that purpose are lost, by chance; 0: none. Errors: the kernel's. */
int sock_lose(struct sock_registry *registry, const char *purpose, uint32_t pct);
