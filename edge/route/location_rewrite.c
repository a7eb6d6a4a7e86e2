/* SPDX-License-Identifier: Apache-2.0
 *
 * location_rewrite: "scheme://authority" is rewritten, if present, and then the path.
 */
#include "edge/route/location_rewrite.h"

#include "edge/http/uri_escape.h"

static struct span trim_trailing_slashes(struct span text)
{
	while (text.len && text.at[text.len - 1] == '/')
		text.len--;
	return text;
}

/* Compares whole segments: "/a" is a prefix of "/a/b" and "/a?c", but not of "/ab". */
static bool path_is_below(struct span path, struct span dir)
{
	if (!span_starts(path, dir))
		return false;
	return path.len == dir.len || strchr("/?#", path.at[dir.len]);
}

/* Like strspn() or strcspn(). */
static size_t count_leading(struct span text, const char *set, bool are_in_set)
{
	size_t n = 0;

	while (n < text.len && (strchr(set, text.at[n]) != NULL) == are_in_set)
		n++;
	return n;
}

static bool starts_nocase(struct span text, struct span needle)
{
	return span_ieq(span_first(text, needle.len), needle);
}

struct span location_authority(struct span location)
{
	if (!starts_nocase(location, SPAN_LIT("http://")) &&
	    !starts_nocase(location, SPAN_LIT("https://")))
		return SPAN_NONE;
	struct span rest = span_from(location, span_find(location, '/') + 2);
	return span_first(rest, count_leading(rest, "/?#", false));
}

/* As in browsers (HTML, "shared declarative refresh steps"), "url=" and quotes are optional. */
size_t location_refresh_offset(struct span refresh)
{
	struct span rest = span_from(refresh, count_leading(refresh, "0123456789.", true));

	if (rest.len == refresh.len)
		return refresh.len;
	rest = span_from(rest, count_leading(rest, ";, \t", true));
	if (starts_nocase(rest, SPAN_LIT("url"))) {
		struct span value = span_trim(span_from(rest, 3));
		if (span_starts(value, SPAN_LIT("=")))
			rest = span_from(value, 1);
	}
	return (size_t)(rest.at - refresh.at) + count_leading(rest, "'\" \t", true);
}

/* Strips the origin's own authority, with either scheme, from *location. */
static bool strip_origin(struct span sent, struct span *location)
{
	struct span authority = location_authority(*location);

	if (!authority.len || !span_ieq(authority, sent))
		return false;
	*location = span_from(*location, (size_t)(authority.at - location->at) + authority.len);
	return true;
}

struct span location_rewrite(const struct location_mapping *mapping, struct span location,
			     struct arena *arena)
{
	struct span path = location, prefix = SPAN_LIT("");
	struct span internal = trim_trailing_slashes(mapping->replacement),
		    public = trim_trailing_slashes(mapping->prefix);
	bool is_absolute = strip_origin(mapping->sent, &path);

	/* The reference is relative to the request, or names another host. */
	if (!is_absolute &&
	    (!span_starts(path, SPAN_LIT("/")) || span_starts(path, SPAN_LIT("//"))))
		return location;
	if (mapping->replacement.at && path_is_below(path, internal) &&
	    (!public.len || !path_is_below(path, public))) {
		prefix = public;
		path = span_from(path, internal.len);
	} else if (!is_absolute) {
		return location;
	}
	/* Two leading slashes would start a host name. */
	path = uri_one_slash(path);
	const char *slash = prefix.len || span_starts(path, SPAN_LIT("/")) ? "" : "/";
	if (!is_absolute || !mapping->authority.len)
		return span_str(
			arena_printf(arena, "%.*s%s%.*s", SPAN_FMT(prefix), slash, SPAN_FMT(path)));
	/* A redirect to HTTPS on the client's own host would loop if it lost its scheme. */
	bool is_upgrade = span_ieq(mapping->sent, mapping->authority) &&
			  starts_nocase(location, SPAN_LIT("https:"));
	struct span scheme = is_upgrade ? SPAN_LIT("https") : mapping->scheme;
	return span_str(arena_printf(arena, "%.*s://%.*s%.*s%s%.*s", SPAN_FMT(scheme),
				     SPAN_FMT(mapping->authority), SPAN_FMT(prefix), slash,
				     SPAN_FMT(path)));
}
