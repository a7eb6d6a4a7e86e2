/* SPDX-License-Identifier: Apache-2.0
 *
 * origin_watch: owns the watched pools and builds the view. A new watch inherits the previous one's
 * state, so that a reload keeps servers and their health, and waits only for what is new.
 */
#include "edge/origin/origin_watch.h"

#include "cluster/model/thresholds.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "edge/origin/origin_watch_priv.h"

void watch_change(struct origin_watch *watch)
{
	loop_defer(watch->setup.loop, &watch->task);
}

static void on_watch_task(void *arg)
{
	struct origin_watch *watch = OBJ_CAST(struct origin_watch, arg, WATCH_KIND);

	for (size_t i = 0; i < watch->n_pools; i++)
		watched_pool_settle(&watch->pools[i]);
	watch->setup.on_change(watch->setup.arg);
}

static size_t pool_endpoints(const struct watched_pool *pool)
{
	size_t n = 0;

	for (size_t i = 0; i < pool->n_servers; i++)
		n += pool->servers[i]->n_endpoints;
	return n;
}

static void pool_poll_passive(const struct watched_pool *pool, mono_t now)
{
	const bool is_alone = pool_endpoints(pool) == 1;

	for (size_t i = 0; i < pool->n_servers; i++) {
		const struct watched_server *server = pool->servers[i];

		for (size_t k = 0; k < server->n_endpoints; k++) {
			if (server->endpoints[k].passive)
				passive_check_poll(server->endpoints[k].passive, is_alone, now);
		}
	}
}

/* Only the running watch polls, because a staged one has the same stats. */
static void on_watch_poll(void *arg)
{
	struct origin_watch *watch = OBJ_CAST(struct origin_watch, arg, WATCH_KIND);
	const mono_t now = loop_now(watch->setup.loop);

	for (size_t i = 0; i < watch->n_pools; i++) {
		if (watch->pools[i].conf->health_check.set)
			continue;
		pool_poll_passive(&watch->pools[i], now);
		loop_timer_set(&watch->poll, mono_add_ms(now, ORIGIN_POLL_MS));
	}
}

static void shared_fetcher_free(struct snapshot *snapshot)
{
	struct shared_fetcher *fetcher = CONTAINER_OF(snapshot, struct shared_fetcher, snapshot);

	http_client_free(fetcher->client);
	free(fetcher);
}

static int watch_open_fetcher(struct origin_watch *watch)
{
	watch->fetcher = calloc(1, sizeof(*watch->fetcher));
	if (!watch->fetcher)
		return err_new(-ENOMEM);
	snapshot_init(&watch->fetcher->snapshot, shared_fetcher_free);
	return err_pass(http_client_new(watch->setup.loop, &watch->fetcher->client));
}

static int watch_start(struct origin_watch *watch)
{
	const struct origin_watch_setup *setup = &watch->setup;
	int r = resolver_new(setup->loop, &setup->resolver, &watch->resolver);

	if (r == 0)
		r = watch_open_fetcher(watch);
	watch->pools = calloc(setup->n_pools + 1, sizeof(*watch->pools));
	if (r == 0 && !watch->pools)
		r = err_new(-ENOMEM);
	while (r == 0 && watch->n_pools < setup->n_pools) {
		size_t i = watch->n_pools++;
		r = watched_pool_open(watch, &setup->pools[i], &watch->pools[i]);
	}
	return err_pass(r);
}

int origin_watch_new(const struct origin_watch_setup *setup, struct origin_watch **ret_watch)
{
	struct origin_watch *watch = OBJ_NEW(struct origin_watch, WATCH_KIND);

	if (!watch)
		return err_new(-ENOMEM);
	watch->setup = *setup;
	if (setup->previous)
		setup->previous->staged = watch;
	if (setup->before)
		snapshot_ref(&setup->before->snapshot);
	watch->resolver_id = hash_fixed(span_str(setup->resolver.servers), 0);
	watch->started_at = loop_now(setup->loop);
	watch->task = (struct loop_task){ .fn = on_watch_task, .arg = watch };
	loop_timer_init(&watch->poll, setup->loop, on_watch_poll, watch);
	rng_seed_os(&watch->rng);
	int r = watch_start(watch);
	if (r < 0) {
		origin_watch_free(watch);
		return err_pass(r);
	}
	watch_change(watch);
	*ret_watch = watch;
	return 0;
}

