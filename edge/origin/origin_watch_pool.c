/* SPDX-License-Identifier: Apache-2.0
 *
 * origin_watch_pool: merges a pool's configured servers, discovered servers and operator edits. A
 * server that stays listed keeps its addresses, health and counters. Any other leaves at once,
 * unless its source allows an overlap (discover_overlap()) and no listed server works yet. The
 * overlap is bounded, because the address may be given to another application.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "edge/origin/origin_watch_priv.h"

enum { OVERLAP_MAX_MS = 30000 };

const struct server *watched_pool_server(const struct watched_pool *pool, const char *address)
{
	const struct server *server;

	TABLE_FIND(pool->table, span_str(address), server);
	return server && server->round == pool->round ? server : NULL;
}

const struct origin_pool_fact *watched_pool_before(const struct watched_pool *pool)
{
	const struct origin_view *before = pool->watch->setup.before;

	return before && !pool->at_work ? origin_view_pool(before, pool->conf->name) : NULL;
}

static bool any_works(const struct watched_pool *pool, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (server_works(pool->servers[i]))
			return true;
	}
	return false;
}

bool watched_pool_works(const struct watched_pool *pool)
{
	return any_works(pool, pool->n_servers);
}

bool watched_pool_answered(const struct watched_pool *pool)
{
	for (size_t i = 0; i < pool->n_servers; i++) {
		if (!resolve_answered(pool->servers[i]->resolve))
			return false;
	}
	return !pool->discover || discover_answered(pool->discover);
}

static void origin_log(const char *event, const struct server *server)
{
	if (server->pool->at_work)
		LOG_INFO(event, kv_str("pool", server->pool->conf->name),
			 kv_str("server", server->conf.address));
}

static struct server *server_find(const struct watched_pool *pool, const char *address)
{
	struct server *server;

	TABLE_FIND(pool->table, span_str(address), server);
	return server;
}

static int server_begin(struct watched_pool *pool, const struct origin_conf *conf,
			struct server **ret_server)
{
	struct server *server;
	int r = server_new(pool, conf, &server);

	if (r < 0)
		return err_pass(r);
	if (!TABLE_ADD(pool->table, span_str(server->conf.address), server)) {
		server_free(server);
		return err_new(-ENOMEM);
	}
	*ret_server = server;
	return 0;
}

static void server_end(struct watched_pool *pool, struct server *server)
{
	MUST(pool->table);
	TABLE_DELETE(pool->table, server);
	server_free(server);
}

static void server_leaves(struct watched_pool *pool, struct server *server)
{
	origin_log("origin.leaves", server);
	server_end(pool, server);
}

static const struct origin_edit *edit_of(const struct watched_pool *pool, const char *address)
{
	const struct origin_edits *edits = pool->watch->setup.edits;

	return edits ? origin_edits_find(edits, pool->conf->name, address) : NULL;
}

/* Appends to pool->servers, which has space. Skips duplicates. `listed_by` NULL: the operator. */
static int server_put(struct watched_pool *pool, const struct origin_conf *conf, const char *by)
{
	struct server *server = server_find(pool, conf->address);
	const struct origin_edit *edit = edit_of(pool, conf->address);
	struct origin_conf said = *conf;

	if ((server && server->round == pool->round) || (edit && edit->removed))
		return 0;
	if (edit)
		origin_edit_apply(edit, &said);
	int r = server ? server_set_conf(server, &said) : server_begin(pool, &said, &server);
	if (r < 0) {
		LOG_ERROR("origin.start", kv_str("pool", pool->conf->name),
			  kv_str("server", conf->address), kv_err(r));
		return err_pass(r);
	}
	if (server->round == 0)
		origin_log("origin.joins", server);
	server->by = by ? by : "operator";
	server->by_hand = !by;
	server->draining = edit && edit->draining;
	server->round = pool->round;
	pool->servers[pool->n_servers++] = server;
	return 0;
}

/* Logs each failure, and returns the first. */
static int servers_put(struct watched_pool *pool, const struct origin_conf *confs, size_t n,
		       const char *by)
{
	int r = 0;

	for (size_t i = 0; i < n; i++) {
		int put = server_put(pool, &confs[i], by);
		r = r < 0 ? r : put;
	}
	return err_pass(r);
}

static void added_put(struct watched_pool *pool)
{
	const struct origin_edits *edits = pool->watch->setup.edits;
	const struct origin_edit *edit;

	for (size_t i = 0; edits && (edit = origin_edits_at(edits, i)); i++) {
		const struct origin_conf conf = { .address = edit->address, .weight = 1 };
		if (edit->added && strcmp(edit->pool, pool->conf->name) == 0)
			server_put(pool, &conf, NULL);
	}
}

/* Has the operator removed it, or withdrawn the edit that added it? */
static bool is_removed(const struct server *server)
{
	const struct origin_edit *edit = edit_of(server->pool, server->conf.address);

	return server->by_hand || (edit && edit->removed);
}

