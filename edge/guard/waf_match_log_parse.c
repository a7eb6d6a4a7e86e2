/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_match_log_parse: the format is [file "…"] [line "…"] [id "942100"] [rev ""] [msg "…"] [data
 * "…"] [severity "2"] …, preceded by a request value and followed by the path, both unescaped.
 */
#include "edge/guard/waf_match_log_parse.h"

#include <ctype.h>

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

struct span waf_match_variable(const struct waf_match *match)
{
	const struct span within = SPAN_LIT(" found within ");
	size_t at = waf_match_find(match->data, within, 0);

	if (at == match->data.len)
		return match->target;
	struct span place = span_from(match->data, at + within.len);
	return span_first(place, waf_match_find(place, SPAN_LIT(": "), 0));
}

enum waf_source waf_match_source(const struct waf_match *match)
{
	struct span target = match->target.len ? match->target : waf_match_variable(match);

	if (span_eq(target, SPAN_LIT("MATCHED_VAR")) ||
	    (span_starts(target, SPAN_LIT("TX:")) && target.len > 3 && isdigit(target.at[3])))
		return WAF_SOURCE_UNKNOWN;
	bool is_unnamed = span_find(target, ':') == target.len ||
			  span_starts(target, SPAN_LIT("XML:")) ||
			  span_starts(target, SPAN_LIT("ARGS_NAMES:"));
	bool is_truncated = span_ends(match->data, SPAN_LIT(" characters omitted)"));

	return is_unnamed || is_truncated ? WAF_SOURCE_REQUEST : WAF_SOURCE_NAMED;
}