void origin_watch_free(struct origin_watch *watch)
{
	if (!watch)
		return;
	if (watch->setup.previous)
		watch->setup.previous->staged = NULL;
	for (size_t i = 0; i < watch->n_pools; i++)
		watched_pool_close(&watch->pools[i]);
	resolver_free(watch->resolver);
	if (watch->fetcher)
		snapshot_unref(&watch->fetcher->snapshot);
	origin_view_unref(watch->setup.before);
	loop_undefer(watch->setup.loop, &watch->task);
	loop_timer_stop(&watch->poll);
	free(watch->pools);
	OBJ_FREE(watch);
}

void origin_watch_activate(struct origin_watch *watch, void (*on_change)(void *arg))
{
	struct origin_watch *previous = TAKE(watch->setup.previous);

	watch->setup.on_change = on_change;
	for (size_t i = 0; i < watch->n_pools; i++)
		watched_pool_activate(&watch->pools[i]);
	origin_watch_free(previous);
	loop_timer_set(&watch->poll, loop_now(watch->setup.loop));
}

static const char *origin_view_strdup(struct origin_view *view, const char *s)
{
	return arena_copy_str(&view->arena, span_str(s));
}

static bool is_far(const struct origin_watch_setup *setup, const struct origin_conf *origin)
{
	return setup->zone && origin->zone && strcmp(setup->zone, origin->zone) != 0;
}

static uint64_t sticky_of(const struct watched_server *server, const struct endpoint *endpoint)
{
	const struct pool_sticky_conf *conf = &server->pool->conf->sticky;
	const struct origin_watch_setup *setup = &server->pool->watch->setup;

	return conf->set ? origin_sticky(conf->secret ? span_str(conf->secret) : setup->secret,
					 endpoint->id)
			 : 0;
}

struct pool_view {
	struct origin_view *view;
	struct origin_pool_info *info;
	bool works; /* one of its servers works */
};

/* `max_fails` counts the requests that fail, so those must reach an origin until it is down. */
static bool passive_fault_applies(const struct pool_conf *pool, const struct passive_health *health)
{
	return health->is_down || (health->fault != ORIGIN_NO_FAULT && !pool->max_fails);
}

static int fill_origin_info(const struct pool_view *to, struct origin_info *info,
			    const struct watched_server *server, const struct endpoint *endpoint)
{
	const struct check_report health = endpoint_report(endpoint);
	const struct origin_watch_setup *setup = &server->pool->watch->setup;

	*info = (struct origin_info){
		.id = endpoint->id,
		.server = origin_view_strdup(to->view, server->conf.address),
		.addr = endpoint->addr,
		.listed_by = server->listed_by,
		.draining = server->draining,
		.weight = server->conf.weight,
		.max_connections = server->conf.max_connections,
		.backup = server->conf.backup,
		.far = is_far(setup, &server->conf),
		.sticky = sticky_of(server, endpoint),
		.state = health.health.state,
		.held = endpoint->joined && endpoint->checker && to->works &&
			health.health.state == ORIGIN_UNKNOWN,
		.reason = origin_view_strdup(to->view, health.down_reason),
		.stats = origin_stats_get(setup->stats, endpoint->id, loop_now(setup->loop)),
	};
	if (info->stats && endpoint->passive &&
	    passive_fault_applies(server->pool->conf, &info->stats->passive)) {
		info->fault = info->stats->passive.fault;
		info->state = info->stats->passive.is_down ? ORIGIN_DOWN : ORIGIN_UNKNOWN;
		info->reason = origin_view_strdup(to->view, info->stats->passive.reason);
	}
	if (info->stats) {
		info->ejection = info->stats->outcomes.ejection;
		origin_stats_up(info->stats, origin_is_active(info), loop_now(setup->loop));
	}
	return info->server && info->reason ? 0 : err_new(-ENOMEM);
}

