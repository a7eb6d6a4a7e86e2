/* SPDX-License-Identifier: Apache-2.0
 *
 * origin_watch: keeps an eye on all origins of a configuration: hears who they are, resolves their
 * names and checks their health. One an edge, on the control thread; workers hear of it by views.
 */
#pragma once

#include "edge/discover/discover.h"
#include "edge/health/check_scheduler.h"
#include "edge/origin/origin_edits.h"
#include "edge/origin/origin_view.h"
#include "edge/origin/pool_conf.h"

struct origin_watch;

struct origin_watch_setup {
	struct loop *loop;
	const struct pool_conf *pools; /* borrowed for the watch's life */
	size_t n_pools;
	struct tls_context *const *pool_tls; /* of each; borrowed likewise. NULL: all are plain */
	struct resolver_conf resolver;
	int64_t max_ttl_ms;
	struct origin_stats_table *stats; /* borrowed for the watch's life, as are these: */
	const struct origin_edits *edits; /* what the operator says; NULL: nothing */
	const char *zone;                 /* ours; NULL: none */
	bool is_upgrade;                  /* the first watch of a process that replaces another */
	const char *state_folder;         /* for what shall outlast the process; NULL: none */
	struct errands *readers;
	struct span secret;               /* of the process: for pools that have none */
	const struct origin_view *before; /* what an earlier watch knew; NULL: nothing. Borrowed for
					   * the watch's life */
	const struct origin_watch *elder; /* the one that this one follows, for what it has
					   * discovered; NULL: none. Borrowed for the call */
	/* Something has changed: take a new view. At most once a turn. */
	void (*on_change)(void *arg);
	void *arg;
};

int origin_watch_new(const struct origin_watch_setup *setup, struct origin_watch **ret_watch);
void origin_watch_free(struct origin_watch *watch); /* NULL is fine */
/* As it is now. The reference is the caller's. Errors: -ENOMEM. */
int origin_watch_view(const struct origin_watch *watch, struct origin_view **ret_view);
/* What the checks of that origin have said so far; its strings are for this turn. False: it has
 * none.
 */
bool origin_watch_report(struct origin_watch *watch, uint64_t id,
			 struct origin_probe_report *ret_report);
/* The operator has said something of that pool's servers. */
void origin_watch_edited(struct origin_watch *watch, const char *pool);
/* Who says that this is a server of the pool: "configuration", "operator", or a source's name.
 * NULL: it is none. */
const char *origin_watch_lister(const struct origin_watch *watch, const char *pool,
				const char *address);
/* Whoever tells of more servers for pool i; NULL: nobody does. */
const struct discover *origin_watch_discover(const struct origin_watch *watch, size_t i);
/* Has each name and each source been answered once, be it with a failure? */
bool origin_watch_answered(const struct origin_watch *watch);
