/* SPDX-License-Identifier: Apache-2.0
 *
 * sni_routes: a linear search, which runs once per connection and takes nanoseconds per name.
 */
#include "edge/tcp/sni_routes.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/tcp/client_hello.h"

struct tcp_routes {
	const struct tcp_conf *conf;
	uint32_t default_pool; /* used if no route matches */
	uint32_t pools[];
};

static uint32_t tcp_pool_index(const struct pool_conf *pools, size_t n_pools, const char *name)
{
	for (size_t i = 0; name && i < n_pools; i++) {
		if (strcmp(pools[i].name, name) == 0)
			return (uint32_t)i;
	}
	return TCP_NO_POOL;
}

int tcp_routes_new(const struct tcp_conf *conf, const struct pool_conf *pools, size_t n_pools,
		   struct tcp_routes **ret_routes)
{
	struct tcp_routes *routes = malloc(sizeof(*routes) + conf->n_routes * sizeof(uint32_t));

	if (!routes)
		return err_new(-ENOMEM);
	routes->conf = conf;
	routes->default_pool = tcp_pool_index(pools, n_pools, conf->pool);
	for (size_t i = 0; i < conf->n_routes; i++)
		routes->pools[i] = tcp_pool_index(pools, n_pools, conf->routes[i].pool);
	*ret_routes = routes;
	return 0;
}

void tcp_routes_free(struct tcp_routes *routes)
{
	free(routes);
}

const struct tcp_conf *tcp_routes_conf(const struct tcp_routes *routes)
{
	return routes->conf;
}

/* "*.a.example" matches subdomains at any depth. ".a.example" also matches a.example (nginx). */
static bool sni_matches(struct span pattern, struct span name)
{
	struct span below = span_from(pattern, span_starts(pattern, SPAN_LIT("*.")));

	if (!span_starts(below, SPAN_LIT(".")))
		return span_ieq(pattern, name);
	if (below.len == pattern.len && span_ieq(span_from(pattern, 1), name))
		return true;
	return name.len > below.len && span_ieq(span_from(name, name.len - below.len), below);
}

bool tcp_route_has_name(const struct tcp_route_conf *route, struct span server_name)
{
	for (size_t i = 0; i < route->n_server_names; i++) {
		if (sni_matches(span_str(route->server_names[i]), server_name))
			return true;
	}
	return route->n_server_names == 0;
}

static bool tcp_route_has_alpn(const struct tcp_route_conf *route, struct span alpn)
{
	struct span protocol;

	while (tls_alpn_next(&alpn, &protocol)) {
		if (span_in(protocol, route->alpn, route->n_alpn))
			return true;
	}
	return route->n_alpn == 0;
}

uint32_t tcp_routes_find(const struct tcp_routes *routes, struct span server_name, struct span alpn)
{
	const struct tcp_conf *conf = routes->conf;

	for (size_t i = 0; i < conf->n_routes; i++) {
		if (tcp_route_has_name(&conf->routes[i], server_name) &&
		    tcp_route_has_alpn(&conf->routes[i], alpn))
			return routes->pools[i];
	}
	return routes->default_pool;
}
