/* SPDX-License-Identifier: Apache-2.0
 *
 * uri_escape: text of anybody's, as a part of a URL that we write: it can end no part before its
 * end, nor the line that the URL stands in. Pure.
 */
#pragma once

#include "core/base/arena.h"

enum uri_part {
	URI_WHOLE, /* a URL, with all that parts it */
	URI_PATH,
	URI_NAMES,     /* a path of files' names, none of them encoded yet */
	URI_PARAMETER, /* a name or a value in a query */
};

/* What must not stand there is encoded (RFC 3986 2.1); what is encoded already stays. The text
 * itself when there is nothing to do; .at NULL without room. */
struct span uri_encode(struct span text, enum uri_part part, struct arena *arena);
/* Where several slashes begin a path they would begin a host (RFC 3986 4.2): the last one is kept.
 * A backslash, which browsers take for one, is encoded above. */
struct span uri_one_slash(struct span path);
/* Has the path a segment "..", for whoever decodes it, too? */
bool uri_path_climbs(struct span path);
