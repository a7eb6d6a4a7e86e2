/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_upload: copies a multipart/form-data body (RFC 7578) without the content of its files, so
 * that the WAF can inspect the rest of a large upload. It omits only what is certainly a file, and
 * leaves malformed bodies for ModSecurity to refuse. One thread at a time.
 */
#pragma once

#include "core/base/buf.h"
#include "edge/http/message.h"

enum { UPLOAD_MAX_BOUNDARY_BYTES = 70 }; /* RFC 2046 5.1.1 */

struct waf_upload {
	struct buf kept; /* the copy */
	size_t max_bytes;
	uint8_t delimiter[2 + UPLOAD_MAX_BOUNDARY_BYTES];
	size_t delimiter_len;
	enum { UPLOAD_FIELD, UPLOAD_HEADERS, UPLOAD_FILE } state;
	size_t at; /* in `kept`: the start of the incomplete line, or of the file */
	unsigned n_dispositions;
	bool is_file;
};

/* False, with nothing to release, unless the request has one such Content-Type with a boundary. */
bool waf_upload_init(struct waf_upload *upload, const struct http_head *request, size_t max_bytes);
void waf_upload_fini(struct waf_upload *upload);
/* Takes the next bytes of the body. False: the copy exceeds `max_bytes`, or memory has run out. */
bool waf_upload_add(struct waf_upload *upload, struct span bytes);
