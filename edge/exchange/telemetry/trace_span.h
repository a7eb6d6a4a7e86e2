/* SPDX-License-Identifier: Apache-2.0
 *
 * trace_span: an exchange as a span of a trace. Its own request names it as the parent, and so does
 * all that is made of that: for an origin, a cache's fill, a mirror, a guard's question, another
 * edge.
 */
#pragma once

#include "edge/exchange/machine/api.h"
#include "edge/trace/traceparent.h"

/* In a world with a tracer, once the client is known. Sets x->trace, if the arena has room. */
void traced_begin(struct exchange *x);
void traced_end(const struct exchange *x);
void trace_span_describe(const struct exchange *x, struct facts *facts);
