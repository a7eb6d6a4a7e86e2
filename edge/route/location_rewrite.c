/* SPDX-License-Identifier: Apache-2.0
 *
 * location_rewrite: "scheme://authority" is rewritten, if present, and then the path.
 */
#include "edge/route/location_rewrite.h"

#include "edge/http/uri_escape.h"

static struct span without_slash(struct span text)
{
	while (text.len && text.at[text.len - 1] == '/')
		text.len--;
	return text;
}

/* Compares whole segments: "/a" is a prefix of "/a/b" and "/a?c", but not of "/ab". */
static bool is_below(struct span path, struct span folder)
{
	if (!span_starts(path, folder))
		return false;
	return path.len == folder.len || strchr("/?#", path.at[folder.len]);
}

/* Like strspn() or strcspn(). */
static size_t run_len(struct span text, const char *set, bool are_in_set)
{
	size_t n = 0;

	while (n < text.len && (strchr(set, text.at[n]) != NULL) == are_in_set)
		n++;
	return n;
}

static bool begins_with(struct span text, struct span word)
{
	return span_ieq(span_first(text, word.len), word);
}

struct span turn_back_authority(struct span location)
{
	if (!begins_with(location, SPAN_LIT("http://")) &&
	    !begins_with(location, SPAN_LIT("https://")))
		return SPAN_NONE;
	struct span rest = span_from(location, span_find(location, '/') + 2);
	return span_first(rest, run_len(rest, "/?#", false));
}

/* As in browsers (HTML, "shared declarative refresh steps"), "url=" and quotes are optional. */
size_t turn_back_refresh_url(struct span refresh)
{
	struct span rest = span_from(refresh, run_len(refresh, "0123456789.", true));

	if (rest.len == refresh.len)
		return refresh.len;
	rest = span_from(rest, run_len(rest, ";, \t", true));
	if (begins_with(rest, SPAN_LIT("url"))) {
		struct span value = span_trim(span_from(rest, 3));
		if (span_starts(value, SPAN_LIT("=")))
			rest = span_from(value, 1);
	}
	return (size_t)(rest.at - refresh.at) + run_len(rest, "'\" \t", true);
}

/* Strips the origin's own authority, with either scheme, from *location. */
static bool origin_cut(struct span sent, struct span *location)
{
	struct span authority = turn_back_authority(*location);

	if (!authority.len || !span_ieq(authority, sent))
		return false;
	*location = span_from(*location, (size_t)(authority.at - location->at) + authority.len);
	return true;
}

struct span turn_back(const struct turn_back *way, struct span location, struct arena *arena)
{
	struct span path = location, prefix = SPAN_LIT("");
	struct span theirs = without_slash(way->instead), ours = without_slash(way->prefix);
	bool whole = origin_cut(way->sent, &path);

	/* The reference is relative to the request, or names another host. */
	if (!whole && (!span_starts(path, SPAN_LIT("/")) || span_starts(path, SPAN_LIT("//"))))
		return location;
	if (way->instead.at && is_below(path, theirs) && (!ours.len || !is_below(path, ours))) {
		prefix = ours;
		path = span_from(path, theirs.len);
	} else if (!whole) {
		return location;
	}
	/* Two leading slashes would start a host name. */
	path = uri_one_slash(path);
	const char *slash = prefix.len || span_starts(path, SPAN_LIT("/")) ? "" : "/";
	if (!whole || !way->authority.len)
		return span_str(
			arena_printf(arena, "%.*s%s%.*s", SPAN_FMT(prefix), slash, SPAN_FMT(path)));
	/* A redirect to HTTPS on the client's own host would loop if it lost its scheme. */
	bool is_upgrade =
		span_ieq(way->sent, way->authority) && begins_with(location, SPAN_LIT("https:"));
	struct span scheme = is_upgrade ? SPAN_LIT("https") : way->scheme;
	return span_str(arena_printf(arena, "%.*s://%.*s%.*s%s%.*s", SPAN_FMT(scheme),
				     SPAN_FMT(way->authority), SPAN_FMT(prefix), slash,
				     SPAN_FMT(path)));
}
