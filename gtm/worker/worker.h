/* SPDX-License-Identifier: Apache-2.0
 *
 * worker: a GTM thread that answers DNS queries. It has its own event loop and counters, and a UDP
 * and a TCP server for each address. All functions are for the control thread.
 */
#pragma once

#include "daemon/lifecycle/worker_thread.h"
#include "gtm/answer/deferred_update_queue.h"
#include "gtm/conf/compiled.h"
#include "gtm/transport/listeners.h"

struct gtm_worker_setup {
	size_t n_workers;
	bool is_pinned;                      /* to one CPU */
	int handover_fd;                     /* the registry's, or HANDOVER_NONE */
	struct notify_wakeup *notify_wakeup; /* borrowed; signalled when a NOTIFY arrives */
	struct gtm_worker_config *data;      /* a reference is taken */
	struct askers *askers;               /* borrowed */
	const struct stale_view *stale;      /* borrowed; NULL: no cluster */
	struct deferred_service deferred;    /* gets UPDATE and replication requests */
};

/* Adds a worker to the daemon, without starting it. Errors: -ENOMEM, those of the kernel. */
int gtm_worker_new(struct daemon *daemon, const struct gtm_worker_setup *setup);
int gtm_worker_start(struct worker_thread *base);
/* The worker answers from this data from its next loop iteration on. Errors: -ENOMEM. */
int gtm_worker_set_data(struct worker_thread *base, struct gtm_worker_config *data);
/* Replaces the worker's sockets; the array is copied. Errors: -ENOMEM, those of the kernel. */
int gtm_worker_set_sockets(struct worker_thread *base, const struct dns_socket *sockets, size_t n);
/* Gives a running worker a bound AF_XDP socket, which must outlive it. Errors are logged. */
void gtm_worker_add_xdp(struct worker_thread *base, struct xdp_socket *socket);
const struct sampler *gtm_worker_sampler(const struct worker_thread *base);
