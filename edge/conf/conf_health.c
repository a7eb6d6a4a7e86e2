/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_health: `pools[].health_check`.
 */
#include "edge/conf/conf_priv.h"

/* clang-format off */
static const struct conf_key check_header_keys[] = {
	{ .name = "", .type = CONF_TYPE_STRING, .offset = offsetof(struct check_header_conf, value), .help = "its value" },
	CONF_END
};
static const struct conf_section check_header_section = {
	.name = "pools[].health_check.http.headers", .struct_size = sizeof(struct check_header_conf), .keys = check_header_keys, .key_offset = offsetof(struct check_header_conf, name),
	.help = "Fields of the request, by their names.",
};

static const struct conf_key http_check_keys[] = {
	CONF_STRING(struct http_check_conf, method, CONF_OPTIONAL, "GET", "how it is asked: `GET`, `HEAD`, `OPTIONS`"),
	CONF_STRING(struct http_check_conf, path, CONF_OPTIONAL, "/", "what is asked for, with its query if it has one"),
	CONF_STRING(struct http_check_conf, host, CONF_OPTIONAL, CONF_NO_INITIAL, "the Host to send; none: the origin's address as written"),
	CONF_MAP   (struct http_check_conf, headers, n_headers, &check_header_section, "fields to send: `{X-Probe: \"1\"}`"),
	{ .name = "expect", .type = CONF_TYPE_LIST, .offset = offsetof(struct http_check_conf, expect), .n_offset = offsetof(struct http_check_conf, n_expect),
	  .item = CONF_TYPE_STRING, .max_items = 64, .help = "statuses that pass: `[200, 204, 300-399, 4xx]`; none: 200 to 399" },
	CONF_STRING(struct http_check_conf, body, CONF_OPTIONAL, CONF_NO_INITIAL, "what the answer's body must hold within its first 64 KiB; none: anything passes"),
	CONF_END
};
static const struct conf_section http_check_section = {
	.name = "pools[].health_check.http", .struct_size = sizeof(struct http_check_conf), .keys = http_check_keys,
	.help = "A check by HTTP; over TLS if the pool speaks it, and by HTTP/2 if the pool demands that.",
};

static const struct conf_key grpc_check_keys[] = {
	CONF_STRING(struct grpc_check_conf, service, CONF_OPTIONAL, "", "the name that is asked for; none: the whole server"),
	CONF_STRING(struct grpc_check_conf, host, CONF_OPTIONAL, CONF_NO_INITIAL, "the authority to send; none: the origin's address as written"),
	CONF_END
};
static const struct conf_section grpc_check_section = {
	.name = "pools[].health_check.grpc", .struct_size = sizeof(struct grpc_check_conf), .keys = grpc_check_keys,
	.help = "A check by gRPC's health protocol, `grpc.health.v1.Health/Check`, over HTTP/2; over TLS if the pool speaks it.",
};

static const struct conf_key conn_check_keys[] = {
	CONF_STRING(struct conn_check_conf, send, CONF_OPTIONAL, CONF_NO_INITIAL, "what is sent when the connection stands: `\"PING\\r\\n\"`; none: nothing"),
	CONF_STRING(struct conn_check_conf, expect, CONF_OPTIONAL, CONF_NO_INITIAL, "what must come within the first 4 KiB of the answer; none: the connection is enough"),
	CONF_END
};
static const struct conf_section tcp_check_section = {
	.name = "pools[].health_check.tcp", .struct_size = sizeof(struct conn_check_conf), .keys = conn_check_keys,
	.help = "A check by a connection over plain TCP.",
};
static const struct conf_section tls_check_section = {
	.name = "pools[].health_check.tls", .struct_size = sizeof(struct conn_check_conf), .keys = conn_check_keys,
	.help = "A check by a handshake of TLS, with the name and the demands of the pool's `tls`.",
};

static const struct conf_key health_check_keys[] = {
	CONF_SECTION_OPTIONAL(struct health_check_conf, http, &http_check_section, "ask by HTTP"),
	CONF_SECTION_OPTIONAL(struct health_check_conf, grpc, &grpc_check_section, "ask by gRPC"),
	CONF_SECTION_OPTIONAL(struct health_check_conf, tcp, &tcp_check_section, "connect by TCP"),
	CONF_SECTION_OPTIONAL(struct health_check_conf, tls, &tls_check_section, "shake hands by TLS"),
	CONF_SCALAR  (struct health_check_conf, CONF_TYPE_IP, address, CONF_OPTIONAL, "ask there, and not at the origin's own address"),
	CONF_COUNT   (struct health_check_conf, port, 0, 65535, "0", "ask at that port; 0: at the origin's own"),
	CONF_DURATION(struct health_check_conf, "interval", interval_ms, 50, DAY_MS, "2s", "between two checks, give or take `jitter`"),
	CONF_DURATION(struct health_check_conf, "fast_interval", fast_interval_ms, 0, DAY_MS, "0s", "instead, while results speak against what the origin is taken for: it begins to fail, or to come back. 0s: `interval`"),
	CONF_DURATION(struct health_check_conf, "down_interval", down_interval_ms, 0, DAY_MS, "0s", "instead, while it is down and does not come back. 0s: `interval`"),
	{ .name = "jitter", .type = CONF_TYPE_COUNT, .offset = offsetof(struct health_check_conf, jitter_pct), .suffix = "%", .has_range = true, .min = 0, .max = 50, .initial = "10", .help = "percent by which each interval is shorter or longer by chance, so that edges do not ask in step" },
	CONF_DURATION(struct health_check_conf, "timeout",  timeout_ms,  10, 60 * S, "2s", "for the whole check"),
	CONF_COUNT   (struct health_check_conf, rise, 1, 100, "2", "checks in a row that make an origin up"),
	CONF_COUNT   (struct health_check_conf, fall, 1, 100, "3", "checks in a row that make it down"),
	CONF_DURATION(struct health_check_conf, "certificate_warn", certificate_warn_ms, 0, 366.0 * DAY_MS, "14d", "with TLS: the log warns once when the origin's certificate holds no longer than this. 0s: never"),
	CONF_END
};
const struct conf_section health_check_section = {
	.name = "pools[].health_check", .struct_size = sizeof(struct health_check_conf), .keys = health_check_keys,
	.help = "Each origin is asked by each edge, once for all its workers, in exactly one of the ways `http`, `grpc`, `tcp` and `tls`. Without a check an origin counts as up. See docs/health.md.",
};
