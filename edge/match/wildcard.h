/* SPDX-License-Identifier: Apache-2.0
 *
 * wildcard: matches patterns in which one '*' stands for any text. Pure.
 */
#pragma once

#include "core/base/span.h"

/* On a match, *ret_star is the text that '*' matched; its .at is NULL if the pattern has no '*'. */
static inline bool wildcard_match(struct span text, struct span pattern, struct span *ret_star)
{
	size_t star = span_find(pattern, '*');
	struct span before = span_first(pattern, star), after = span_from(pattern, star + 1);

	*ret_star = SPAN_NONE;
	if (star == pattern.len)
		return span_eq(text, pattern);
	if (text.len < before.len + after.len || !span_starts(text, before) ||
	    !span_ends(text, after))
		return false;
	*ret_star = span_first(span_from(text, before.len), text.len - before.len - after.len);
	return true;
}
