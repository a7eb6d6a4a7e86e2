/* SPDX-License-Identifier: Apache-2.0
 *
 * virtual_hosts: hosts are in two hash tables. A lookup tries the name, then a wildcard for each
 * parent domain (`*.b.example`, `*.example`), then "*".
 */
#include "edge/route/virtual_hosts.h"

#include <ctype.h>

#include "core/base/arena.h"
#include "core/base/clock.h"
#include "core/base/error.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"
#include "edge/log/variables.h"

#define SERVICE_MAP_KIND OBJ_KIND('s', 'v', 'c', 'm')

enum { MAX_HOST_BYTES = 256 };

struct service_host {
	UT_hash_handle hh;
	struct span name; /* for a wildcard, the part after the asterisk: ".example.com" */
	const struct service *service;
};

struct service_map {
	uint32_t kind;
	size_t n_services;
	struct service *services; /* owned */
	struct arena arena;       /* of the hosts */
	struct service_host *exact, *wildcards;
	const struct service *fallback; /* "*" */
};

/* Copies in lower case. .at is NULL without memory. */
static struct span service_copy_host(struct service_map *map, struct span name)
{
	uint8_t *copy = arena_take_bytes(&map->arena, name.len);

	for (size_t i = 0; copy && i < name.len; i++)
		copy[i] = (uint8_t)tolower(name.at[i]);
	return span_of(copy, copy ? name.len : 0);
}

static int service_table_add(struct service_host **table, struct service_host *host)
{
	return TABLE_ADD(*table, host->name, host) ? 0 : err_new(-ENOMEM);
}

/* A name that the table has already changes its service only if `replaces`. */
static int service_add_name(struct service_map *map, struct service_host **table, struct span name,
			    const struct service *service, bool replaces)
{
	struct service_host *host = ARENA_NEW(&map->arena, struct service_host), *known;

	if (!host)
		return err_new(-ENOMEM);
	host->service = service;
	host->name = service_copy_host(map, name);
	if (!host->name.at)
		return err_new(-ENOMEM);
	TABLE_FIND(*table, host->name, known);
	if (known && replaces)
		known->service = service;
	return known ? 0 : err_pass(service_table_add(table, host));
}

static int service_add_host(struct service_map *map, struct span name,
			    const struct service *service)
{
	if (span_eq(name, SPAN_LIT("*")) || (span_eq(name, SPAN_LIT("_")) && !map->fallback)) {
		map->fallback = service;
		return 0;
	}
	if (span_starts(name, SPAN_LIT("*.")))
		return err_pass(
			service_add_name(map, &map->wildcards, span_from(name, 1), service, true));
	if (!span_starts(name, SPAN_LIT(".")))
		return err_pass(service_add_name(map, &map->exact, name, service, true));
	int r = service_add_name(map, &map->wildcards, name, service, false);
	return err_pass(
		r < 0 ? r : service_add_name(map, &map->exact, span_from(name, 1), service, false));
}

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

	for (size_t i = 0; i < conf->n_hosts; i++) {
		int r = service_add_host(map, span_str(conf->hosts[i]), service);
		if (r < 0)
			return err_pass(r);
	}
	int r = service_init_hsts(map, service);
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
	int r = 0;

	if (!map)
		return err_new(-ENOMEM);
	arena_init(&map->arena, SIZE_MAX / 2); /* bounded by the configuration */
	map->services = calloc(n_confs + 1, sizeof(*map->services));
	if (!map->services)
		r = err_new(-ENOMEM);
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
	struct service_host *host, *next;

	if (!map)
		return;
	TABLE_FOREACH (map->exact, host, next)
		TABLE_DELETE(map->exact, host);
	TABLE_FOREACH (map->wildcards, host, next)
		TABLE_DELETE(map->wildcards, host);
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

const struct service *service_find(const struct service_map *map, struct span host)
{
	struct service_host *found;

	MUST(map->kind == SERVICE_MAP_KIND);
	if (host.len > MAX_HOST_BYTES)
		return map->fallback;
	TABLE_FIND(map->exact, host, found);
	if (found)
		return found->service;
	if (!map->wildcards)
		return map->fallback;
	for (size_t at = span_find(host, '.'); at < host.len;
	     at += 1 + span_find(span_from(host, at + 1), '.')) {
		TABLE_FIND(map->wildcards, span_from(host, at), found);
		/* The asterisk must match at least one byte. */
		if (found && at > 0)
			return found->service;
	}
	return map->fallback;
}
