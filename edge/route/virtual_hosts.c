/* SPDX-License-Identifier: Apache-2.0
 *
 * virtual_hosts: the map owns the compiled services and their host table.
 */
#include "edge/route/virtual_hosts.h"

#include "core/base/arena.h"
#include "core/base/clock.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/log/variables.h"
#include "edge/route/host_table.h"

#define SERVICE_MAP_KIND OBJ_KIND('s', 'v', 'c', 'm')

struct service_map {
	uint32_t kind;
	size_t n_services;
	struct service *services; /* owned */
	struct arena arena;       /* of the HSTS headers */
	struct host_table *hosts; /* owned */
};

static int service_init_hsts(struct service_map *map, struct service *service)
{
	const struct hsts_conf *hsts = &service->conf->hsts;

	if (!hsts->set)
		return 0;
	service->hsts = span_str(arena_printf(&map->arena, "max-age=%lld%s%s",
					      (long long)(hsts->max_age_ms / MS_PER_S),
					      hsts->include_subdomains ? "; includeSubDomains" : "",
					      hsts->preload ? "; preload" : ""));
	return service->hsts.at ? 0 : err_new(-ENOMEM);
}

static int service_init_headers(struct service *service)
{
	const void *place;
	char reterr[HEADER_RULES_TEXT];
	struct buf text;

	int r = header_rules_new(&service->conf->request_headers, &service->request_rules, &place,
				 reterr);
	if (r == 0)
		r = header_rules_new(&service->conf->response_headers, &service->response_rules,
				     &place, reterr);
	buf_init(&text, KEY_VARS_MAX_BYTES);
	header_rules_key_vars(service->request_rules, &text);
	/* On another listener, the same URL may belong to another service with the same store. */
	if (service->conf->n_listeners)
		buf_add_str(&text, "\nv$service");
	if (r == 0)
		r = edge_vars_vary_key_new(&text, &service->key_vars);
	buf_fini(&text);
	return err_pass(r);
}

static int service_init_policies(struct service *service, const struct guard_set *guards)
{
	const struct service_conf *conf = service->conf;
	int r = header_policy_new(&conf->security, NULL, &service->security);

	for (size_t i = 0; r == 0 && i < service->routes.n_routes; i++) {
		struct route *route = &service->routes.routes[i];

		r = guard_chain_new(guards, conf->guards, conf->n_guards, route->conf->guards,
				    route->conf->n_guards, &route->guards);
		if (r == 0)
			r = header_policy_new(&conf->security, &route->conf->security,
					      &route->security);
	}
	return err_pass(r);
}

static int service_init(struct service_map *map, struct service *service,
			const struct route_pools *pools)
{
	const struct service_conf *conf = service->conf;

	int r = host_table_add(map->hosts, service);
	if (r == 0)
		r = service_init_hsts(map, service);
	if (r == 0)
		r = service_init_headers(service);
	if (r == 0)
		r = route_table_init(&service->routes, conf->routes, conf->n_routes, pools);
	return err_pass(r < 0 ? r : service_init_policies(service, &pools->guards));
}

int service_map_new(const struct service_conf *confs, size_t n_confs,
		    const struct route_pools *pools, struct service_map **ret_map)
{
	struct service_map *map = OBJ_NEW(struct service_map, SERVICE_MAP_KIND);

	if (!map)
		return err_new(-ENOMEM);
	arena_init(&map->arena, SIZE_MAX / 2); /* bounded by the configuration */
	map->services = calloc(n_confs + 1, sizeof(*map->services));
	int r = map->services ? host_table_new(&map->hosts) : err_new(-ENOMEM);
	for (size_t i = 0; r == 0 && i < n_confs; i++) {
		map->services[i].conf = &confs[i];
		map->n_services = i + 1;
		r = service_init(map, &map->services[i], pools);
	}
	if (r < 0) {
		service_map_free(map);
		return err_pass(r);
	}
	*ret_map = map;
	return 0;
}

void service_map_free(struct service_map *map)
{
	if (!map)
		return;
	host_table_free(map->hosts);
	for (size_t i = 0; map->services && i < map->n_services; i++) {
		var_free(map->services[i].key_vars);
		header_policy_free(map->services[i].security);
		header_rules_free(map->services[i].request_rules);
		header_rules_free(map->services[i].response_rules);
		route_table_fini(&map->services[i].routes);
	}
	free(map->services);
	arena_fini(&map->arena);
	OBJ_FREE(map);
}

const struct service *service_at(const struct service_map *map, size_t i)
{
	return i < map->n_services ? &map->services[i] : NULL;
}

const struct service *service_find(const struct service_map *map, struct span host,
				   struct span listener, struct regex_scratch *scratch)
{
	MUST(map->kind == SERVICE_MAP_KIND);
	return host_table_find(map->hosts, host, listener, scratch);
}
