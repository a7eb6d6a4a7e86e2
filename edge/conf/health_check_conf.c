/* SPDX-License-Identifier: Apache-2.0
 *
 * health_check_conf: keys and validation of a pool's active health checks.
 */
#include "core/conf/status_set.h"
#include "edge/conf/conf_priv.h"
#include "edge/health/grpc_protobuf.h"
#include "edge/http/http_char.h"
#include "edge/origin/resolve_hostname.h"

/* clang-format off */
static const struct conf_key check_header_keys[] = {
	{ .name = "", .type = CONF_TYPE_STRING, .offset = offsetof(struct check_header_conf, value), .help = "The value of the request header." },
	CONF_END
};
static const struct conf_section check_header_section = {
	.name = "pools[].health_check.http.headers", .struct_size = sizeof(struct check_header_conf), .keys = check_header_keys, .key_offset = offsetof(struct check_header_conf, name),
	.help = "Request headers that the health check sends, as a map from name to value.",
};

static const struct conf_key http_check_keys[] = {
	CONF_STRING(struct http_check_conf, method, CONF_OPTIONAL, "GET", "The request method of the health check, such as `GET`, `HEAD` or `OPTIONS`."),
	CONF_STRING(struct http_check_conf, path, CONF_OPTIONAL, "/", "The path that the health check requests, including any query string."),
	CONF_STRING(struct http_check_conf, host, CONF_OPTIONAL, CONF_NO_INITIAL, "The `Host` header of the health check. Without it, the origin's `address` is sent as written, or `localhost` for a Unix socket."),
	CONF_MAP   (struct http_check_conf, headers, n_headers, &check_header_section, "Additional request headers of the health check, such as `{X-Probe: \"1\"}`."),
	{ .name = "expect", .type = CONF_TYPE_LIST, .offset = offsetof(struct http_check_conf, expect), .n_offset = offsetof(struct http_check_conf, n_expect),
	  .item = CONF_TYPE_STRING, .max_items = 64, .help = "The status codes that pass the check, such as `[200, 204, 300-399, 4xx]`. The default is 200 to 399." },
	CONF_STRING(struct http_check_conf, body, CONF_OPTIONAL, CONF_NO_INITIAL, "Text that must occur in the first 64 KiB of the response body. Without it, any body passes."),
	CONF_END
};
static const struct conf_section http_check_section = {
	.name = "pools[].health_check.http", .struct_size = sizeof(struct http_check_conf), .keys = http_check_keys,
	.help = "An HTTP health check. It uses TLS if the pool has `tls`. It uses HTTP/2 if the pool has `protocol: http2`. Redirects are not followed.",
};

static const struct conf_key grpc_check_keys[] = {
	CONF_STRING(struct grpc_check_conf, service, CONF_OPTIONAL, "", "The gRPC service name to check. An empty name checks the whole server."),
	CONF_STRING(struct grpc_check_conf, host, CONF_OPTIONAL, CONF_NO_INITIAL, "The `:authority` of the health check. Without it, the origin's `address` is sent as written, or `localhost` for a Unix socket."),
	CONF_END
};
static const struct conf_section grpc_check_section = {
	.name = "pools[].health_check.grpc", .struct_size = sizeof(struct grpc_check_conf), .keys = grpc_check_keys,
	.help = "A gRPC health check (`grpc.health.v1.Health/Check`), which passes on `SERVING`. It uses HTTP/2, and TLS if the pool has `tls`.",
};

static const struct conf_key conn_check_keys[] = {
	CONF_STRING(struct conn_check_conf, send, CONF_OPTIONAL, CONF_NO_INITIAL, "Text to send after connecting, such as `\"PING\\r\\n\"`. Without it, nothing is sent."),
	CONF_STRING(struct conn_check_conf, expect, CONF_OPTIONAL, CONF_NO_INITIAL, "Text that must occur in the first 4 KiB of the reply. Without it, a successful connection passes."),
	CONF_END
};
static const struct conf_section tcp_check_section = {
	.name = "pools[].health_check.tcp", .struct_size = sizeof(struct conn_check_conf), .keys = conn_check_keys,
	.help = "A health check that opens a plain TCP connection.",
};
static const struct conf_section tls_check_section = {
	.name = "pools[].health_check.tls", .struct_size = sizeof(struct conn_check_conf), .keys = conn_check_keys,
	.help = "A health check that performs a TLS handshake with the settings of the pool's `tls`.",
};

