/* SPDX-License-Identifier: Apache-2.0
 *
 * exporter: a thread that posts batches of spans from the ring to an OTLP collector. Spans that the
 * collector does not accept are dropped and counted. Call these functions on the control thread.
 */
#pragma once

#include "core/event/snapshot.h"
#include "edge/trace/span_ring.h"
#include "edge/trace/trace_conf.h"

struct trace_exporter;

/* The names are borrowed. Errors: -ENOMEM, -EMFILE, -EAGAIN. */
int trace_exporter_new(const char *node, const char *region, struct trace_exporter **ret_exporter);
/* Call it after the last span was added. It flushes for up to two seconds. Accepts NULL. */
void trace_exporter_free(struct trace_exporter *exporter);

struct trace_ring *trace_exporter_ring(struct trace_exporter *exporter);
/* Sets the destination. `conf` lives in `owner`, to which a reference is taken. Errors: -ENOMEM. */
int trace_exporter_configure(struct trace_exporter *exporter, const struct trace_conf *conf,
			     struct snapshot *owner);
