/* SPDX-License-Identifier: Apache-2.0
 *
 * location_rewrite: decides whether a URL names the origin. "scheme://authority" is rewritten, if
 * present, and then the path.
 */
#include "edge/exchange/route/location_rewrite.h"

#include "core/base/error.h"
#include "edge/exchange/state_machine/api.h"
#include "edge/http/host.h"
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

static bool is_public_host(const struct exchange *x, struct span host)
{
	const struct service_conf *service = x->service->conf;

	if (span_in_nocase(host, service->hosts, service->n_hosts))
		return true;
	return span_eq(host, x->request->host);
}

/* Does the URL name an origin of the pool? Any of them, since a cached response does not record its
 * origin. */
static bool names_origin(const struct exchange *x, struct span url, struct span sent)
{
	const struct origin_set *origins = x->config->pools[x->pool].origins;
	struct span authority = location_authority(url);
	struct http_host named, requested;

	if (!authority.len || span_ieq(authority, x->request->authority) ||
	    http_host_parse(authority, x->arena, &named) != HTTP_HOST_OK)
		return false;
	bool is_https = span_find(url, ':') == strlen("https");
	uint16_t port = named.port ? named.port : is_https ? 443 : 80;
	bool is_usual_port = port == 80 || port == 443;
	struct span host = named.host;

	/* An origin may have the site's public name in split-horizon DNS. */
	if (is_usual_port && is_public_host(x, host))
		return false;
	if (host.at[0] == '[')
		host = span_of(host.at + 1, host.len - 2);
	if (origin_set_has(origins, host, port))
		return true;
	/* Many servers add their own port to the Host header. But a redirect from HTTP to HTTPS may
	 * mean a listener of the edge that has the same number. */
	return !is_usual_port && (x->client.secure || !is_https) &&
	       http_host_parse(sent, x->arena, &requested) == HTTP_HOST_OK &&
	       span_eq(requested.host, named.host) && origin_set_has(origins, SPAN_NONE, port);
}

static struct span with_origin_scheme(const struct exchange *x, struct span url,
				      struct arena *arena)
{
	const char *scheme = pool_uses_tls(x->config->pools[x->pool].conf) ? "https" : "http";

	return span_starts(url, SPAN_LIT("//"))
		       ? span_str(arena_printf(arena, "%s:%.*s", scheme, SPAN_FMT(url)))
		       : url;
}

/* Returns the URL for the client; .at is NULL if the arena is full. */
static struct span rewrite_redirect_url(const struct exchange *x, struct span url,
					struct arena *arena)
{
	struct location_mapping rule = {
		.scheme = x->request->scheme,
		.authority = x->request->authority,
		.sent = x->authority.len ? x->authority : x->request->authority,
		.prefix = x->route->url_path,
		.replacement = x->url.replacement,
	};
	bool lacks_scheme = span_starts(url, SPAN_LIT("//"));
	struct span full = with_origin_scheme(x, url, arena);

	if (!full.at)
		return full;
	if (names_origin(x, full, rule.sent))
		rule.sent = location_authority(full);
	else if (lacks_scheme ? !x->authority.len || !span_ieq(location_authority(full), rule.sent)
			      : !x->authority.len && !x->url.replacement.at)
		return url;
	return location_rewrite(&rule, full, arena);
}

static bool maps_redirects(const struct rewrite_conf *conf)
{
	return conf->redirects_set ? conf->redirects : !conf->response[RESPONSE_LOCATION].n;
}

static bool is_redirect_header(const struct http_header *header)
{
	return header->id == HTTP_NAME_LOCATION || span_ieq(header->name, SPAN_LIT("Refresh"));
}

/* The configured rules come first. `context->info` is set only with `rules`. */
static int rewrite_url_header(const struct exchange *x, const struct response_rewrite *rules,
			      const struct response_context *context, struct http_header *header)
{
	size_t at = header->id == HTTP_NAME_LOCATION ? 0 : location_refresh_offset(header->value);
	struct span lead = span_first(header->value, at), url = span_from(header->value, at);

	if (url.len == 0)
		return 0;
	int r = rules ? response_rewrite_url(rules, context, &url) : RESPONSE_UNCHANGED;
	if (r < 0)
		return err_pass(r);
	if (r == RESPONSE_UNCHANGED && maps_redirects(&x->route->conf->rewrite))
		url = rewrite_redirect_url(x, url, context->arena);
	if (url.at && at)
		url = span_trim(span_str(
			arena_printf(context->arena, "%.*s%.*s", SPAN_FMT(lead), SPAN_FMT(url))));
	if (!url.at)
		return err_new(-ENOBUFS);
	header->value = url;
	return 0;
}

int rewrite_redirect_headers(const struct exchange *x, struct http_head *head)
{
	const struct response_rewrite *rules = rewrite_response_rules(x->route->rewrite);
	struct request_info info;
	const struct response_context context = { &info, head->arena, x->config->scratch,
						  x->ctx->metrics };
	int r = 0;

	if (rules) {
		exchange_info(x, &info);
		info.response = head;
		info.status = head->status;
	}
	for (uint16_t i = 0; r >= 0 && i < head->n_headers; i++) {
		struct http_header *header = &head->headers[i];

		if (is_redirect_header(header))
			r = rewrite_url_header(x, rules, &context, header);
		else if (rules && header->id == HTTP_NAME_SET_COOKIE)
			r = response_rewrite_cookie(rules, &context, &header->value);
	}
	return r < 0 ? err_pass(r) : 0;
}

/* ---- a response that goes through another edge, whose origins have other addresses ---- */

struct span location_find_origin(const struct exchange *x, const struct http_head *head)
{
	for (uint16_t i = 0; i < head->n_headers; i++) {
		struct span url = head->headers[i].value;

		if (!is_redirect_header(&head->headers[i]) ||
		    !maps_redirects(&x->route->conf->rewrite))
			continue;
		if (head->headers[i].id != HTTP_NAME_LOCATION)
			url = span_from(url, location_refresh_offset(url));
		url = with_origin_scheme(x, url, x->arena);
		if ((x->authority.len && span_ieq(location_authority(url), x->authority)) ||
		    names_origin(x, url, x->authority.len ? x->authority : x->request->authority))
			return location_authority(url);
	}
	return SPAN_NONE;
}

int location_replace_origin(struct http_head *head, struct span authority,
			    const struct origin_set *origins, struct span sent)
{
	char text[ADDR_TEXT_MAX];

	if (!authority.len || span_ieq(authority, sent))
		return 0;
	for (size_t i = 0; i < origin_set_count(origins); i++) {
		const struct addr *addr = origin_addr(origin_set_at(origins, i));

		if (addr_ip(addr).len)
			sent = span_str(addr_text(addr, text));
		if (span_eq(sent, authority))
			return 0;
	}
	for (uint16_t i = 0; i < head->n_headers; i++) {
		struct span *value = &head->headers[i].value;
		size_t at = span_find(*value, '/') + 2;

		if (!is_redirect_header(&head->headers[i]) ||
		    !span_starts(span_from(*value, at), authority))
			continue;
		*value = span_str(arena_printf(head->arena, "%.*s%.*s%.*s",
					       SPAN_FMT(span_first(*value, at)), SPAN_FMT(sent),
					       SPAN_FMT(span_from(*value, at + authority.len))));
		if (!value->at)
			return err_new(-ENOBUFS);
	}
	return 0;
}
