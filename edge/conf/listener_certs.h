/* SPDX-License-Identifier: Apache-2.0
 *
 * listener_certs: an immutable snapshot of all listeners' certificates. The control thread
 * publishes a new one to the workers when files change. The last reference frees it.
 */
#pragma once

#include "core/base/arena.h"
#include "core/event/snapshot.h"
#include "edge/conf/edge_conf.h"
#include "edge/tls/sni_certs.h"

/* A file or directory that failed to load; see core/tls/skipped_certs.h. */
struct skipped_cert {
	const struct skipped_cert *next;
	const struct listener_tls_conf *tls;
	const char *path, *reason; /* `path` is "LISTENER:FILE" */
	bool is_harmless;          /* the listener still has all that it served before */
};

struct edge_certs {
	struct snapshot snapshot;
	uint64_t stamp;     /* edge_certs_stamp(), taken before the files were read */
	int64_t retry_at_s; /* see cert_set_retry_at_s() */
	size_t n_loaded;    /* certificates that could not be reused */
	struct arena paths; /* of the files that were found in directories */
	const struct skipped_cert *skipped; /* in `paths`; NULL: none */
	size_t n_sets;
	struct cert_set *sets[]; /* per listener, in order; NULL: no TLS */
};

/* Reports an error. `place` is the address of the configuration value that caused it. */
typedef void (*edge_certs_error_fn)(void *arg, const void *place, int r, const char *text);

struct edge_certs_reload {
	const struct edge_certs *before; /* its unchanged certificates are reused; NULL: none */
	const atomic_bool *is_cancelled; /* may be NULL */
	/* `before` is in use, with the same configuration. No file is then an error: the listener
	 * keeps what it had from that file. */
	bool is_renewal;
};

/* Reads all files. After a reported error, sets may be empty and the result must not be used.
 * An invalid file is skipped instead at a start, or if `before` skipped it on the same listener.
 * Errors: -ENOMEM, -ECANCELED. */
int edge_certs_new(const struct edge_conf *edge, struct tls_tickets *tickets,
		   struct edge_certs_reload reload, edge_certs_error_fn on_error, void *arg,
		   struct edge_certs **ret_certs);
static inline void edge_certs_unref(struct edge_certs *certs)
{
	if (certs)
		snapshot_unref(&certs->snapshot);
}
/* Warns of hosts that no certificate covers, and of certificates and ciphers that are never used.
 * `certs` must have been loaded from `conf` without errors. */
void edge_certs_warn(struct conf *conf, const struct edge_certs *certs);
/* Whether skipping has left a listener with no certificate. */
bool edge_certs_lack_listener(const struct edge_conf *edge, const struct edge_certs *certs);
/* Whether the listener serves the service over HTTPS. */
bool edge_certs_are_used(const struct listener_section *listener,
			 const struct service_conf *service);
/* Whether an entry of `hosts` is a domain name or a wildcard, rather than a pattern or address. */
bool edge_certs_should_name(const char *host);
/* The certificates that cover such an entry. For other entries, the set's only ones. Else NULL. */
const struct tls_context *edge_certs_for_host(const struct cert_set *set, const char *host);
/* Whether an HTTPS listener of the service skipped a file, and cannot serve one of its hosts. */
bool edge_certs_lack_service(const struct edge_conf *edge, const struct edge_certs *certs,
			     const struct service_conf *service);
/* A hash of each file's inode, size, modification time and status change time. */
uint64_t edge_certs_stamp(const struct edge_conf *edge);
