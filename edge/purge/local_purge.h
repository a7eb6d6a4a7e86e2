/* SPDX-License-Identifier: Apache-2.0
 *
 * local_purge: purges this edge's cache, waits until the purge is on disk, and sweeps out purged
 * and unused responses. Control thread.
 */
#pragma once

#include "edge/purge/purge_url_keys.h"
#include "edge/purge/upgrade_link.h"

struct purge_result {
	unsigned n_records; /* as from edge_purge() */
	/* 0: recorded on every disk. Otherwise the purge may not survive a restart (-ETIMEDOUT:
	 * unknown). cluster_purge_issue() also gives -EAGAIN and -ENOMEM: not applied here yet. */
	int r;
	uint64_t number; /* of the cluster event; 0: none was issued */
};
typedef void (*purge_done_fn)(void *arg, const struct purge_result *purged);

/* NULL: out of memory. Free it after the mailbox has closed; that accepts NULL. */
struct local_purge *local_purge_new(const struct edge_env *env, struct upgrade_link *link);
void local_purge_free(struct local_purge *local);
void local_purge_start_sweep(struct local_purge *local); /* after each cache_stores_apply() */

/* Calls edge_purge() on this edge only. If that succeeds, `fn` runs once, possibly before this
 * returns, unless the process ends first. Errors: also -EAGAIN with `reterr`, while this process or
 * its successor is starting and would miss the purge. */
int local_purge_run(struct local_purge *local, const struct edge_purge *purge, char *reterr,
		    purge_done_fn fn, void *arg);
/* Runs `fn` once, when all purges so far are on disk. */
void local_purge_sync(struct local_purge *local, unsigned n_records, purge_done_fn fn, void *arg);
/* Drops the callbacks of pending purges, because the new process has taken over. */
void local_purge_cancel(struct local_purge *local);
/* Logs an applied purge, without the secrets in its URL. */
void edge_purge_log(const struct edge_config *config, const struct edge_purge *purge,
		    unsigned n_records);
int edge_purge_refuse(char *reterr); /* sets `reterr`; returns -EAGAIN */
