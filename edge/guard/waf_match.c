/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_match: the format is [file "…"] [line "…"] [id "942100"] [rev ""] [msg "…"] [data "…"]
 * [severity "2"] …, preceded by a request value and followed by the path, both unescaped.
 */
#include "edge/guard/waf_match.h"

#include "core/base/obj.h"

/* Returns the index of `needle` at or after `from`, or text.len. */
static size_t find(struct span text, struct span word, size_t from)
{
	struct span rest = span_from(text, from);
	const uint8_t *at = rest.len ? memmem(rest.at, rest.len, word.at, word.len) : NULL;

	return at ? (size_t)(at - text.at) : text.len;
}

/* Consumes `before`, which must come next, and the value up to `after`, which stays. */
static bool take(struct span *rest, struct span before, struct span after, struct span *ret_value)
{
	if (!span_starts(*rest, before))
		return false;
	*rest = span_from(*rest, before.len);
	size_t end = find(*rest, after, 0);
	if (end == rest->len)
		return false;
	*ret_value = span_first(*rest, end);
	*rest = span_from(*rest, end);
	return true;
}

bool waf_match_read(struct span text, struct waf_match *ret_match)
{
	const struct span id = SPAN_LIT("\"] [id \"");
	size_t at = find(text, id, 0);
	struct waf_match match;
	struct span number, revision;

	if (at == text.len || find(text, id, at + 1) != text.len)
		return false;
	struct span rest = span_from(text, at);
	if (!take(&rest, id, SPAN_LIT("\"] [rev \""), &number) ||
	    !span_to_u64(number, UINT32_MAX, &match.rule) ||
	    !take(&rest, SPAN_LIT("\"] [rev \""), SPAN_LIT("\"] [msg \""), &revision) ||
	    !take(&rest, SPAN_LIT("\"] [msg \""), SPAN_LIT("\"] [data \""), &match.message) ||
	    !take(&rest, SPAN_LIT("\"] [data \""), SPAN_LIT("\"] [severity \""), &match.data) ||
	    !take(&rest, SPAN_LIT("\"] [severity \""), SPAN_LIT("\""), &match.severity))
		return false;
	*ret_match = match;
	return true;
}

bool waf_match_has(struct span text, const char *const *words, size_t n_words)
{
	for (size_t i = 0; i < n_words; i++) {
		struct span word = span_str(words[i]);
		for (size_t at = 0; at + word.len <= text.len; at++) {
			if (span_ieq(span_first(span_from(text, at), word.len), word))
				return true;
		}
	}
	return false;
}

/* "Matched Data: X found within ARGS:q: value", or "ARGS:q=value". */
struct span waf_match_place(struct span data)
{
	const struct span within = SPAN_LIT(" found within ");
	size_t at = find(data, within, 0);

	if (at == data.len)
		return span_find(data, '=') < data.len ? span_first(data, span_find(data, '='))
						       : SPAN_NONE;
	struct span place = span_from(data, at + within.len);
	return span_first(place, find(place, SPAN_LIT(": "), 0));
}
