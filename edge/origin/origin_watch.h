/* SPDX-License-Identifier: Apache-2.0
 *
 * origin_watch: discovers the origins of all pools, resolves their names and checks their health.
 * An edge has one watch, on the control thread. Workers receive the results as views.
 *
 * A reload stages a second watch beside it, and then activates or frees that one.
 */
#pragma once

#include "edge/discover/discover.h"
#include "edge/health/check_scheduler.h"
#include "edge/origin/origin_drain_edits.h"
#include "edge/origin/origin_view.h"
#include "edge/origin/pool_conf.h"

struct origin_watch;

struct origin_watch_setup {
	struct loop *loop;
	const struct pool_conf *pools; /* borrowed for the watch's lifetime */
	size_t n_pools;
	struct tls_context *const *pool_tls; /* per pool; borrowed too. NULL: no TLS */
	struct resolver_conf resolver;
	int64_t max_ttl_ms;
	struct origin_stats_table *stats; /* borrowed for the watch's lifetime, as are these: */
	const struct origin_edits *edits; /* may be NULL */
	const char *zone;                 /* this edge's; NULL: none */
	bool is_upgrade;                  /* the first watch of a process that replaces another */
	const char *state_dir;            /* NULL: nothing is saved */
	struct thread_pool *readers;
	struct span secret; /* the edge's sticky key, for pools that have none */
	struct origin_view
		*before; /* the last view, or a saved one; a reference is taken. May be NULL */
	/* The running watch, whose view is `before`; borrowed until activation. NULL: not staged.
	 */
	struct origin_watch *previous;
	bool is_revert; /* names that a recent reload removed begin with their last addresses */
	/* A new view is needed. Called at most once per turn. */
	void (*on_change)(void *arg);
	void *arg;
};

int origin_watch_new(const struct origin_watch_setup *setup, struct origin_watch **ret_watch);
void origin_watch_free(struct origin_watch *watch); /* accepts NULL */
/* Makes a staged watch the running one, and frees the previous one. */
void origin_watch_activate(struct origin_watch *watch, void (*on_change)(void *arg));
/* Has every new source, name and origin had its first answer or check, successful or not? */
bool origin_watch_is_ready(const struct origin_watch *watch);
bool origin_watch_has_addresses(const struct origin_watch *watch, size_t i); /* pool i */
/* Do the servers of staged pool i, like those of the running one, all come from the same source? */
bool origin_watch_keeps_source(const struct origin_watch *watch, size_t i);
/* Has pool i of a staged watch changed from a working discovery source to one that is not? */
bool origin_watch_loses_source(const struct origin_watch *watch, size_t i);
/* Builds the current view. The caller owns the reference. Errors: -ENOMEM. */
int origin_watch_view(const struct origin_watch *watch, struct origin_view **ret_view);
/* The origin's health check results; the strings are valid this turn. False: it has no checks. */
bool origin_watch_report(struct origin_watch *watch, uint64_t id, struct check_report *ret_report);
/* Sets `target` and `server_name` as for the origin's health checks. The target's `fetcher` and
 * `server` are valid this turn. False: there is no such origin. */
bool origin_watch_check_target(struct origin_watch *watch, uint64_t id,
			       struct check_scheduler_setup *setup);
/* Call it after the operator's edits or drains have changed. */
void origin_watch_edited(struct origin_watch *watch);
/* False: there is no such pool. `address` is borrowed. */
bool origin_watch_place(const struct origin_watch *watch, const char *pool, const char *address,
			struct origin_place *ret_place);
/* Does pool i have the address, or would it if the operator had not removed it? */
bool origin_watch_lists(const struct origin_watch *watch, size_t i, const char *address);
/* Writes the `shared_with` of a new edit or drain. */
void origin_watch_shared_with(const struct origin_watch *watch, const char *pool,
			      const char *address, struct buf *shared_with);
/* Returns "configuration", "operator", or a source's name. NULL: the server is not in the pool. */
const char *origin_watch_listed_by(const struct origin_watch *watch, const char *pool,
				   const char *address);
/* NULL: pool i has no service discovery. */
const struct discover *origin_watch_discover(const struct origin_watch *watch, size_t i);
/* Has every name and source answered or failed at least once? */
bool origin_watch_answered(const struct origin_watch *watch);
bool origin_watch_pool_answered(const struct origin_watch *watch, size_t i);
/* The name of a pool that has addresses in `before` and none now, unless a working discovery source
 * has emptied it. NULL: there is none. */
const char *origin_watch_lost_pool(const struct origin_watch *watch);
