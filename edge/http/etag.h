/* SPDX-License-Identifier: Apache-2.0
 *
 * etag: parses and compares ETag values, alone and in lists (RFC 9110 8.8.3). Pure.
 *
 * Origins send malformed tags (no quotes, "w/" for "W/"), and clients echo them. Such a tag is weak
 * and equals only identical text: enough for a 304, but never for combining ranges.
 */
#pragma once

#include "core/base/span.h"

struct entity_tag {
	struct span opaque; /* with its quotes; the entire text if malformed */
	bool weak;          /* or malformed */
};

/* Parses all of `text` as one tag. Returns false if it is empty. */
bool entity_tag_parse(struct span text, struct entity_tag *ret_tag);
/* Parses the next tag of a list and advances *rest. Returns false at the end. */
bool entity_tag_next(struct span *rest, struct entity_tag *ret_tag);
/* Accepts a quoted tag, with or without W/. */
bool entity_tag_is_valid(struct span text);

/* Weak and strong comparison (RFC 9110 8.8.3.2). Only strong equality implies identical bytes. */
bool entity_tag_weak_eq(const struct entity_tag *a, const struct entity_tag *b);
bool entity_tag_strong_eq(const struct entity_tag *a, const struct entity_tag *b);