/* Handles the servers that are no longer listed. One that the operator removed goes at once. */
static void leaving_put(struct watched_pool *pool)
{
	struct server *server, *next;

	pool->n_leaving = 0;
	TABLE_FOREACH (pool->table, server, next) {
		if (server->round == pool->round)
			continue;
		if (is_removed(server) || !pool->discover ||
		    discover_overlap(pool->discover) == DISCOVER_OVERLAP_NONE) {
			server_leaves(pool, server);
			continue;
		}
		pool->servers[pool->n_servers++] = server;
		pool->n_leaving++;
	}
}

int watched_pool_renew(struct watched_pool *pool)
{
	size_t n_heard = 0;
	const struct origin_conf *heard =
		pool->discover ? discover_servers(pool->discover, &n_heard) : NULL;
	const struct origin_edits *edits = pool->watch->setup.edits;
	size_t n_max = pool->conf->n_origins + n_heard + (edits ? origin_edits_count(edits) : 0) +
		       TABLE_COUNT(pool->table) + 1;
	struct server **servers = calloc(n_max, sizeof(struct server *));

	if (!servers)
		return err_new(-ENOMEM);
	free(pool->servers);
	pool->servers = servers;
	pool->n_servers = 0;
	pool->round++;
	int r = servers_put(pool, pool->conf->origins, pool->conf->n_origins, "configuration");
	if (heard)
		servers_put(pool, heard, n_heard, discover_report(pool->discover).source);
	added_put(pool);
	leaving_put(pool);
	return err_pass(r);
}

static bool needs_overlap(const struct watched_pool *pool)
{
	size_t n_stay = pool->n_servers - pool->n_leaving;
	bool is_resolving = false;

	if (pool->n_leaving == 0 || n_stay == 0 || any_works(pool, n_stay))
		return false;
	for (size_t i = 0; i < n_stay; i++)
		is_resolving |= !resolve_answered(pool->servers[i]->resolve);
	return is_resolving || discover_overlap(pool->discover) == DISCOVER_OVERLAP_HEALTHY;
}

static void overlap_end(struct watched_pool *pool)
{
	for (size_t i = pool->n_servers - pool->n_leaving; i < pool->n_servers; i++)
		server_leaves(pool, pool->servers[i]);
	pool->n_servers -= pool->n_leaving;
	pool->n_leaving = 0;
	pool->overlaps = false;
	loop_timer_stop(&pool->overlap);
}

static void on_overlap_over(void *arg)
{
	struct watched_pool *pool = OBJ_CAST(struct watched_pool, arg, POOL_KIND);

	overlap_end(pool);
	watch_change(pool->watch);
}

void watched_pool_settle(struct watched_pool *pool)
{
	if (!needs_overlap(pool))
		overlap_end(pool);
	else if (!pool->overlaps)
		loop_timer_set(&pool->overlap,
			       mono_add_ms(loop_now(pool->watch->setup.loop), OVERLAP_MAX_MS));
	pool->overlaps = pool->n_leaving > 0;
	pool->at_work = pool->at_work || watched_pool_answered(pool);
}

static void on_discover_change(void *arg)
{
	struct watched_pool *pool = OBJ_CAST(struct watched_pool, arg, POOL_KIND);

	watched_pool_renew(pool);
	watch_change(pool->watch);
}

/* The previous watch's discovered list for the pool of this name. */
static const struct origin_conf *known_before(const struct watched_pool *pool, size_t *ret_n)
{
	const struct origin_watch *elder = pool->watch->setup.elder;

	*ret_n = 0;
	for (size_t i = 0; elder && i < elder->n_pools; i++) {
		const struct watched_pool *before = &elder->pools[i];
		if (before->discover && strcmp(before->conf->name, pool->conf->name) == 0)
			return discover_servers(before->discover, ret_n);
	}
	return NULL;
}

static int discover_begin(struct watched_pool *pool)
{
	const struct origin_watch *watch = pool->watch;
	struct discover_setup setup = {
		.loop = watch->setup.loop,
		.fetcher = watch->fetcher,
		.resolver = watch->resolver,
		.max_ttl_ms = watch->setup.max_ttl_ms,
		.pool = pool->conf->name,
		.state_folder = watch->setup.state_folder,
		.readers = watch->setup.readers,
		.is_upgrade = watch->setup.is_upgrade,
		.conf = &pool->conf->discover,
		.on_change = on_discover_change,
		.arg = pool,
	};

	if (!pool->conf->discover.set)
		return 0;
	setup.known = known_before(pool, &setup.n_known);
	return err_pass(discover_start(&setup, &pool->discover));
}

int watched_pool_open(struct origin_watch *watch, const struct pool_conf *conf,
		      struct watched_pool *pool)
{
	*pool = (struct watched_pool){ .kind = POOL_KIND, .watch = watch, .conf = conf };
	loop_timer_init(&pool->overlap, watch->setup.loop, on_overlap_over, pool);
	int r = discover_begin(pool);

	return r < 0 ? err_pass(r) : err_pass(watched_pool_renew(pool));
}

void watched_pool_close(struct watched_pool *pool)
{
	struct server *server, *next;

	loop_timer_stop(&pool->overlap);
	discover_stop(pool->discover);
	TABLE_FOREACH (pool->table, server, next)
		server_end(pool, server);
	free(pool->servers);
	*pool = (struct watched_pool){ .kind = 0 };
}
