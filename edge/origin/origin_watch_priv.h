/* SPDX-License-Identifier: Apache-2.0
 *
 * origin_watch_priv: what origin_watch.c and pool_membership.c share.
 */
#pragma once

#include "core/base/hash_table.h"
#include "edge/discover/discover.h"
#include "edge/origin/origin_watch.h"
#include "edge/origin/passive_check.h"
#include "edge/origin/resolve_hostname.h"

#define WATCH_KIND  OBJ_KIND('o', 'w', 't', 'c')
#define POOL_KIND   OBJ_KIND('o', 'w', 'p', 'l')
#define SERVER_KIND OBJ_KIND('o', 's', 'r', 'v')

/* One address of a server. */
struct endpoint {
	uint64_t id;
	struct addr addr;
	struct check_scheduler *checker; /* owned; NULL: the pool has no health check */
	struct passive_check *passive;   /* owned; NULL: the pool has one */
	bool joined;                     /* it was added to a running pool */
};

struct watched_server {
	uint32_t kind;
	UT_hash_handle hh; /* in its pool's table, by address */
	struct watched_pool *pool;
	struct origin_conf conf; /* its strings point to these: */
	char *address, *zone;    /* owned */
	const char *listed_by;   /* as in struct origin_info */
	bool by_operator, draining;
	bool is_new; /* the previous watch or process did not resolve and check it in this way */
	struct resolve *resolve; /* owned */
	size_t n_endpoints;
	struct endpoint *endpoints; /* owned */
	uint32_t round;             /* the last of the pool's lists that had it */
};

/* A registry watch keeps the HTTP client of the origin_watch that started it. */
struct shared_fetcher {
	struct snapshot snapshot;
	struct http_client *client;
};

struct watched_pool {
	uint32_t kind;
	struct origin_watch *watch;
	const struct pool_conf *conf;
	/* During a reload, the running and the staged pool of one name point to each other. */
	struct watched_pool *running, *staged;
	struct discover *discover;       /* owned, unless `running` has it too; NULL: none */
	struct shared_fetcher *fetcher;  /* a reference, for `discover` */
	uint64_t source_id;              /* see discover_identity() */
	struct watched_server *table;    /* owned: all servers */
	struct watched_server **servers; /* the same, in the order of the lists */
	size_t n_servers, n_leaving;     /* leaving servers come last */
	struct loop_timer overlap;       /* ends the use of leaving servers */
	bool has_list;   /* the servers reflect the first answer or failure of `discover` */
	bool overlaps;   /* that timer is set */
	uint32_t round;  /* counts list updates */
	bool is_running; /* the initial names and source have answered: new servers now join */
};

struct origin_watch {
	uint32_t kind;
	struct origin_watch_setup setup;
	struct origin_watch *staged; /* during a reload; otherwise NULL */
	struct resolver *resolver;   /* owned, as are the following */
	struct shared_fetcher *fetcher;
	uint64_t resolver_id; /* a hash of its servers */
	mono_t started_at;
	struct rng rng;
	struct loop_task task;
	struct loop_timer poll;     /* of the passive checks */
	struct watched_pool *pools; /* in configuration order */
	size_t n_pools;
	size_t reported_pool; /* where origin_watch_report() last found an origin */
};

/* Schedules the on_change callback. */
void watch_change(struct origin_watch *watch);
/* Sets `target` and `server_name`, which borrow from the server and its watch. */
void endpoint_check_target(const struct watched_server *server, const struct endpoint *endpoint,
			   struct check_scheduler_setup *setup);
struct check_report endpoint_report(const struct endpoint *endpoint);

/* Errors: -ENOMEM, -EINVAL (a configured server is no host:port). Close the pool even then. */
int watched_pool_open(struct origin_watch *watch, const struct pool_conf *conf,
		      struct watched_pool *pool);
void watched_pool_close(struct watched_pool *pool); /* accepts a zeroed pool */
/* Call it in each turn with a change. It removes leaving servers that have been replaced. */
void watched_pool_settle(struct watched_pool *pool);
/* Call it when the discovered list or the operator's edits have changed. */
int watched_pool_update(struct watched_pool *pool);
/* NULL: there is no such server, or it is leaving. */
const struct watched_server *watched_pool_server(const struct watched_pool *pool,
						 const char *address);
struct origin_place watched_pool_place(const struct watched_pool *pool, const char *address);
/* Is server_works() true of any of its servers? */
bool watched_pool_works(const struct watched_pool *pool);
bool watched_pool_answered(const struct watched_pool *pool);
bool watched_pool_is_ready(const struct watched_pool *pool); /* see origin_watch_is_ready() */
/* Takes over the discovery source. Call it once the watch has no `previous`. */
void watched_pool_activate(struct watched_pool *pool);
