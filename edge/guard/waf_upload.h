/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_upload: copies a request body without the content of its files, so that the WAF can inspect
 * the rest of a large upload. The body is multipart/form-data (RFC 7578), or one file. It omits
 * only what is certainly a file, and leaves malformed bodies for ModSecurity to refuse. One thread
 * at a time.
 */
#pragma once

#include "core/base/buf.h"
#include "edge/http/message.h"

enum { UPLOAD_MAX_BOUNDARY_BYTES = 70 }; /* RFC 2046 5.1.1 */

enum { UPLOAD_MAX_TYPE_BYTES = 256 };

/* A body is one file if its media type begins like one of these. Also regular expressions. */
#define UPLOAD_FILE_TYPES                                                                          \
	"application/octet-stream|binary/octet-stream|image/|audio/|video/|font/|application/pdf|" \
	"application/zip|application/x-zip|application/gzip|application/x-gzip|application/x-tar|" \
	"application/zstd|application/x-xz|application/x-bzip2|application/x-7z|"                  \
	"application/java-archive|application/msword|application/vnd.ms-|"                         \
	"application/vnd.openxmlformats-|application/vnd.oasis.opendocument"
/* Likewise, but only with PUT, because scripts POST JSON as text. */
#define UPLOAD_TEXT_TYPES "text/plain|text/csv|text/markdown"

struct waf_upload {
	struct buf kept; /* the copy */
	size_t max_bytes;
	uint8_t delimiter[2 + UPLOAD_MAX_BOUNDARY_BYTES];
	size_t delimiter_len;
	enum { UPLOAD_FIELD, UPLOAD_HEADERS, UPLOAD_FILE, UPLOAD_WHOLE_BODY } state;
	size_t at; /* in `kept`: the start of the incomplete line, or of the file */
	unsigned n_dispositions;
	bool is_file;
};

/* libmodsecurity accepts a multipart boundary only unquoted and as the first parameter. Returns a
 * Content-Type in that form, in `text`, or else `type` if parsers may disagree on its meaning. */
struct span waf_upload_normalize_type(struct span type, char text[UPLOAD_MAX_TYPE_BYTES]);

/* False, with nothing to release, if the request is no upload. */
bool waf_upload_init(struct waf_upload *upload, const struct http_head *request, size_t max_bytes);
void waf_upload_fini(struct waf_upload *upload);
/* Takes the next bytes of the body. False: the copy exceeds `max_bytes`, or memory has run out. */
bool waf_upload_add(struct waf_upload *upload, struct span bytes);
