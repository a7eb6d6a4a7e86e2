/* SPDX-License-Identifier: Apache-2.0
 *
 * etag: a quoted tag may contain commas. A malformed tag ends at the next comma, so that it
 * does not swallow the following tags.
 */
#include "edge/http/etag.h"

/* Returns the length of a well-formed tag at the start of `text`, or 0. Spaces are allowed, as they
 * were when a tag was a quoted-string (RFC 2616 3.11). */
static size_t entity_tag_len(struct span text)
{
	size_t n_weak = span_starts(text, SPAN_LIT("W/")) ? 2 : 0;
	struct span quoted = span_from(text, n_weak);

	if (!span_starts(quoted, SPAN_LIT("\"")))
		return 0;
	size_t inner = span_find(span_from(quoted, 1), '"');
	return inner + 1 < quoted.len ? n_weak + inner + 2 : 0;
}

static struct entity_tag entity_tag_of(struct span text, bool valid)
{
	bool weak = span_starts(text, SPAN_LIT("W/"));

	if (!valid)
		return (struct entity_tag){ text, true };
	return (struct entity_tag){ span_from(text, weak ? 2 : 0), weak };
}

bool entity_tag_is_valid(struct span text)
{
	return text.len && entity_tag_len(text) == text.len;
}

bool entity_tag_parse(struct span text, struct entity_tag *ret_tag)
{
	if (text.len == 0)
		return false;
	*ret_tag = entity_tag_of(text, entity_tag_is_valid(text));
	return true;
}

static bool is_list_separator(uint8_t byte)
{
	return byte == ' ' || byte == '\t' || byte == ',';
}

bool entity_tag_next(struct span *rest, struct entity_tag *ret_tag)
{
	while (rest->len && is_list_separator(rest->at[0]))
		*rest = span_from(*rest, 1);
	if (!rest->len)
		return false;
	size_t n = entity_tag_len(*rest);
	struct span after = span_trim(span_from(*rest, n));
	bool valid = n && (after.len == 0 || after.at[0] == ',');
	if (!valid)
		n = span_find(*rest, ',');
	*ret_tag = entity_tag_of(span_trim(span_first(*rest, n)), valid);
	*rest = span_from(*rest, n);
	return true;
}

bool entity_tag_weak_eq(const struct entity_tag *a, const struct entity_tag *b)
{
	return span_eq(a->opaque, b->opaque);
}

bool entity_tag_strong_eq(const struct entity_tag *a, const struct entity_tag *b)
{
	return !a->weak && !b->weak && span_eq(a->opaque, b->opaque);
}
