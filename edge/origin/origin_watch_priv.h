/* SPDX-License-Identifier: Apache-2.0
 *
 * origin_watch_priv: what the files of origin_watch share: origin_watch.c has the watch and its
 * views, origin_watch_pool.c who the servers of a pool are, origin_watch_server.c one server.
 */
#pragma once

#include "core/base/hash_table.h"
#include "edge/discover/discover.h"
#include "edge/origin/origin_watch.h"
#include "edge/origin/resolve.h"

#define WATCH_KIND  OBJ_KIND('o', 'w', 't', 'c')
#define POOL_KIND   OBJ_KIND('o', 'w', 'p', 'l')
#define SERVER_KIND OBJ_KIND('o', 's', 'r', 'v')

/* One address of a server. */
struct endpoint {
	uint64_t id;
	struct addr addr;
	struct origin_probe *probe; /* owned; NULL: the pool has no check */
	bool joined;                /* others were at work before it */
};

struct server {
	uint32_t kind;
	UT_hash_handle hh; /* in its pool's table, by address */
	struct watched_pool *pool;
	struct origin_conf conf; /* its strings are these: */
	char *address, *zone;    /* owned */
	const char *by;          /* who lists it; static */
	bool by_hand, draining;
	struct resolve *resolve; /* owned */
	size_t n_endpoints;
	struct endpoint *endpoints; /* owned */
	uint32_t round;             /* of the pool's lists in which it was seen last */
};

struct watched_pool {
	uint32_t kind;
	struct origin_watch *watch;
	const struct pool_conf *conf;
	struct discover *discover;   /* owned; NULL: the configuration says it all */
	struct server *table;        /* owned: all that are watched */
	struct server **servers;     /* the same, in the order of the lists */
	size_t n_servers, n_leaving; /* those who leave come last */
	struct loop_timer overlap;   /* ends the use of those that are leaving */
	bool overlaps;               /* that timer is set */
	uint32_t round;              /* counts lists */
	bool at_work;                /* all that it began with has answered: who comes now joins */
};

struct origin_watch {
	uint32_t kind;
	struct origin_watch_setup setup;
	struct resolver *resolver; /* owned, as is what follows */
	struct fetcher *fetcher;
	struct rng rng;
	struct loop_task task;
	struct watched_pool *pools; /* in their order */
	size_t n_pools;
	size_t reported_pool; /* where origin_watch_report() last found an origin */
};

/* There is something new to say. */
void watch_change(struct origin_watch *watch);

/* ---- origin_watch_server.c ---------------------------------------------------------------------
 */

/* `conf` is copied. Errors: -ENOMEM, -EINVAL (no host:port). */
int server_new(struct watched_pool *pool, const struct origin_conf *conf,
	       struct server **ret_server);
void server_free(struct server *server); /* NULL is fine */
/* The same address, with other words. Errors: -ENOMEM (nothing changed). */
int server_set_conf(struct server *server, const struct origin_conf *conf);
/* Can it take over from those who leave: has it an address that is up, if anybody asks? */
bool server_works(const struct server *server);
struct origin_probe_report endpoint_report(const struct endpoint *endpoint);

/* ---- origin_watch_pool.c -----------------------------------------------------------------------
 */

/* Errors: -ENOMEM, -EINVAL (a server of the configuration is no host:port). The pool is to be
 * closed either way. */
int watched_pool_open(struct origin_watch *watch, const struct pool_conf *conf,
		      struct watched_pool *pool);
void watched_pool_close(struct watched_pool *pool); /* a zeroed one is fine */
/* Once a turn in which something has changed: lets those go who have been relieved. */
void watched_pool_settle(struct watched_pool *pool);
/* The lists are another: theirs, or what the operator has said of them. */
int watched_pool_renew(struct watched_pool *pool);
/* That of this address, unless it leaves; NULL: none. */
const struct server *watched_pool_server(const struct watched_pool *pool, const char *address);
/* Does one of its servers work? */
bool watched_pool_works(const struct watched_pool *pool);
bool watched_pool_answered(const struct watched_pool *pool);
/* What an earlier watch knew of it, while that counts; NULL: nothing. */
const struct origin_pool_fact *watched_pool_before(const struct watched_pool *pool);
