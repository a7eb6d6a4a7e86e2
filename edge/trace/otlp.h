/* SPDX-License-Identifier: Apache-2.0
 *
 * otlp: encodes spans as the body of an OTLP request, with OpenTelemetry's attribute names for HTTP
 * servers. docs/guides/operations/tracing.md lists them. Pure.
 */
#pragma once

#include "edge/trace/span_ring.h"

struct otlp_sender {
	const char *service_name, *node, *region;
};

/* Appends to `out`. Errors: -ENOMEM. */
int otlp_write(const struct otlp_sender *sender, const struct trace_record *const *records,
	       size_t n, struct buf *out);
