/* SPDX-License-Identifier: Apache-2.0
 *
 * unused_warnings: warns of pools, stores and maps that are defined and never used.
 */
#include "core/base/obj.h"
#include "core/conf/path_warnings.h"
#include "edge/conf/conf_priv.h"

static void used_name_add(struct conf *conf, struct name_set **used, const char *name)
{
	if (name)
		(void)name_set_add(conf, used, span_str(name));
}

void pool_uses_collect(struct conf *conf, const struct edge_conf *edge, struct name_set **http,
		       struct name_set **tcp)
{
	for (size_t i = 0; i < edge->n_guards; i++)
		used_name_add(conf, http, edge->guards[i].forward_auth.pool);
	for (size_t i = 0; i < edge->n_services; i++) {
		for (size_t j = 0; j < edge->services[i].n_routes; j++) {
			const struct route_conf *route = &edge->services[i].routes[j];

			used_name_add(conf, http, route->proxy.pool);
			used_name_add(conf, http, route->mirror.pool);
			for (size_t k = 0; k < route->proxy.split.n_parts; k++)
				used_name_add(conf, http, route->proxy.split.parts[k].pool);
		}
	}
	for (size_t i = 0; i < edge->n_listeners; i++) {
		const struct tcp_conf *proxy = &edge->listeners[i].tcp;

		used_name_add(conf, tcp, proxy->pool);
		for (size_t k = 0; k < proxy->n_routes; k++)
			used_name_add(conf, tcp, proxy->routes[k].pool);
	}
}

static void service_uses_add(struct conf *conf, const struct service_conf *service,
			     struct name_set **pools, struct name_set **stores)
{
	for (size_t i = 0; i < service->n_pools; i++)
		used_name_add(conf, pools, service->pools[i]);
	for (size_t i = 0; i < service->n_required_pools; i++)
		used_name_add(conf, pools, service->required_pools[i]);
	used_name_add(conf, pools, service->primary.pool);
	for (size_t i = 0; i < service->n_routes; i++)
		used_name_add(conf, stores, service->routes[i].cache.store);
}

static void stores_warn(struct conf *conf, const struct edge_conf *edge, struct name_set *used)
{
	CLEANUP(name_set_free) struct name_set *paths = NULL;

	for (size_t i = 0; i < edge->n_stores; i++) {
		const struct cache_conf *store = &edge->stores[i];

		if (!name_set_has(used, span_str(store->name)))
			conf_warn(
				conf, &store->name,
				"the store \"%s\" is never used: name it in a route's `cache`, or "
				"remove it",
				store->name);
		if (store->disk.set)
			path_parent_warn(conf, &store->disk.path, store->disk.path);
		if (store->disk.set && !name_set_add(conf, &paths, span_str(store->disk.path)))
			conf_refuse(conf, &store->disk.path, "the store has no disk",
				    "another store uses this directory: "
				    "give each its own");
	}
}

static bool has_error_page_file(const struct error_page_conf *pages, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (pages[i].file && !pages[i].literal)
			return true;
	}
	return false;
}

/* The file of an error page is read later, and may use any map. */
static void maps_unused_warn(struct conf *conf, const struct edge_conf *edge)
{
	bool is_unknown = has_error_page_file(edge->error_pages, edge->n_error_pages);

	for (size_t i = 0; i < edge->n_services; i++) {
		const struct service_conf *service = &edge->services[i];
		is_unknown |= has_error_page_file(service->error_pages, service->n_error_pages);
		for (size_t k = 0; k < service->n_routes; k++)
			is_unknown |= has_error_page_file(service->routes[k].error_pages,
							  service->routes[k].n_error_pages);
	}
	for (size_t i = 0; !is_unknown && i < edge->n_maps; i++) {
		if (!edge->maps[i].is_used)
			conf_warn(conf, &edge->maps[i].name,
				  "this map is never used: write $map_%s in a value, or remove it",
				  edge->maps[i].name);
	}
}

void unused_warn(struct conf *conf, const struct edge_conf *edge)
{
	CLEANUP(name_set_free) struct name_set *pools = NULL;
	CLEANUP(name_set_free) struct name_set *stores = NULL;

	for (size_t i = 0; i < edge->n_services; i++)
		service_uses_add(conf, &edge->services[i], &pools, &stores);
	pool_uses_collect(conf, edge, &pools, &pools);
	for (size_t i = 0; i < edge->n_pools; i++) {
		if (!name_set_has(pools, span_str(edge->pools[i].name)))
			conf_warn(conf, &edge->pools[i].name,
				  "the pool \"%s\" is never used: name it in a route or a TCP "
				  "listener, or remove it",
				  edge->pools[i].name);
	}
	stores_warn(conf, edge, stores);
	maps_unused_warn(conf, edge);
}
