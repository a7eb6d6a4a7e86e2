/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_tcp: `listeners[].tcp`.
 */
#include "edge/conf/conf_priv.h"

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
