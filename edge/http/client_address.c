/* SPDX-License-Identifier: Apache-2.0
 *
 * client_address: hops are read from the right, up to the first untrusted one. Everything to
 * its left may be forged.
 */
#include "edge/http/client_address.h"

#include "core/base/error.h"
#include "core/base/obj.h"

enum { MAX_HOPS = 64 };

bool client_is_trusted(const struct client_conf *conf, const struct addr *addr)
{
	return prefixes_have(conf->trusted, conf->n_trusted, addr);
}

/* Accepts "192.0.2.1", "192.0.2.1:80", "2001:db8::1", "::ffff:192.0.2.1", "[2001:db8::1]" and
 * "[2001:db8::1]:80". A single colon introduces a port. */
static bool hop_parse(struct span text, struct addr *ret_addr)
{
	size_t close = span_find(text, ']'), colon = span_find(text, ':');
	struct span rest = span_from(text, colon + 1);

	if (text.len && text.at[0] == '[' && close < text.len)
		text = span_of(text.at + 1, close - 1);
	else if (span_find(rest, ':') == rest.len)
		text = span_first(text, colon);
	return addr_parse_ip(text, ret_addr);
}

/* Cuts the first pair off an element of Forwarded. A quoted value may contain any byte, because it
 * may be a Host that the client chose. */
static bool cut_forwarded_pair(struct span *element, struct span *ret_pair)
{
	bool quoted = false;
	size_t n = 0;

	if (element->len == 0)
		return false;
	for (; n < element->len && (quoted || element->at[n] != ';'); n++) {
		if (element->at[n] == '"')
			quoted = !quoted;
		else if (quoted && element->at[n] == '\\')
			n++;
	}
	*ret_pair = span_trim(span_first(*element, n));
	*element = span_from(*element, n + 1);
	return true;
}

/* The value of a parameter, such as "for=", in an element of Forwarded. */
static struct span forwarded_value(struct span element, struct span name)
{
	struct span pair;

	while (cut_forwarded_pair(&element, &pair)) {
		if (!span_ieq(span_first(pair, name.len), name))
			continue;
		pair = span_from(pair, name.len);
		if (pair.len >= 2 && pair.at[0] == '"' && pair.at[pair.len - 1] == '"')
			pair = span_of(pair.at + 1, pair.len - 2);
		return pair;
	}
	return SPAN_NONE;
}

static bool is_escaped(struct span text, size_t at)
{
	size_t from = at;

	while (from && text.at[from - 1] == '\\')
		from--;
	return (at - from) & 1;
}

/* Cuts the last element off *list. With `quotes`, a quoted comma is no separator. Scanning from the
 * right is safe because the last proxy's quotes are balanced, whatever precedes them. */
static struct span cut_last_element(struct span *list, bool quotes)
{
	size_t from = list->len;
	bool quoted = false;

	for (; from && (quoted || list->at[from - 1] != ','); from--) {
		if (quotes && list->at[from - 1] == '"' && !is_escaped(*list, from - 1))
			quoted = !quoted;
	}
	struct span last = span_trim(span_from(*list, from));
	*list = span_first(*list, from ? from - 1 : 0);
	return last;
}

/* Scans one header value. Returns true if the client was found or no further hop counts. */
static bool scan_hops(const struct client_conf *conf, enum http_name id, struct span list,
		      struct addr *addr)
{
	for (int i = 0; i < MAX_HOPS && list.len; i++) {
		struct span hop = cut_last_element(&list, id == HTTP_NAME_FORWARDED);
		struct addr next;
		if (id == HTTP_NAME_FORWARDED)
			hop = forwarded_value(hop, SPAN_LIT("for="));
		if (!hop_parse(hop, &next))
			return true; /* "unknown", or no address: keep the previous hop */
		*addr = next;
		if (!client_is_trusted(conf, &next))
			return true;
	}
	return list.len > 0;
}

static int find_forwarded_client(const struct client_conf *conf, const struct http_head *request,
				 struct arena *arena, struct client *client)
{
	enum http_name id = conf->from == CLIENT_FROM_FORWARDED ||
					    (conf->from == CLIENT_FROM_ANY &&
					     !http_head_find(request, HTTP_NAME_X_FORWARDED_FOR))
				    ? HTTP_NAME_FORWARDED
				    : HTTP_NAME_X_FORWARDED_FOR;
	struct addr *addr = arena_take(arena, sizeof(*addr));

	if (!addr)
		return err_new(-ENOBUFS);
	*addr = *client->addr;
	for (size_t i = request->n_headers; i-- > 0;) {
		const struct http_header *header = &request->headers[i];
		bool names_client = conf->header ? span_ieq(header->name, span_str(conf->header))
						 : header->id == id;
		if (names_client && scan_hops(conf, header->id, header->value, addr))
			break;
	}
	client->addr = addr;
	return 0;
}

static const struct http_header *find_last_header(const struct http_head *request,
						  enum http_name id)
{
	for (size_t i = request->n_headers; i-- > 0;) {
		if (request->headers[i].id == id)
			return &request->headers[i];
	}
	return NULL;
}

/* The scheme that a trusted proxy reports. In a list, the client may have forged all but the last
 * value. */
static struct span forwarded_scheme(const struct client_conf *conf, const struct http_head *request)
{
	const struct http_header *header = find_last_header(request, HTTP_NAME_X_FORWARDED_PROTO);

	if (!header && conf->from != CLIENT_FROM_X_FORWARDED_FOR)
		header = find_last_header(request, HTTP_NAME_FORWARDED);
	if (!header)
		return request->scheme;
	struct span list = header->value;
	struct span scheme = cut_last_element(&list, header->id == HTTP_NAME_FORWARDED);
	if (header->id == HTTP_NAME_FORWARDED)
		scheme = forwarded_value(scheme, SPAN_LIT("proto="));
	return scheme.len ? scheme : request->scheme;
}

int client_find(const struct client_conf *conf, const struct http_head *request,
		const struct addr *peer, struct rng *rng, struct arena *arena,
		struct client *ret_client)
{
	struct client *client = ret_client;
	bool trusted = client_is_trusted(conf, peer);
	struct span scheme = trusted ? forwarded_scheme(conf, request) : request->scheme;
	int r = 0;

	*client = (struct client){ .peer = peer,
				   .addr = peer,
				   .trusted = trusted,
				   .secure = span_ieq(scheme, SPAN_LIT("https")) };
	if (client->trusted)
		r = find_forwarded_client(conf, request, arena, client);
	if (r == 0 && conf->request_id)
		r = assign_request_id(conf, request, rng, arena, client);
	return err_pass(r);
}
