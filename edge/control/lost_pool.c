/* SPDX-License-Identifier: Apache-2.0
 *
 * lost_pool: compares, for each route, service and TCP listener, how many of its pools have no
 * address before and after the reload. Counting is independent of the pools' names, and a pool that
 * was already empty blocks nothing. New services and mirrors have no clients to lose.
 */
#include "edge/control/lost_pool.h"

struct pool_user {
	const struct edge_conf *edge;
	const struct origin_watch *watch;
	const struct service_map *services;
	/* Exactly one. */
	const struct service_conf *service; /* without its routes */
	const struct route_conf *route;
	const struct tcp_conf *tcp;
};

static bool guards_use_pool(const struct edge_conf *edge, const char *const *names, size_t n,
			    const char *pool)
{
	for (size_t i = 0; n && i < edge->n_guards; i++) {
		if (span_eq(span_str(edge->guards[i].forward_auth.pool), span_str(pool)) &&
		    string_in(edge->guards[i].name, names, n))
			return true;
	}
	return false;
}

static bool user_has_pool(const struct pool_user *user, const char *pool)
{
	const struct service_conf *service = user->service;
	const struct route_conf *route = user->route;

	if (service)
		return string_in(pool, service->pools, service->n_pools) ||
		       string_in(pool, service->required_pools, service->n_required_pools) ||
		       guards_use_pool(user->edge, service->guards, service->n_guards, pool);
	MUST(route || user->tcp);
	bool is_used =
		span_eq(span_str(route ? route->proxy.pool : user->tcp->pool), span_str(pool));
	for (size_t i = 0; !route && i < user->tcp->n_routes; i++)
		is_used |= strcmp(user->tcp->routes[i].pool, pool) == 0;
	for (size_t i = 0; route && i < route->proxy.split.n_parts; i++)
		is_used |= route->proxy.split.parts[i].weight &&
			   strcmp(route->proxy.split.parts[i].pool, pool) == 0;
	return is_used ||
	       (route && guards_use_pool(user->edge, route->guards, route->n_guards, pool));
}

static size_t count_empty_pools(const struct pool_user *user)
{
	size_t n = 0;

	for (size_t i = 0; i < user->edge->n_pools; i++)
		n += !origin_watch_has_addresses(user->watch, i) &&
		     user_has_pool(user, user->edge->pools[i].name);
	return n;
}

struct pool_change {
	struct pool_user before, after;
	const char *pool; /* it is empty afterwards */
	bool was_empty;   /* or would become so without the reload */
	bool blocks_new_routes;
};

static bool user_loses_pool(const struct pool_change *change)
{
	return user_has_pool(&change->after, change->pool) &&
	       !(change->was_empty && user_has_pool(&change->before, change->pool)) &&
	       count_empty_pools(&change->after) > count_empty_pools(&change->before);
}

/* A renamed service is known by its first host. */
static const struct service *find_same_service(const struct service_map *services,
					       const struct service_conf *service)
{
	const struct service *other, *renamed = NULL;

	for (size_t i = 0; (other = service_at(services, i)); i++) {
		if (strcmp(other->conf->name, service->name) == 0)
			return other;
		if (other->conf->n_hosts && service->n_hosts &&
		    strcmp(other->conf->hosts[0], service->hosts[0]) == 0)
			renamed = other;
	}
	return renamed;
}

static const struct route_conf *find_same_route(const struct route_table *table,
						const struct route *route)
{
	for (size_t i = 0; i < table->n_routes; i++) {
		const struct route *other = &table->routes[i];

		if (other->kind == route->kind && span_eq(other->path, route->path) &&
		    span_eq(span_str(other->conf->path.regex), span_str(route->conf->path.regex)) &&
		    match_covers(other->match, route->match) &&
		    match_covers(route->match, other->match))
			return other->conf;
	}
	return NULL;
}

