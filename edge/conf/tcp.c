/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp: keys and validation of a listener's `tcp` (layer 4 proxying, routing by SNI and ALPN).
 */
#include "core/conf/conf_empty_list.h"
#include "edge/conf/conf_priv.h"
#include "edge/tcp/sni_routes.h"

/* clang-format off */
static const struct conf_key route_keys[] = {
	CONF_LIST_OF(struct tcp_route_conf, server_names, n_server_names, CONF_TYPE_STRING, CONF_OPTIONAL, "SNI names that the route matches. `*.example.com` matches all subdomains, and `.example.com` also the domain itself. Without this key, SNI is not checked."),
	CONF_LIST_OF(struct tcp_route_conf, alpn, n_alpn, CONF_TYPE_STRING, CONF_OPTIONAL, "ALPN protocols, such as `h2` or `postgresql`, of which the client must offer one. Without this key, ALPN is not checked."),
	CONF_STRING (struct tcp_route_conf, pool, CONF_REQUIRED, CONF_NO_INITIAL, "Name of the pool that receives matching connections."),
	CONF_END
};
static const struct conf_section tcp_route_section = {
	.name = "listeners[].tcp.routes[]", .struct_size = sizeof(struct tcp_route_conf), .keys = route_keys,
	.help = "Routes TLS connections by SNI and ALPN. The first matching route wins. Unless the listener has `tls`, the connection is not decrypted (TLS passthrough).",
};

static const struct conf_key tcp_keys[] = {
	CONF_STRING  (struct tcp_conf, pool, CONF_OPTIONAL, CONF_NO_INITIAL, "Name of the pool for connections that match no route. Without this key, they are closed."),
	CONF_LIST    (struct tcp_conf, routes, n_routes, &tcp_route_section, CONF_OPTIONAL, "Routes by the client's TLS ClientHello. With routes, the client must send first, within `timeouts.client_header`."),
	CONF_DURATION(struct tcp_conf, "idle_timeout", idle_timeout_ms, 10, 7 * DAY_MS, "1h", "Time to wait for data in either direction before the connection is closed."),
	CONF_DURATION(struct tcp_conf, "half_closed_timeout", half_closed_timeout_ms, 0, 7 * DAY_MS, "0s", "Time to wait for data after one side has finished sending (half-close). 0s uses `idle_timeout`."),
	CONF_DURATION(struct tcp_conf, "keep_alive", keep_alive_ms, 0, DAY_MS, "2m", "Idle time before TCP keepalive probes are sent to both sides, which detects dead peers and keeps firewall state. `net.ipv4.tcp_keepalive_intvl` and `tcp_keepalive_probes` apply afterwards. 0s sends none."),
	CONF_END
};
const struct conf_section tcp_section = {
	.name = "listeners[].tcp", .struct_size = sizeof(struct tcp_conf), .keys = tcp_keys,
	.help = "Layer 4 proxying: the listener relays bytes between clients and origins, whatever the protocol. See docs/guides/proxy/tcp.md.",
};
/* clang-format on */

enum { PROTOCOL_MAX_BYTES = 255 };

/* Whether every client that offers a protocol of `narrow` matches the `alpn` of `wide`. */
static bool alpn_covers(const struct tcp_route_conf *wide, const struct tcp_route_conf *narrow)
{
	for (size_t i = 0; wide->n_alpn && i < narrow->n_alpn; i++) {
		if (!span_in(span_str(narrow->alpn[i]), wide->alpn, wide->n_alpn))
			return false;
	}
	return wide->n_alpn == 0 || narrow->n_alpn > 0;
}

/* Returns a route before `last` that takes all its connections for this name, or NULL. */
static const struct tcp_route_conf *
earlier_tcp_route(const struct tcp_conf *tcp, const struct tcp_route_conf *last, struct span name)
{
	for (const struct tcp_route_conf *route = tcp->routes; route < last; route++) {
		if (alpn_covers(route, last) && tcp_route_has_name(route, name))
			return route;
	}
	return NULL;
}

static void tcp_server_names_check(struct conf *conf, const struct tcp_conf *tcp,
				   const struct tcp_route_conf *route)
{
	for (size_t i = 0; i < route->n_server_names; i++) {
		const char **name = &route->server_names[i];
		if (!*name)
			continue;
		spelling_fix_host(conf, name);
		const struct tcp_route_conf *before =
			earlier_tcp_route(tcp, route, span_str(*name));
		if (!host_pattern_is_valid(span_str(*name)))
			conf_error(conf, name, "\"%s\" is not a valid server name: %s", *name,
				   spelling_host_advice(*name)
					   ?: "expected a host name or \"*.example.com\"");
		else if (before)
			conf_warn(
				conf, name,
				"this name can never match: the route on line %u matches it first",
				conf_line(conf, &before->pool));
	}
}

static void tcp_route_check(struct conf *conf, const struct tcp_conf *tcp,
			    struct tcp_route_conf *route)
{
	if (!route->n_server_names && !route->n_alpn)
		conf_error(conf, &route->pool,
			   "this route has no condition: add \"server_names\" or \"alpn\", or set "
			   "\"tcp.pool\" as the default pool");
	tcp_server_names_check(conf, tcp, route);
	const struct tcp_route_conf *before = route->n_alpn && !route->n_server_names
						      ? earlier_tcp_route(tcp, route, SPAN_NONE)
						      : NULL;
	if (before)
		conf_warn(conf, &route->alpn,
			  "this route can never match: the route on line %u takes the same "
			  "protocols; remove one",
			  conf_line(conf, &before->pool));
	for (size_t i = 0; i < route->n_alpn; i++) {
		size_t len = route->alpn[i] ? strlen(route->alpn[i]) : 1;
		if (len == 0 || len > PROTOCOL_MAX_BYTES)
			conf_error(conf, &route->alpn[i],
				   "expected an ALPN protocol of 1 to 255 bytes, such as \"h2\"");
	}
	conf_refuse_empty_names(conf, &route->server_names, &route->n_server_names);
	conf_refuse_empty_names(conf, &route->alpn, &route->n_alpn);
}

void tcp_listener_check(struct conf *conf, const struct edge_conf *edge, const struct tcp_conf *tcp)
{
	if (!tcp->set)
		return;
	if (!tcp->pool && tcp->n_routes == 0)
		conf_error(conf, tcp,
			   "expected \"pool\" or \"routes\" as the destination of connections");
	pool_name_check(conf, edge, &tcp->pool);
	for (size_t i = 0; i < tcp->n_routes; i++) {
		tcp_route_check(conf, tcp, &tcp->routes[i]);
		pool_name_check(conf, edge, &tcp->routes[i].pool);
	}
}
