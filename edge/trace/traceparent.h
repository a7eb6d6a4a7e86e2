/* SPDX-License-Identifier: Apache-2.0
 *
 * traceparent: a request's place in a trace, as the fields traceparent and tracestate carry it (W3C
 * Trace Context). Pure.
 */
#pragma once

#include "core/base/rng.h"
#include "edge/http/message.h"

enum { TRACE_ID_BYTES = 16, TRACE_SPAN_ID_BYTES = 8, TRACEPARENT_BYTES = 55 };
enum { TRACE_SAMPLED = 1, TRACE_RANDOM = 2 }; /* flags */

struct trace_ids {
	uint8_t trace[TRACE_ID_BYTES];
	uint8_t span[TRACE_SPAN_ID_BYTES]; /* ours */
	uint8_t parent[TRACE_SPAN_ID_BYTES];
	bool has_parent;
	uint8_t flags;
};

struct trace_context {
	struct trace_ids ids;
	struct span state;                /* of the request; empty: none, or in several fields */
	char text[TRACEPARENT_BYTES + 1]; /* for those whom we ask */
};

/* Continues the request's trace, if it names one rightly and `is_believed`; else begins one, which
 * is sampled once in `one_in` (0: never). The request names us as the parent from now on, if it has
 * room for the field, so the context must live as long. */
void trace_context_begin(struct trace_context *context, struct http_head *request, bool is_believed,
			 uint32_t one_in, struct rng *rng);

/* In hex; borrowed. */
struct span trace_context_trace_id(const struct trace_context *context);
struct span trace_context_span_id(const struct trace_context *context);
