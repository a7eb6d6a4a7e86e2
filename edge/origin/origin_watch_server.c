/* SPDX-License-Identifier: Apache-2.0
 *
 * origin_watch_server: resolves one server's name, and starts health checks for each address.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/origin/origin_watch_priv.h"

/* ---- state from the previous view ---- */

static const struct origin_fact *fact_before(const struct server *server, uint64_t id)
{
	const struct origin_pool_fact *pool = watched_pool_before(server->pool);

	for (size_t i = 0; pool && i < pool->n_origins; i++) {
		if (pool->origins[i].id == id)
			return &pool->origins[i];
	}
	return NULL;
}

static struct health health_before(const struct server *server, uint64_t id)
{
	const struct origin_fact *fact = fact_before(server, id);

	return (struct health){ .state = fact ? fact->state : ORIGIN_UNKNOWN };
}

static void addrs_before(const struct server *server, struct buf *addrs)
{
	const struct origin_pool_fact *pool = watched_pool_before(server->pool);

	for (size_t i = 0; pool && i < pool->n_origins; i++) {
		if (strcmp(pool->origins[i].server, server->conf.address) == 0)
			buf_add(addrs, span_of(&pool->origins[i].addr, sizeof(struct addr)));
	}
}

/* ---- addresses ---- */

static struct tls_context *pool_tls(const struct watched_pool *pool)
{
	const struct origin_watch_setup *setup = &pool->watch->setup;

	return setup->pool_tls ? setup->pool_tls[pool->conf - setup->pools] : NULL;
}

static void on_probe_change(void *arg)
{
	watch_change(OBJ_CAST(struct origin_watch, arg, WATCH_KIND));
}

static bool plays_dead(uint64_t id, void *arg)
{
	const struct origin_watch *watch = OBJ_CAST(struct origin_watch, arg, WATCH_KIND);
	struct origin_stats *stats =
		origin_stats_get(watch->setup.stats, id, loop_now(watch->setup.loop));
	bool does = stats && origin_stats_plays_dead(stats);

	origin_stats_unref(stats);
	return does;
}

static int endpoint_check(const struct server *server, struct endpoint *endpoint)
{
	struct origin_watch *watch = server->pool->watch;
	const struct pool_conf *pool = server->pool->conf;
	struct origin_probe_setup setup = {
		.target = { .loop = watch->setup.loop,
			    .fetcher = watch->fetcher,
			    .conf = &pool->health_check,
			    .server = server->conf.address,
			    .addr = endpoint->addr,
			    .proxy_header = pool->proxy_protocol,
			    .http2 = pool->protocol == POOL_HTTP2,
			    .tls = pool_tls(server->pool),
			    .ca_file = pool->tls.ca,
			    .certificate_file = pool->tls.certificate,
			    .key_file = pool->tls.key,
			    .tls_version = pool->tls.min_version == pool->tls.max_version
						   ? pool->tls.min_version
						   : 0,
			    .insecure = !pool->tls.verify },
		.server_name = resolve_host_name(server->conf.address, pool->tls.server_name),
		.pool = pool->name,
		.rng = &watch->rng,
		.health = health_before(server, endpoint->id),
		.on_change = on_probe_change,
		.plays_dead = plays_dead,
		.id = endpoint->id,
		.arg = watch,
	};

	if (!pool->health_check.set)
		return 0;
	return err_pass(origin_probe_start(&setup, &endpoint->probe));
}

/* Marks it as having been down, so that slow start applies when it joins a running pool. */
static void endpoint_joins(const struct server *server, struct endpoint *endpoint)
{
	const struct origin_watch_setup *setup = &server->pool->watch->setup;
	struct origin_stats *stats =
		origin_stats_get(setup->stats, endpoint->id, loop_now(setup->loop));

	endpoint->joined = true;
	if (stats)
		origin_stats_up(stats, false, loop_now(setup->loop));
	origin_stats_unref(stats);
}

static int endpoint_begin(const struct server *server, const struct addr *addr,
			  struct endpoint *ret_endpoint)
{
	const struct watched_pool *pool = server->pool;

	*ret_endpoint = (struct endpoint){
		.id = origin_id(pool->conf->name, server->conf.address, addr),
		.addr = *addr,
	};
	if ((pool->at_work || watched_pool_before(pool)) && !fact_before(server, ret_endpoint->id))
		endpoint_joins(server, ret_endpoint);
	return err_pass(endpoint_check(server, ret_endpoint));
}

/* Moves the endpoint with this address out of the server. */
static bool endpoint_take(struct server *server, const struct addr *addr,
			  struct endpoint *ret_endpoint)
{
	for (size_t i = 0; i < server->n_endpoints; i++) {
		if (!addr_eq(&server->endpoints[i].addr, addr))
			continue;
		*ret_endpoint = server->endpoints[i];
		server->endpoints[i] = server->endpoints[--server->n_endpoints];
		return true;
	}
	return false;
}

