/* SPDX-License-Identifier: Apache-2.0
 *
 * exporter: a thread that takes records out of a ring and posts them to a collector, a batch at a
 * time. What the collector does not take is dropped and counted. The control thread's.
 */
#pragma once

#include "core/event/snapshot.h"
#include "edge/trace/span_ring.h"
#include "edge/trace/trace_conf.h"

struct trace_exporter;

/* The names are borrowed. Errors: -ENOMEM, -EMFILE, -EAGAIN. */
int trace_exporter_new(const char *node, const char *region, struct trace_exporter **ret_exporter);
/* When nobody writes any more. What is left gets two seconds to leave. NULL is fine. */
void trace_exporter_free(struct trace_exporter *exporter);

struct trace_ring *trace_exporter_ring(struct trace_exporter *exporter);
/* Where to, from now on. `conf` lives in `owner`, to which a reference is taken. Errors: -ENOMEM.
 */
int trace_exporter_aim(struct trace_exporter *exporter, const struct trace_conf *conf,
		       struct snapshot *owner);
