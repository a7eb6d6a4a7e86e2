/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_queue: runs the purges that clients request, in order. Only one process may write the files
 * that record purges. A purge therefore waits while a starting process opens them, and the old
 * process of a binary upgrade then forwards it to the new one. Control thread.
 */
#pragma once

#include "edge/purge/cluster_purge.h"

struct purge_outcome {
	int refusal;       /* 0, or what edge_purge() or cluster_purge_run() has returned */
	const char *error; /* describes the refusal; may be empty */
	struct purge_result result;
};
typedef void (*purge_outcome_fn)(const struct edge_env *env, void *arg,
				 const struct purge_outcome *outcome);

/* NULL: out of memory. */
struct purge_queue *purge_queue_new(const struct edge_env *env, struct upgrade_link *link,
				    struct local_purge *local, struct cluster_purge *cluster);
void purge_queue_free(struct purge_queue *queue); /* runs no callbacks; accepts NULL */

/* Copies the purge. `fn` runs once, possibly before this returns, unless the process ends first. */
void purge_queue_add(struct purge_queue *queue, const struct edge_purge *purge, bool only_here,
		     purge_outcome_fn fn, void *arg);
bool purge_queue_is_empty(const struct purge_queue *queue);

void purge_queue_upgrade_begins(struct purge_queue *queue);
void purge_queue_upgrade_complete(struct purge_queue *queue);

/* The other process's calls (upgrade_link.h). */
void purge_queue_serve(struct purge_queue *queue, json_int_t id, const json_t *call);
void purge_queue_pause(struct purge_queue *queue, json_int_t id);
