/* SPDX-License-Identifier: Apache-2.0
 *
 * exporter: a thread that posts batches of spans from the ring to an OTLP collector. Spans that the
 * collector does not accept are dropped and counted. Call these functions on the control thread.
 */
#pragma once

#include "core/base/buf.h"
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

/* ---- request headers ---- */

/* The request headers of an OTLP export. Values are secrets, so no error text contains one. Any
 * thread; it reads files. */

enum { EXPORT_MAX_HEADERS = 32, EXPORT_MAX_VALUE_BYTES = 16384, EXPORT_ERROR_TEXT = 512 };

/* Reads a value, without a byte order mark or white space around it, into a buffer whose limit is
 * EXPORT_MAX_VALUE_BYTES. It may be empty. Returns NULL, or the cause of the failure. */
const char *export_header_read(const char *path, struct buf *value);
