/* SPDX-License-Identifier: Apache-2.0
 *
 * export_headers: the request headers of an OTLP export. Values are secrets, so no error text
 * contains one. Any thread; it reads files.
 */
#pragma once

#include "core/base/buf.h"
#include "edge/trace/trace_conf.h"

enum { EXPORT_MAX_HEADERS = 32, EXPORT_MAX_VALUE_BYTES = 16384, EXPORT_ERROR_TEXT = 512 };

struct export_headers {
	/* "Name: value", with Content-Type, Authorization and a final NULL. The lines are owned. */
	char *lines[EXPORT_MAX_HEADERS + 3];
	size_t n_lines;
	char error[EXPORT_ERROR_TEXT];
};

/* Call export_headers_fini() in any case. False: see `error`. */
bool export_headers_init(struct export_headers *headers, const struct trace_conf *conf);
void export_headers_fini(struct export_headers *headers);

/* Reads a value, without a byte order mark or white space around it, into a buffer whose limit is
 * EXPORT_MAX_VALUE_BYTES. It may be empty. Returns NULL, or the cause of the failure. */
const char *export_header_read(const char *path, struct buf *value);
