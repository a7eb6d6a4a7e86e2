/* SPDX-License-Identifier: Apache-2.0
 *
 * span_record: records an exchange as a span of a distributed trace. The request names the span as
 * its parent, and so does every request derived from it: for an origin, a cache fill, a mirror,
 * forward authentication or a rescue.
 */
#pragma once

#include "edge/exchange/state_machine/api.h"
#include "edge/trace/traceparent_sampling.h"

/* Needs a tracer and a known client. Sets x->trace, unless the arena is full. */
void trace_span_begin(struct exchange *x);
void trace_span_end(const struct exchange *x);
void trace_span_describe(const struct exchange *x, struct request_info *info);
