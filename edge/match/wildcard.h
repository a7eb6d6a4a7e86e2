/* SPDX-License-Identifier: Apache-2.0
 *
 * wildcard: patterns in which one star may stand for anything. Pure.
 */
#pragma once

#include "core/base/span.h"

/* Does the text fit the pattern? *ret_star is what its star stands for then; .at NULL: it has none.
 */
static inline bool wildcard_fits(struct span text, struct span pattern, struct span *ret_star)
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