static const struct conf_key health_check_keys[] = {
	CONF_SECTION_OPTIONAL(struct health_check_conf, http, &http_check_section, "Checks each origin with an HTTP request."),
	CONF_SECTION_OPTIONAL(struct health_check_conf, grpc, &grpc_check_section, "Checks each origin with the gRPC health protocol."),
	CONF_SECTION_OPTIONAL(struct health_check_conf, tcp, &tcp_check_section, "Checks each origin with a plain TCP connection."),
	CONF_SECTION_OPTIONAL(struct health_check_conf, tls, &tls_check_section, "Checks each origin with a TLS handshake. The pool must have `tls`."),
	CONF_SCALAR  (struct health_check_conf, CONF_TYPE_IP, address, CONF_OPTIONAL, "The IP address to check instead of the origin's own."),
	CONF_COUNT   (struct health_check_conf, port, 0, 65535, "0", "The port to check instead of the origin's own. 0 uses the origin's port."),
	CONF_DURATION(struct health_check_conf, "interval", interval_ms, 50, DAY_MS, "2s", "The health check interval: the time from the end of one check to the start of the next, varied by `jitter`."),
	CONF_DURATION(struct health_check_conf, "fast_interval", fast_interval_ms, 0, DAY_MS, "0s", "The time between health checks while a healthy origin has begun to fail, or a down origin has begun to pass. 0s uses `interval`."),
	CONF_DURATION(struct health_check_conf, "down_interval", down_interval_ms, 0, DAY_MS, "0s", "The time between health checks while an origin is down and still failing. 0s uses `interval`."),
	{ .name = "jitter", .type = CONF_TYPE_COUNT, .offset = offsetof(struct health_check_conf, jitter_pct), .suffix = "%", .has_range = true, .min = 0, .max = 50, .initial = "10", .help = "The percentage by which each interval varies at random, so that edges do not check at the same moment." },
	CONF_DURATION(struct health_check_conf, "timeout",  timeout_ms,  10, 60 * S, "2s", "How long to wait for a whole health check, including the connection, before it counts as failed."),
	CONF_COUNT   (struct health_check_conf, rise, 1, 100, "2", "The number of consecutive passed checks that mark a down origin as up."),
	CONF_COUNT   (struct health_check_conf, fall, 1, 100, "3", "The number of consecutive failed checks that mark an origin as down."),
	CONF_DURATION(struct health_check_conf, "certificate_warn", certificate_warn_ms, 0, 366.0 * DAY_MS, "14d", "Warns when an origin's certificate expires within this time. A health check over TLS then logs `origin.certificate-expires`, once per certificate. 0s disables the warning."),
	CONF_END
};
const struct conf_section health_check_section = {
	.name = "pools[].health_check", .struct_size = sizeof(struct health_check_conf), .keys = health_check_keys,
	.help = "Active health checks. Each edge checks every origin address, and its workers share the result. Set exactly one of `http`, `grpc`, `tcp` and `tls`. See docs/guides/proxy/health-checks.md.",
};
/* clang-format on */

static const char is_cut_short[] = "the health check is not sent in full";

/* The edge or libcurl sets these headers. */
static bool is_reserved_health_header(struct span name)
{
	static const char *const reserved[] = { "host", "connection", "content-length",
						"transfer-encoding" };

	return span_in_nocase(name, reserved, ARRAY_LEN(reserved));
}

static void health_host_check(struct conf *conf, const char *const *host)
{
	if (*host && !host_is_valid(resolve_host_name(NULL, *host)))
		conf_error(conf, host, "expected a host, with or without a port");
}

static void health_sizes_check(struct conf *conf, const struct http_check_conf *http)
{
	size_t n_bytes = 0;

	for (size_t i = 0; i < http->n_headers; i++)
		n_bytes +=
			span_str(http->headers[i].name).len + span_str(http->headers[i].value).len;
	if (n_bytes > CHECK_MAX_HEADER_BYTES)
		(void)conf_refuse(conf, &http->headers, is_cut_short,
				  "%zu bytes of headers exceed the limit of %d for a health check: "
				  "remove some",
				  n_bytes, CHECK_MAX_HEADER_BYTES);
	if (strlen(http->path) > CHECK_MAX_PATH_BYTES)
		(void)conf_refuse(
			conf, &http->path, is_cut_short,
			"the path exceeds the limit of %d bytes for a health check: shorten it",
			CHECK_MAX_PATH_BYTES);
}

