/* SPDX-License-Identifier: Apache-2.0
 *
 * cluster_purge: cluster-wide cache purges. Their events hold the operator's URL or tag and not a
 * cache key, because each edge has its own routes and keys. Control thread.
 */
#pragma once

#include "cluster/agent/cluster.h"
#include "edge/purge/local_purge.h"

/* NULL: out of memory. Free it after the mailbox has closed; that accepts NULL. */
struct cluster_purge *cluster_purge_new(const struct edge_env *env, struct upgrade_link *link,
					struct local_purge *local);
void cluster_purge_free(struct cluster_purge *purges);
/* Prepares the handler of cluster purges. Free *ret_positions after joining. Errors: -ENOMEM. */
int cluster_purge_start(struct cluster_purge *purges, struct cluster_event_handler *ret_handler,
			struct cluster_position **ret_positions);
/* Tells new stores which purges they have missed. Call before the workers get the stores. */
void cluster_purge_align(const struct cluster_purge *purges);
/* Saves the horizon for a new process. Returns the last purge of each member, borrowed. */
const struct purge_sources *cluster_purge_hand_over(const struct cluster_purge *purges);
void cluster_purge_cancel(struct cluster_purge *purges); /* drops the callbacks */

/* Purges on all edges, including those that are down now. `fn` may be NULL, and gets this edge's
 * result. Errors: those of edge_purge_check() and edge_purge_refuse(). */
int cluster_purge_run(struct cluster_purge *purges, const struct edge_purge *purge, char *reterr,
		      purge_done_fn fn, void *arg);
/* The same without checks, for a purge that the edge has made itself. */
int cluster_purge_issue(struct cluster_purge *purges, const struct edge_purge *purge,
			purge_done_fn fn, void *arg);

/* Writes scopes, kind, mode and text. The event itself supplies the source and the number. */
void purge_event_put(struct buf *out, const struct edge_purge *purge);
/* False if the bytes are invalid or from a later version. The text is borrowed from `bytes`. */
bool purge_event_read(struct span bytes, struct edge_purge *ret_purge);