static void endpoints_stop(struct server *server)
{
	for (size_t i = 0; i < server->n_endpoints; i++)
		origin_probe_stop(server->endpoints[i].probe);
	free(server->endpoints);
	server->endpoints = NULL;
	server->n_endpoints = 0;
}

/* Keeps the endpoints that remain, stops those that are gone, and starts the new ones. */
static int endpoints_renew(struct server *server)
{
	size_t n;
	const struct addr *addrs = resolve_addrs(server->resolve, &n);
	struct endpoint *renewed = calloc(n + 1, sizeof(*renewed));
	int r = 0;

	if (!renewed)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < n; i++) {
		if (endpoint_take(server, &addrs[i], &renewed[i]))
			continue;
		int began = endpoint_begin(server, &addrs[i], &renewed[i]);
		r = r < 0 ? r : began;
	}
	endpoints_stop(server);
	server->endpoints = renewed;
	server->n_endpoints = n;
	return err_pass(r);
}

static void on_resolve_change(void *arg)
{
	struct server *server = OBJ_CAST(struct server, arg, SERVER_KIND);

	/* If memory for a health check runs out, the origin is used unchecked. */
	endpoints_renew(server);
	watch_change(server->pool->watch);
}

/* Has its latest health check failed, or its latest request? */
static bool endpoint_fails(const struct server *server, const struct endpoint *endpoint)
{
	const struct origin_watch_setup *setup = &server->pool->watch->setup;
	const struct origin_probe_report report = endpoint_report(endpoint);

	if (report.checked_s && !report.passed)
		return true;
	struct origin_stats *stats =
		origin_stats_get(setup->stats, endpoint->id, loop_now(setup->loop));
	bool fails = stats && atomic_load_explicit(&stats->n_failed_in_a_row, memory_order_relaxed);
	origin_stats_unref(stats);
	return fails;
}

static bool all_endpoints_fail(void *arg)
{
	const struct server *server = OBJ_CAST(struct server, arg, SERVER_KIND);

	for (size_t i = 0; i < server->n_endpoints; i++) {
		if (!endpoint_fails(server, &server->endpoints[i]))
			return false;
	}
	return true;
}

/* ---- the server --------------------------------------------------------------------------------
 */

static int resolve_begin(struct server *server)
{
	const struct origin_watch *watch = server->pool->watch;
	CLEANUP(buf_fini) struct buf known;

	buf_init(&known, RESOLVER_MAX_ADDRS * sizeof(struct addr));
	addrs_before(server, &known);
	const struct resolve_setup setup = {
		.loop = watch->setup.loop,
		.resolver = watch->resolver,
		.server = server->conf.address,
		.max_ttl_ms = watch->setup.max_ttl_ms,
		.known = (const void *)known.at,
		.n_known = known.len / sizeof(struct addr),
		.on_change = on_resolve_change,
		.all_fail = all_endpoints_fail,
		.arg = server,
	};

	return err_pass(resolve_start(&setup, &server->resolve));
}

int server_new(struct watched_pool *pool, const struct origin_conf *conf,
	       struct server **ret_server)
{
	struct server *server = OBJ_NEW(struct server, SERVER_KIND);

	if (!server)
		return err_new(-ENOMEM);
	server->pool = pool;
	server->address = strdup(conf->address);
	int r = server->address ? server_set_conf(server, conf) : err_new(-ENOMEM);
	if (r == 0)
		r = resolve_begin(server);
	if (r == 0)
		r = endpoints_renew(server);
	if (r < 0) {
		server_free(server);
		return err_pass(r);
	}
	*ret_server = server;
	return 0;
}

int server_set_conf(struct server *server, const struct origin_conf *conf)
{
	char *zone = conf->zone ? strdup(conf->zone) : NULL;

	if (conf->zone && !zone)
		return err_new(-ENOMEM);
	free(server->zone);
	server->zone = zone;
	server->conf = *conf;
	server->conf.address = server->address;
	server->conf.zone = zone;
	return 0;
}

void server_free(struct server *server)
{
	if (!server)
		return;
	MUST(server->kind == SERVER_KIND);
	endpoints_stop(server);
	resolve_free(server->resolve);
	free(server->address);
	free(server->zone);
	OBJ_FREE(server);
}

struct origin_probe_report endpoint_report(const struct endpoint *endpoint)
{
	const struct origin_probe_report nothing = { .reason = "", .down_reason = "" };

	return endpoint->probe ? origin_probe_report(endpoint->probe) : nothing;
}

bool server_works(const struct server *server)
{
	for (size_t i = 0; i < server->n_endpoints; i++) {
		const struct endpoint *endpoint = &server->endpoints[i];
		if (!endpoint->probe || endpoint_report(endpoint).health.state == ORIGIN_UP)
			return server->conf.weight > 0;
	}
	return false;
}
