/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_match_log_parse: the format is [file "…"] [line "…"] [id "942100"] [rev ""] [msg "…"] [data
 * "…"] [severity "2"] …, preceded by a request value and followed by the path, both unescaped.
 */
#include "edge/guard/waf_match_log_parse.h"

#include "core/base/obj.h"

/* Returns the index of `needle` at or after `from`, or text.len. */
static size_t waf_match_find(struct span text, struct span needle, size_t from)
{
	struct span rest = span_from(text, from);
	const uint8_t *at = rest.len ? memmem(rest.at, rest.len, needle.at, needle.len) : NULL;

	return at ? (size_t)(at - text.at) : text.len;
}

/* Consumes `before`, which must come next, and the value up to `after`, which stays. */
static bool waf_match_cut(struct span *rest, struct span before, struct span after,
			  struct span *ret_value)
{
	if (!span_starts(*rest, before))
		return false;
	*rest = span_from(*rest, before.len);
	size_t end = waf_match_find(*rest, after, 0);
	if (end == rest->len)
		return false;
	*ret_value = span_first(*rest, end);
	*rest = span_from(*rest, end);
	return true;
}

bool waf_match_read(struct span text, struct waf_match *ret_match)
{
	const struct span id = SPAN_LIT("\"] [id \"");
	size_t at = waf_match_find(text, id, 0);
	struct waf_match match;
	struct span number, revision;

	if (at == text.len || waf_match_find(text, id, at + 1) != text.len)
		return false;
	struct span rest = span_from(text, at);
	if (!waf_match_cut(&rest, id, SPAN_LIT("\"] [rev \""), &number) ||
	    !span_to_u64(number, UINT32_MAX, &match.rule) ||
	    !waf_match_cut(&rest, SPAN_LIT("\"] [rev \""), SPAN_LIT("\"] [msg \""), &revision) ||
	    !waf_match_cut(&rest, SPAN_LIT("\"] [msg \""), SPAN_LIT("\"] [data \""),
			   &match.message) ||
	    !waf_match_cut(&rest, SPAN_LIT("\"] [data \""), SPAN_LIT("\"] [severity \""),
			   &match.data) ||
	    !waf_match_cut(&rest, SPAN_LIT("\"] [severity \""), SPAN_LIT("\""), &match.severity))
		return false;
	const struct span against = SPAN_LIT("' against variable `");

	rest = span_first(text, at);
	rest = span_from(rest, waf_match_find(rest, against, 0));
	if (!waf_match_cut(&rest, against, SPAN_LIT("' (Value: `"), &match.target))
		match.target = SPAN_NONE;
	*ret_match = match;
	return true;
}

bool waf_match_has(struct span text, const char *const *keywords, size_t n_keywords)
{
	for (size_t i = 0; i < n_keywords; i++) {
		struct span needle = span_str(keywords[i]);
		for (size_t at = 0; at + needle.len <= text.len; at++) {
			if (span_ieq(span_first(span_from(text, at), needle.len), needle))
				return true;
		}
	}
	return false;
}

/* "Matched Data: X found within ARGS:q: value", or "ARGS:q=value". */
struct span waf_match_variable(struct span data)
{
	const struct span within = SPAN_LIT(" found within ");
	size_t at = waf_match_find(data, within, 0);

	if (at == data.len)
		return span_find(data, '=') < data.len ? span_first(data, span_find(data, '='))
						       : SPAN_NONE;
	struct span place = span_from(data, at + within.len);
	return span_first(place, waf_match_find(place, SPAN_LIT(": "), 0));
}

struct span waf_match_value(struct span data)
{
	size_t at = waf_match_find(data, SPAN_LIT(" found within "), 0);

	at = waf_match_find(data, SPAN_LIT(": "), at);
	return at < data.len ? span_from(data, at + 2) : data;
}
