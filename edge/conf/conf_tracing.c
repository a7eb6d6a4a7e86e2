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
	{ .name = "", .type = CONF_TYPE_STRING, CONF_AT(struct trace_header_conf, value), .help = "the value, sent literally" },
	CONF_PATH(struct trace_header_conf, file, CONF_OPTIONAL, CONF_NO_INITIAL, "instead of a value: a file that contains it on one line. It is read for each batch, as `process.user`"),
	CONF_END
};
static const struct conf_section header_section = {
	.name = "tracing.headers", .struct_size = sizeof(struct trace_header_conf), .keys = header_keys, .key_offset = offsetof(struct trace_header_conf, name),
	.help = "Request headers for the collector, by name. Values are never logged or shown by the admin API.",
};

static const struct conf_key tracing_keys[] = {
	CONF_STRING  (struct trace_conf, endpoint, CONF_OPTIONAL, CONF_NO_INITIAL, "a collector's whole URL for OTLP over HTTP: `http://127.0.0.1:4318/v1/traces`; not given: origins and logs get ids, and no span is sent"),
	CONF_COUNT   (struct trace_conf, one_in, 0, 1000000000, "100", "of the traces that begin here one of so many is sampled, by chance; 0: none is"),
	CONF_CHOICE  (struct trace_conf, accept, accepts, "always", "whose trace is continued, and sampled if he says so; for others one is begun. `trusted`: see `forwarded`"),
	CONF_BOOL    (struct trace_conf, exemplars, "false", "in OpenMetrics, each bucket of the requests' durations names a trace that fell into it"),
	CONF_STRING  (struct trace_conf, service_name, CONF_OPTIONAL, "meridian-edge", "what the collector calls us"),
	CONF_DURATION(struct trace_conf, "timeout", timeout_ms, 10, 60 * S, "5s", "for the collector to take a batch; then it is dropped"),
	CONF_PATH    (struct trace_conf, ca, CONF_OPTIONAL, CONF_NO_INITIAL, "PEM file: CAs to trust for an https collector, in addition to the system's"),
	CONF_PATH    (struct trace_conf, authorization_file, CONF_OPTIONAL, CONF_NO_INITIAL, "a line that the collector gets as Authorization: `Bearer …`. Read anew for each batch, as `process.user`"),
	CONF_MAP     (struct trace_conf, headers, n_headers, &header_section, "at most 32 request headers for the collector: `{X-Scope-OrgID: shop, X-Api-Key: {file: otlp.key}}`"),
	CONF_END
};
const struct conf_section tracing_section = {
	.name = "tracing", .struct_size = sizeof(struct trace_conf), .keys = tracing_keys,
	.help = "Each request is a span of a trace: W3C Trace Context, and OpenTelemetry's protocol.",
};
/* clang-format on */
