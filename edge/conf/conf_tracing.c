/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_tracing: `tracing`.
 */
#include "edge/conf/conf_priv.h"

/* clang-format off */
static const struct conf_choice accepts[] = {
	{ "never", TRACE_ACCEPT_NEVER }, { "trusted", TRACE_ACCEPT_TRUSTED }, { "always", TRACE_ACCEPT_ALWAYS }, { NULL, 0 }
};

static const struct conf_key header_keys[] = {
	{ .name = "", .type = CONF_TYPE_STRING, CONF_AT(struct trace_header_conf, value), .help = "The header's value, which is sent literally." },
	CONF_PATH(struct trace_header_conf, file, CONF_OPTIONAL, CONF_NO_INITIAL, "A file that contains the header's value on one line. The edge reads it for each batch, as `process.user`."),
	CONF_END
};
static const struct conf_section header_section = {
	.name = "tracing.headers", .struct_size = sizeof(struct trace_header_conf), .keys = header_keys, .key_offset = offsetof(struct trace_header_conf, name),
	.help = "Request headers for the collector, by name. Values are never logged or shown by the admin API.",
};

static const struct conf_key tracing_keys[] = {
	CONF_STRING  (struct trace_conf, endpoint, CONF_OPTIONAL, CONF_NO_INITIAL, "The collector's complete OTLP/HTTP URL, such as `http://127.0.0.1:4318/v1/traces`. Without it, origins and logs get trace IDs, but no spans are exported."),
	CONF_COUNT   (struct trace_conf, one_in, 0, 1000000000, "100", "The sample rate of traces that start at the edge: 100 selects 1 in 100 at random, and 0 selects none."),
	CONF_CHOICE  (struct trace_conf, accept, accepts, "always", "Whether the edge continues the trace in a request's `traceparent` header, with its sampling decision. `trusted` does so only for the proxies in `forwarded.trusted`. Other requests start a new trace."),
	CONF_BOOL    (struct trace_conf, exemplars, "false", "Adds a trace ID as an exemplar to each bucket of `meridian_edge_request_duration_seconds`, in the OpenMetrics format. Requires `endpoint`."),
	CONF_STRING  (struct trace_conf, service_name, CONF_OPTIONAL, "meridian-edge", "The `service.name` resource attribute of the exported spans."),
	CONF_DURATION(struct trace_conf, "timeout", timeout_ms, 10, 60 * S, "5s", "How long the edge waits for the collector to accept a batch of spans before it drops the batch."),
	CONF_PATH    (struct trace_conf, ca, CONF_OPTIONAL, CONF_NO_INITIAL, "A PEM file with CAs to trust for an HTTPS collector, in addition to the system's."),
	CONF_PATH    (struct trace_conf, authorization_file, CONF_OPTIONAL, CONF_NO_INITIAL, "A file with the value of the `Authorization` header for the collector, such as `Bearer TOKEN`. The edge reads it for each batch, as `process.user`."),
	CONF_MAP     (struct trace_conf, headers, n_headers, &header_section, "Up to 32 request headers for the collector: `{X-Scope-OrgID: shop, X-Api-Key: {file: otlp.key}}`."),
	CONF_END
};
const struct conf_section tracing_section = {
	.name = "tracing", .struct_size = sizeof(struct trace_conf), .keys = tracing_keys,
	.help = "Distributed tracing with OpenTelemetry (OTLP) and W3C Trace Context. Each request becomes one span.",
};
/* clang-format on */
