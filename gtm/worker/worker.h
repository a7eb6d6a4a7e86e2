/* SPDX-License-Identifier: Apache-2.0
 *
 * worker: one thread that answers: a loop, a UDP and a TCP server for each address, counters of its
 * own. The control thread speaks to it by mail; all functions here are the control thread's.
 */
#pragma once

#include "daemon/lifecycle/worker_thread.h"
#include "gtm/conf/compiled.h"
#include "gtm/transport/listeners.h"

struct worker_setup {
	bool is_pinned;           /* to one CPU */
	int handover_fd;          /* the registry's, or HANDOVER_NONE */
	struct notify_bell *bell; /* rung when a primary says that a zone is another; borrowed */
	struct gtm_world *world;  /* a reference is taken */
};

/* Adds a worker to the daemon, without starting it. Errors: -ENOMEM, those of the kernel. */
int worker_new(struct daemon *daemon, const struct worker_setup *setup);
int worker_start(struct worker_thread *base);
/* From its next turn on it serves from this world. Errors: -ENOMEM. */
int worker_set_world(struct worker_thread *base, struct gtm_world *world);
/* Likewise on these sockets, which are copied. Errors: -ENOMEM, those of the kernel. */
int worker_set_sockets(struct worker_thread *base, const struct port_socket *sockets, size_t n);
