/* SPDX-License-Identifier: Apache-2.0
 *
 * cookie_flags: Set-Cookie is split at every semicolon, even inside quotes, as browsers do. A
 * cookie that needs no change is passed on byte for byte.
 */
#include "edge/filter/cookie_flags.h"

#include "core/base/error.h"
#include "core/base/obj.h"

struct cookie_attributes {
	bool secure, http_only, same_site;
};

static struct span attribute_name(struct span attribute)
{
	return span_trim(span_first(attribute, span_find(attribute, '=')));
}

static struct cookie_attributes cookie_parse_attributes(struct span rest)
{
	struct cookie_attributes has = { 0 };
	struct span attribute;

	span_cut(&rest, ';', &attribute); /* skips name=value */
	while (span_cut(&rest, ';', &attribute)) {
		struct span name = attribute_name(attribute);
		has.secure |= span_ieq(name, SPAN_LIT("Secure"));
		has.http_only |= span_ieq(name, SPAN_LIT("HttpOnly"));
		has.same_site |= span_ieq(name, SPAN_LIT("SameSite"));
	}
	return has;
}

static bool cookie_is_excepted(const struct cookies_conf *conf, struct span cookie)
{
	struct span name = attribute_name(span_first(cookie, span_find(cookie, ';')));

	return span_in(name, conf->except, conf->n_except);
}

/* The last SameSite attribute should win, but clients cannot be relied on to implement that. */
static struct span same_site_remove(struct span cookie, struct arena *arena)
{
	uint8_t *copy = arena_take_bytes(arena, cookie.len);
	size_t n = span_find(cookie, ';'); /* name=value, which may be empty */
	struct span rest = span_from(cookie, n + 1), attribute;

	if (copy)
		memcpy(copy, cookie.at, n);
	while (copy && span_cut(&rest, ';', &attribute)) {
		if (span_ieq(attribute_name(attribute), SPAN_LIT("SameSite")))
			continue;
		copy[n++] = ';';
		memcpy(copy + n, attribute.at, attribute.len);
		n += attribute.len;
	}
	return span_of(copy, n);
}

static int cookie_add_flags(const struct cookies_conf *conf, bool https, struct arena *arena,
			    struct http_header *header)
{
	static const char *const same_site[] = {
		[COOKIES_UNCHANGED] = "",
		[COOKIES_LAX] = "; SameSite=Lax",
		[COOKIES_STRICT] = "; SameSite=Strict",
		[COOKIES_CROSS_SITE] = "; SameSite=None",
	};
	const struct cookie_attributes has = cookie_parse_attributes(header->value);
	bool secure = conf->secure && https && !has.secure;
	bool http_only = conf->http_only && !has.http_only;
	struct span cookie = header->value;

	if (!secure && !http_only && conf->same_site == COOKIES_UNCHANGED)
		return 0;
	if (has.same_site && conf->same_site != COOKIES_UNCHANGED)
		cookie = same_site_remove(cookie, arena);
	const char *text =
		cookie.at ? arena_printf(arena, "%.*s%s%s%s", SPAN_FMT(cookie),
					 secure ? "; Secure" : "", http_only ? "; HttpOnly" : "",
					 same_site[conf->same_site])
			  : NULL;
	if (!text)
		return err_new(-ENOBUFS);
	header->value = span_str(text);
	return 0;
}

int cookies_harden(const struct cookies_conf *conf, bool https, struct http_head *response)
{
	int r = 0;

	for (uint16_t i = 0; r == 0 && i < response->n_headers; i++) {
		struct http_header *header = &response->headers[i];
		if (header->id == HTTP_NAME_SET_COOKIE && header->value.len &&
		    !cookie_is_excepted(conf, header->value))
			r = cookie_add_flags(conf, https, response->arena, header);
	}
	return err_pass(r);
}
