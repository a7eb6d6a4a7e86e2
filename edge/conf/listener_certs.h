/* SPDX-License-Identifier: Apache-2.0
 *
 * listener_certs: the certificates of all listeners at one moment: the snapshot that the control
 * thread hands to the workers when files have changed. Immutable; freed with its last reference.
 */
#pragma once

#include "core/event/snapshot.h"
#include "edge/conf/edge_conf.h"
#include "edge/tls/certs.h"

struct edge_certs {
	struct snapshot snapshot;
	uint64_t stamp;  /* of the files, as they were before they were read */
	size_t n_loaded; /* certificates that could not be reused */
	size_t n_sets;
	struct cert_set *sets[]; /* of each listener, in order; NULL: plain */
};

/* What is wrong: `place` is the member of the configuration that it is about. */
typedef void (*edge_certs_fault_fn)(void *arg, const void *place, const char *text);

struct edge_certs_reload {
	const struct edge_certs *before; /* its unchanged certificates are reused; NULL: none */
	const atomic_bool *is_cancelled; /* NULL: never */
};

/* Reads all files. After faults there may be sets without certificates: do not use it. Errors:
 * -ENOMEM, -ECANCELED. */
int edge_certs_new(const struct edge_conf *edge, struct tls_tickets *tickets,
		   struct edge_certs_reload reload, edge_certs_fault_fn fault, void *arg,
		   struct edge_certs **ret_certs);
static inline void edge_certs_unref(struct edge_certs *certs)
{
	if (certs)
		snapshot_unref(&certs->snapshot);
}
/* Warns of hosts that no certificate covers, and of certificates and ciphers that are never used.
 * `certs` were made of this document, without faults. */
void edge_certs_warn(struct conf *conf, const struct edge_certs *certs);
/* Changes when one of the files does: inode, size, modification or status change time. */
uint64_t edge_certs_stamp(const struct edge_conf *edge);
