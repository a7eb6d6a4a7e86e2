/* SPDX-License-Identifier: Apache-2.0
 *
 * uri_escape: percent-encodes untrusted text for a URL that the edge generates, so that the text
 * cannot break out of its URL component or header line. Pure.
 */
#pragma once

#include "core/base/arena.h"

enum uri_part {
	URI_FULL, /* a complete URL, with its delimiters */
	URI_PATH,
	URI_FILE_PATH,    /* a path of raw file names, in which '%' is literal */
	URI_DECODED_PATH, /* the same, but brackets are kept, as nginx keeps them */
	URI_PARAMETER,    /* a name or a value in a query */
	URI_TARGET,       /* a path with a query, or a whole query */
	URI_OPAQUE,       /* any text as one value: '%' is literal, and no delimiter remains */
};

/* Encodes the bytes that `part` does not allow (RFC 3986 2.1), and keeps existing escapes. Returns
 * `text` itself if nothing changes. The result's .at is NULL if the arena is full. */
struct span uri_encode(struct span text, enum uri_part part, struct arena *arena);
/* Reduces leading slashes to one, because "//" would start a host (RFC 3986 4.2). Browsers treat a
 * backslash as a slash, but uri_encode() encodes it. */
struct span uri_one_slash(struct span path);
/* Returns true if the path has a ".." segment, before or after decoding. */
bool uri_path_has_dotdot(struct span path);
/* Returns the byte at *at, percent-decoded once, and advances *at. Keeps a malformed escape. */
uint8_t uri_decode_byte(struct span path, size_t *at);