static int fill_server_infos(const struct pool_view *to, const struct watched_server *server)
{
	struct origin_pool_info *pool = to->info;
	int r = 0;

	/* A new server whose name is still being resolved is not missed while others work. */
	if (server->n_endpoints == 0 && (resolve_answered(server->resolve) || !to->works)) {
		pool->n_servers_unresolved++;
		pool->unresolved_weight += server->conf.weight;
	}
	for (size_t i = 0; r == 0 && i < server->n_endpoints; i++)
		r = fill_origin_info(to, &pool->origins[pool->n_origins++], server,
				     &server->endpoints[i]);
	return err_pass(r);
}

static int fill_pool_info(const struct watched_pool *pool, struct origin_view *view,
			  struct origin_pool_info *ret_pool)
{
	const struct origin_watch_setup *setup = &pool->watch->setup;
	const struct pool_view to = { view, ret_pool, watched_pool_works(pool) };
	int r = 0;

	ret_pool->name = origin_view_strdup(view, pool->conf->name);
	ret_pool->checked = pool->conf->health_check.set;
	ret_pool->is_resolving = !watched_pool_answered(pool);
	ret_pool->close_on_down = pool->conf->close_on_down;
	ret_pool->close_on_failback = pool->conf->close_on_failback;
	ret_pool->stats = origin_stats_get(setup->stats, origin_pool_id(pool->conf->name),
					   loop_now(setup->loop));
	ret_pool->origins =
		arena_take(&view->arena, (pool_endpoints(pool) + 1) * sizeof(*ret_pool->origins));
	if (!ret_pool->name || !ret_pool->origins)
		return err_new(-ENOMEM);
	for (size_t i = 0; r == 0 && i < pool->n_servers; i++)
		r = fill_server_infos(&to, pool->servers[i]);
	if (r == 0)
		origin_pool_complete(ret_pool, pool->conf->panic_below_pct);
	return err_pass(r);
}

int origin_watch_view(const struct origin_watch *watch, struct origin_view **ret_view)
{
	struct origin_view *view = origin_view_new(watch->n_pools);
	int r = view ? 0 : err_new(-ENOMEM);

	origin_stats_sweep(watch->setup.stats, loop_now(watch->setup.loop));
	for (size_t i = 0; r == 0 && i < watch->n_pools; i++)
		r = fill_pool_info(&watch->pools[i], view, &view->pools[i]);
	if (r < 0) {
		origin_view_unref(view);
		return err_pass(r);
	}
	origin_view_index(view);
	*ret_view = view;
	return 0;
}

static const struct endpoint *server_endpoint(const struct watched_server *server, uint64_t id)
{
	for (size_t i = 0; i < server->n_endpoints; i++) {
		if (server->endpoints[i].id == id)
			return &server->endpoints[i];
	}
	return NULL;
}

/* Callers list the pools in order, so the search starts at the pool of the previous result. */
static const struct endpoint *watch_endpoint(struct origin_watch *watch, uint64_t id,
					     const struct watched_server **ret_server)
{
	for (size_t i = 0; i < watch->n_pools; i++) {
		size_t at = (watch->reported_pool + i) % watch->n_pools;
		const struct watched_pool *pool = &watch->pools[at];

		for (size_t j = 0; j < pool->n_servers; j++) {
			const struct endpoint *found = server_endpoint(pool->servers[j], id);

			if (found) {
				watch->reported_pool = at;
				*ret_server = pool->servers[j];
				return found;
			}
		}
	}
	return NULL;
}

bool origin_watch_report(struct origin_watch *watch, uint64_t id, struct check_report *ret_report)
{
	const struct watched_server *server;
	const struct endpoint *endpoint = watch_endpoint(watch, id, &server);

	if (!endpoint || !endpoint->checker)
		return false;
	*ret_report = check_scheduler_report(endpoint->checker);
	return true;
}

bool origin_watch_check_target(struct origin_watch *watch, uint64_t id,
			       struct check_scheduler_setup *setup)
{
	const struct watched_server *server;
	const struct endpoint *endpoint = watch_endpoint(watch, id, &server);

	if (endpoint)
		endpoint_check_target(server, endpoint, setup);
	return endpoint != NULL;
}

static struct watched_pool *find_watched_pool(const struct origin_watch *watch, const char *name)
{
	for (size_t i = 0; i < watch->n_pools; i++) {
		if (strcmp(watch->pools[i].conf->name, name) == 0)
			return &watch->pools[i];
	}
	return NULL;
}