static void health_headers_check(struct conf *conf, const struct http_check_conf *http)
{
	if (http->n_headers > CHECK_MAX_HEADERS)
		(void)conf_refuse(
			conf, &http->headers, is_cut_short,
			"%zu headers exceed the limit of %d for a health check: remove some",
			http->n_headers, CHECK_MAX_HEADERS);
	for (size_t i = 0; i < http->n_headers; i++) {
		const struct check_header_conf *header = &http->headers[i];
		if (!http_is_token(span_str(header->name)))
			conf_error(conf, &header->value, "\"%s\" is not a valid header name",
				   header->name);
		else if (is_reserved_health_header(span_str(header->name)))
			conf_error(conf, &header->value, "\"%s\" cannot be set here%s",
				   header->name,
				   span_ieq(span_str(header->name), SPAN_LIT("host"))
					   ? ": use the key \"host\""
					   : "");
		if (!header->value)
			conf_error(conf, &http->headers, "\"%s\" has no value", header->name);
		header_value_check(conf, &header->value);
	}
}

static void health_http_check(struct conf *conf, const struct http_check_conf *http)
{
	if (!http->set)
		return;
	if (!http_is_token(span_str(http->method)) || strcmp(http->method, "CONNECT") == 0)
		conf_error(conf, &http->method,
			   "expected a method: \"GET\", \"HEAD\", \"OPTIONS\"");
	else if (strcmp(http->method, "HEAD") == 0 && http->body)
		conf_error(conf, &http->body,
			   "a response to HEAD has no body: use GET, or remove \"body\"");
	url_path_check(conf, &http->path, "path");
	health_host_check(conf, &http->host);
	health_sizes_check(conf, http);
	health_headers_check(conf, http);
	status_ranges_check(conf, http->expect, http->n_expect);
}

static void health_grpc_check(struct conf *conf, const struct grpc_check_conf *grpc)
{
	if (!grpc->set)
		return;
	if (strlen(grpc->service) > GRPC_HEALTH_SERVICE_MAX)
		conf_error(conf, &grpc->service, "expected at most %d bytes",
			   GRPC_HEALTH_SERVICE_MAX);
	health_host_check(conf, &grpc->host);
}

static void health_intervals_check(struct conf *conf, const struct health_check_conf *check)
{
	if (check->fast_interval_ms > check->interval_ms)
		conf_error(conf, &check->fast_interval_ms,
			   "\"fast_interval\" must not be longer than \"interval\"");
}

static void health_address_check(struct conf *conf, const struct pool_conf *pool)
{
	const struct health_check_conf *check = &pool->health_check;

	for (size_t i = 0; !check->port != !check->address.len && i < pool->n_origins; i++) {
		if (origin_socket_path(pool->origins[i].address))
			conf_error(conf, &pool->origins[i].address,
				   "%s has no IP address or port: set both `address` and `port` in "
				   "`health_check`, or neither",
				   pool->origins[i].address);
	}
}

void health_check_check(struct conf *conf, const struct pool_conf *pool)
{
	const struct health_check_conf *check = &pool->health_check;

	for (size_t i = 0; i < pool->n_origins; i++) {
		const struct origin_conf *origin = &pool->origins[i];
		if (origin->check_port &&
		    (!check->set || check->port || origin_socket_path(origin->address)))
			conf_error(conf, &origin->check_port,
				   "`check_port` needs a `host:port` origin and a `health_check` "
				   "without `port`; change those, or remove the key");
	}
	if (!check->set)
		return;
	if (check->http.set + check->grpc.set + check->tcp.set + check->tls.set != 1)
		conf_error(conf, check,
			   "expected exactly one of \"http\", \"grpc\", \"tcp\" and \"tls\"");
	health_http_check(conf, &check->http);
	health_grpc_check(conf, &check->grpc);
	if (check->tls.set && !pool_uses_tls(pool))
		conf_error(conf, &check->tls,
			   "a \"tls\" check needs \"tls\" in the pool: add it, or use a \"tcp\" "
			   "check");
	health_intervals_check(conf, check);
	health_address_check(conf, pool);
}
