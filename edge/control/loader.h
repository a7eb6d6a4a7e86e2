/* SPDX-License-Identifier: Apache-2.0
 *
 * loader: the thread that compiles configurations and loads certificates, so that the control
 * thread does not wait for either. Its jobs run one at a time, and finish in the order they were
 * sent.
 */
#pragma once

#include "core/event/thread_pool.h"
#include "edge/conf/listener_certs.h"

struct edge_loader {
	struct thread_pool *thread;
	atomic_bool is_stopping; /* the running job should give up */

	/* Only for jobs; references. */
	struct edge_certs *certs;   /* the latest, for reuse */
	struct edge_certs *retired; /* the previous, until the next check: freeing is slow */

	/* Only for the control thread. */
	struct edge_certs *served; /* a reference; those of the running configuration, or newer */
	unsigned n_jobs;           /* sent and not finished */
	uint64_t hash_loaded;      /* of the certificate files, at the last attempt to load them */
	uint64_t hash_seen;        /* of the same files, at the last check */
	bool must_read_certs;      /* the next check does not wait for the files to settle */
};

/* Keeps the certificates for later jobs. Call it in a job, or before the first one. */
static inline void loader_keep_certs(struct edge_loader *loader, struct edge_certs *certs)
{
	snapshot_ref(&certs->snapshot);
	edge_certs_unref(loader->retired);
	loader->retired = loader->certs;
	loader->certs = certs;
}