static bool service_loses_pool(struct pool_change change, const struct service *after)
{
	const struct service_map *services = change.before.services;
	const struct service *before;

	for (size_t i = 0; i < after->routes.n_routes; i++) {
		change.after.route = after->routes.routes[i].conf;
		if (!user_has_pool(&change.after, change.pool) ||
		    !(before = find_same_service(services, after->conf)))
			continue;
		change.before.route = find_same_route(&before->routes, &after->routes.routes[i]);
		if (change.before.route ? user_loses_pool(&change) : change.blocks_new_routes)
			return true;
	}
	change.before.route = change.after.route = NULL;
	change.after.service = after->conf;
	if (!user_has_pool(&change.after, change.pool) ||
	    !(before = find_same_service(services, after->conf)))
		return false;
	change.before.service = before->conf;
	return user_loses_pool(&change);
}

static bool any_service_loses_pool(struct pool_change change)
{
	const struct service *service;

	for (size_t i = 0; (service = service_at(change.after.services, i)); i++) {
		if (service_loses_pool(change, service))
			return true;
	}
	return false;
}

/* A route is known by its first server name or, without one, its first protocol. */
static struct span tcp_route_key(const struct tcp_route_conf *route)
{
	if (route->n_server_names)
		return span_str(route->server_names[0]);
	return route->n_alpn ? span_str(route->alpn[0]) : SPAN_NONE;
}

static bool pool_takes_tcp_clients(const struct pool_change *change)
{
	const struct tcp_conf *before = change->before.tcp, *after = change->after.tcp;

	for (size_t i = 0; i < after->n_routes; i++) {
		if (strcmp(after->routes[i].pool, change->pool) != 0)
			continue;
		for (size_t k = 0; k < before->n_routes; k++) {
			if (span_eq(tcp_route_key(&before->routes[k]),
				    tcp_route_key(&after->routes[i])))
				return true;
		}
	}
	return change->blocks_new_routes || span_eq(span_str(after->pool), span_str(change->pool));
}

static bool any_listener_loses_pool(struct pool_change change)
{
	const struct edge_conf *before = change.before.edge, *after = change.after.edge;

	for (size_t i = 0; i < after->n_listeners; i++) {
		change.after.tcp = &after->listeners[i].tcp;
		for (size_t k = 0; change.after.tcp->set && k < before->n_listeners; k++) {
			change.before.tcp = &before->listeners[k].tcp;
			if (addr_eq(&before->listeners[k].address, &after->listeners[i].address) &&
			    pool_takes_tcp_clients(&change) && user_loses_pool(&change))
				return true;
		}
	}
	return false;
}

const struct pool_conf *lost_pool_find(const struct edge_env *env, const struct edge_config *config,
				       const struct origin_watch *watch)
{
	const struct edge_conf *next = config->edge;
	struct pool_change change = {
		.before = { .edge = env->config->edge,
			    .watch = env->watch,
			    .services = env->config->services },
		.after = { .edge = next, .watch = watch, .services = config->services },
	};

	for (size_t i = 0; change.before.edge->n_listeners && i < next->n_pools; i++) {
		/* The old source's list would hide the failure from a rollout's stages. */
		if (env->is_provisional && origin_watch_loses_source(watch, i))
			return &next->pools[i];
		if (origin_watch_has_addresses(watch, i))
			continue;
		change.pool = next->pools[i].name;
		const struct origin_pool_info *running =
			origin_view_pool(env->origins, change.pool);
		change.was_empty =
			(running && !running->n_origins) || origin_watch_keeps_source(watch, i);
		/* A new route's origins may come later. But a pool must not lose its addresses,
		 * and a rollout, which can be forced, stops at a misspelt host name. */
		change.blocks_new_routes =
			!change.was_empty &&
			(running || (env->is_provisional && next->pools[i].n_origins));
		if (any_service_loses_pool(change) || any_listener_loses_pool(change))
			return &next->pools[i];
	}
	return NULL;
}
