/* SPDX-License-Identifier: Apache-2.0
 *
 * path_normalize: normalizes a URL path for use as a file name: percent-decodes it once, and
 * removes empty and "." segments. uri_encode() is the reverse. Pure.
 *
 * For path_normalize(), ambiguous paths are invalid: those with "..", an encoded slash, a NUL, or a
 * "%" without two digits (RFC 3986 2.1, 6.2.2).
 */
#pragma once

#include "core/base/arena.h"

enum path_outcome { PATH_OK = 0, PATH_INVALID = 1 };

/* The result starts with "/", and ends with one if `path` names a directory. It is usually `path`
 * itself, otherwise in the arena. Errors: -ENOBUFS. */
int path_normalize(struct span path, struct arena *arena, struct span *ret_normal);
/* Normalizes as nginx does: decodes all escapes, "%2F" included, merges slashes, and resolves "."
 * and "..". A NUL, a malformed escape or a ".." above the root is invalid. Otherwise as above. */
int path_resolve(struct span path, struct arena *arena, struct span *ret_resolved);
/* Decodes the well-formed escapes, and nothing else. The result's .at is NULL if the arena is full.
 */
struct span path_decode(struct span path, struct arena *arena);
/* Returns the result of path_resolve(), or of path_resolve_lenient() for an invalid path, encoded
 * again. The result's .at is NULL if the arena is full. */
struct span path_canonical(struct span path, struct arena *arena);
/* Interprets a path as the most lenient origin would: decodes all escapes, treats a backslash as a
 * slash, drops `;` parameters, and resolves empty, "." and ".." segments. The result is usually
 * `path` itself, otherwise in the arena. Errors: -ENOBUFS. */
int path_resolve_lenient(struct span path, struct arena *arena, struct span *ret_resolved);
/* Returns how many bytes of `sent`, which has no "..", spell `normal`, the beginning of its
 * path_resolve(). */
size_t path_sent_offset(struct span sent, struct span normal);
/* Returns true if a segment starts with a dot, except a leading ".well-known" (RFC 8615). */
bool path_is_hidden(struct span normal);
/* Returns what follows the last dot of the last segment; empty without a dot. */
struct span path_extension(struct span path);
