/* SPDX-License-Identifier: Apache-2.0
 *
 * request_headers: the configured headers of a request that a daemon itself sends. Values are
 * secrets, so no message contains one. Any thread.
 */
#pragma once

#include "core/base/buf.h"
#include "core/conf/conf.h"

enum { REQUEST_MAX_HEADERS = 32, REQUEST_MAX_VALUE_BYTES = 16384 };

struct request_header {
	const char *name;
	const char *value, *file; /* one of them is NULL */
};

/* Checks a bound map. `own` is an fnmatch(3) pattern of the headers that the `sender` sets, besides
 * those of framing and of the connection. Files are not read. False: there are too many. */
bool request_headers_check(struct conf *conf, struct request_header *const *headers, size_t n,
			   const char *sender, const char *own);
/* Reads a value, without a byte order mark or white space around it, into a buffer whose limit is
 * REQUEST_MAX_VALUE_BYTES. It may be empty. Returns NULL, or the cause of the failure. */
const char *request_header_read(const char *path, struct buf *value);
