/* SPDX-License-Identifier: Apache-2.0
 *
 * traceparent_sampling: propagates the traceparent and tracestate headers (W3C Trace Context),
 * and decides whether a request is sampled. Pure.
 */
#pragma once

#include "core/base/rng.h"
#include "edge/http/message.h"

enum { TRACE_ID_BYTES = 16, TRACE_SPAN_ID_BYTES = 8, TRACEPARENT_BYTES = 55 };
enum { TRACE_SAMPLED = 1, TRACE_RANDOM = 2 }; /* flags */

struct trace_ids {
	uint8_t trace[TRACE_ID_BYTES];
	uint8_t span[TRACE_SPAN_ID_BYTES]; /* this edge's span */
	uint8_t parent[TRACE_SPAN_ID_BYTES];
	bool has_parent;
	uint8_t flags;
};

struct trace_context {
	struct trace_ids ids;
	struct span state;                /* tracestate; empty if absent or repeated */
	char text[TRACEPARENT_BYTES + 1]; /* the outgoing traceparent */
};

/* Continues the request's trace if `is_trusted` and its traceparent is valid. Otherwise starts a
 * trace, sampled once in `one_in` (0: never). The request gets a traceparent that names this span,
 * if there is space for it, so the context must live as long as the request. */
void trace_context_begin(struct trace_context *context, struct http_head *request, bool is_trusted,
			 uint32_t one_in, struct rng *rng);

/* Both return borrowed hexadecimal text. */
struct span trace_context_trace_id(const struct trace_context *context);
struct span trace_context_span_id(const struct trace_context *context);