void origin_watch_edited(struct origin_watch *watch)
{
	for (; watch; watch = watch->staged) {
		for (size_t i = 0; i < watch->n_pools; i++)
			watched_pool_update(&watch->pools[i]); /* failures are logged */
		watch_change(watch);
	}
}

bool origin_watch_place(const struct origin_watch *watch, const char *pool, const char *address,
			struct origin_place *ret_place)
{
	const struct watched_pool *found = find_watched_pool(watch, pool);

	if (found)
		*ret_place = watched_pool_place(found, address);
	return found != NULL;
}

static bool origins_have(const struct origin_conf *origins, size_t n, const char *address)
{
	for (size_t i = 0; i < n; i++) {
		if (strcmp(origins[i].address, address) == 0)
			return true;
	}
	return false;
}

bool origin_watch_lists(const struct origin_watch *watch, size_t i, const char *address)
{
	const struct watched_pool *pool = &watch->pools[i];
	size_t n = 0;
	const struct origin_conf *discovered =
		pool->discover ? discover_servers(pool->discover, &n) : NULL;

	return watched_pool_server(pool, address) || origins_have(discovered, n, address) ||
	       origins_have(pool->conf->origins, pool->conf->n_origins, address);
}

void origin_watch_shared_with(const struct origin_watch *watch, const char *pool,
			      const char *address, struct buf *shared_with)
{
	for (size_t i = 0; i < watch->n_pools; i++) {
		const char *name = watch->pools[i].conf->name;

		if (strcmp(name, pool) != 0 && origin_watch_lists(watch, i, address))
			origin_shared_add(shared_with, name);
	}
}

const char *origin_watch_listed_by(const struct origin_watch *watch, const char *pool,
				   const char *address)
{
	const struct watched_server *server =
		watched_pool_server(find_watched_pool(watch, pool), address);

	return server ? server->listed_by : NULL;
}

const struct discover *origin_watch_discover(const struct origin_watch *watch, size_t i)
{
	MUST(i < watch->n_pools);
	return watch->pools[i].discover;
}

bool origin_watch_answered(const struct origin_watch *watch)
{
	for (size_t i = 0; i < watch->n_pools; i++) {
		if (!watched_pool_answered(&watch->pools[i]))
			return false;
	}
	return true;
}

bool origin_watch_pool_answered(const struct origin_watch *watch, size_t i)
{
	return watched_pool_answered(&watch->pools[i]);
}

bool origin_watch_is_ready(const struct origin_watch *watch)
{
	for (size_t i = 0; i < watch->n_pools; i++) {
		if (!watched_pool_is_ready(&watch->pools[i]))
			return false;
	}
	return true;
}

bool origin_watch_has_addresses(const struct origin_watch *watch, size_t i)
{
	const struct watched_pool *pool = &watch->pools[i];

	for (size_t k = 0; k < pool->n_servers - pool->n_leaving; k++) {
		if (pool->servers[k]->n_endpoints)
			return true;
	}
	return false;
}

static bool pool_source_works(const struct watched_pool *pool)
{
	return !pool->discover ||
	       (discover_answered(pool->discover) && !discover_report(pool->discover).error[0]);
}

bool origin_watch_keeps_source(const struct origin_watch *watch, size_t i)
{
	const struct watched_pool *pool = &watch->pools[i], *running = pool->running;

	return running && running->source_id == pool->source_id && !running->conf->n_origins &&
	       !pool->conf->n_origins;
}

bool origin_watch_loses_source(const struct origin_watch *watch, size_t i)
{
	const struct watched_pool *pool = &watch->pools[i], *running = pool->running;

	return running && running->source_id != pool->source_id && pool_source_works(running) &&
	       !pool_source_works(pool);
}

const char *origin_watch_lost_pool(const struct origin_watch *watch)
{
	for (size_t i = 0; watch->setup.before && i < watch->n_pools; i++) {
		const struct watched_pool *pool = &watch->pools[i];

		if (pool_endpoints(pool) || (!pool->n_servers && pool_source_works(pool)))
			continue;
		const struct origin_pool_info *before =
			origin_view_pool(watch->setup.before, pool->conf->name);
		if (before && before->n_origins)
			return pool->conf->name;
	}
	return NULL;
}
