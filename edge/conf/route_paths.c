/* SPDX-License-Identifier: Apache-2.0
 *
 * route_paths: a path that normalization would change can never match. In a stored revision it
 * stays, because some readings of an ambiguous URL still match it, and those requests are refused.
 */
#include "edge/conf/route_paths.h"

#include <ctype.h>

#include "core/base/obj.h"
#include "edge/conf/conf_priv.h"
#include "edge/http/path_normalize.h"
#include "edge/http/uri_escape.h"

#define NEVER_MATCHES "the route serves no request"
#define USE_VARIABLE  "to test the client's spelling, use `$path` in `match.variables`"

/* A prefix may end inside a segment: "/." matches "/.git". */
static bool path_has_removed_segment(const char *path, bool is_exact)
{
	return strstr(path, "//") || strstr(path, "/./") || strstr(path, "/../") ||
	       (is_exact && (span_ends(span_str(path), SPAN_LIT("/.")) ||
			     span_ends(span_str(path), SPAN_LIT("/.."))));
}

static void route_path_decode(struct conf *conf, struct route_path_conf *path)
{
	CLEANUP(arena_fini) struct arena arena;
	const char *const *text = path->exact ? &path->exact : &path->prefix;

	arena_init(&arena, SIZE_MAX / 2); /* bounded by the configuration */
	struct span decoded = path_decode(span_str(*text), &arena);
	path->encoded = value_text_copy(conf, uri_encode(span_str(*text), URI_PATH, &arena));
	path->decoded = value_text_copy(conf, decoded);
	if (!path->decoded || !path->encoded) {
		conf_error(conf, text, "out of memory");
	} else if (strlen(path->decoded) < decoded.len) {
		path->decoded = NULL;
		conf_refuse(
			conf, text, NEVER_MATCHES,
			"\"%.80s\" can never match: a path with %%00 gets 400; remove the route",
			*text);
	} else if (path_has_removed_segment(path->decoded, path->exact)) {
		conf_refuse(conf, text, NEVER_MATCHES,
			    "\"%.80s\" can never match, because normalization removes empty, \".\" "
			    "and \"..\" segments: write the path without them; " USE_VARIABLE,
			    *text);
	}
}

/* "%2F" and "%2e" are written to tell them from "/" and ".", which the decoded path cannot. */
static void route_regex_decode(struct conf *conf, struct route_path_conf *path)
{
	const struct span regex = span_str(path->regex);
	char *decoded = conf_alloc(conf, 2 * regex.len + 1), *end = decoded;
	struct regex *compiled = NULL;
	char reterr[REGEX_ERROR_BYTES];
	bool is_escaped = false;

	if (!decoded) {
		conf_error(conf, &path->regex, "out of memory");
		return;
	}
	for (size_t at = 0, from = 0; at < regex.len; from = at) {
		uint8_t byte = uri_decode_byte(regex, &at);

		if (at - from == 1) {
			*end++ = (char)byte;
		} else if (byte == '/' || byte == '.' || (byte < 0x7f && isalnum(byte))) {
			conf_refuse(conf, &path->regex, NEVER_MATCHES,
				    "a regular expression sees the decoded path, so it never finds "
				    "\"%.3s\": write \"%c\"; " USE_VARIABLE,
				    path->regex + from, byte);
			return;
		} else {
			end += snprintf(end, sizeof("\\xHH"), "%sx%02X", is_escaped ? "" : "\\",
					byte);
		}
		is_escaped = !is_escaped && at - from == 1 && byte == '\\';
	}
	/* In a class such as "[%ab-c]", the text was no escape. */
	if (regex_new(span_str(decoded), &compiled, reterr) == 0)
		path->decoded_regex = decoded;
	regex_free(compiled);
}

void route_path_derive(struct conf *conf, struct route_conf *route)
{
	if (route->path.exact || route->path.prefix)
		route_path_decode(conf, &route->path);
	if (route->path.regex && !route->rewrites_normalized && strchr(route->path.regex, '%'))
		route_regex_decode(conf, &route->path);
}
