/* SPDX-License-Identifier: Apache-2.0
 *
 * path: the path of a URL as it names a file: percent-decoded once, without empty or "." segments.
 * The reverse is uri_encode(). Pure.
 *
 * What could mean one thing here and another elsewhere names nothing: "..", an encoded slash, a
 * NUL, a "%" without two digits (RFC 3986 2.1, 6.2.2).
 */
#pragma once

#include "core/base/arena.h"

enum path_outcome { PATH_OK = 0, PATH_NONE = 1 };

/* The normal form, beginning with "/", and ending with one if what came speaks of a folder: mostly
 * `path` itself, and else in the arena. Errors: -ENOBUFS. */
int path_normalize(struct span path, struct arena *arena, struct span *ret_normal);
/* As the most obliging of origins would read it: what is coded is decoded, slashes too, a backslash
 * is one, parameters behind a `;` are none of the path, and empty, "." and ".." segments are
 * resolved. Mostly `path` itself, and else in the arena. Errors: -ENOBUFS. */
int path_read_freely(struct span path, struct arena *arena, struct span *ret_read);
/* Has a normal path a segment that begins with a dot? ".well-known" at its beginning (RFC 8615) is
 * none. */
bool path_is_hidden(struct span normal);
/* What is behind the last dot of its last segment; empty: there is none. */
struct span path_extension(struct span path);
