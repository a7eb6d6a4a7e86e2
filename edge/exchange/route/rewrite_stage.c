/* SPDX-License-Identifier: Apache-2.0
 *
 * rewrite_stage: the service's rules run first, then the route's.
 */
#include "edge/exchange/route/rewrite_stage.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/exchange/route/sticky.h"
#include "edge/http/host.h"
#include "edge/route/location_rewrite.h"

/* ---- the request ----------------------------------------------------------------------------- */

static bool has_request_fields(const struct exchange *x)
{
	return x->service->request_fields || x->route->request_fields;
}

static void request_facts(const struct exchange *x, struct facts *ret_facts)
{
	exchange_facts(x, ret_facts);
	if (x->route->conf->proxy.set)
		ret_facts->pool = x->world->pools[x->pool].conf->name;
}

static int request_change(const struct exchange *x, struct http_head *head)
{
	struct facts facts;

	request_facts(x, &facts);
	int r = fields_apply(x->service->request_fields, &facts, head);
	return r < 0 ? err_pass(r) : err_pass(fields_apply(x->route->request_fields, &facts, head));
}

/* Expands a configured Host header. An empty result keeps the client's. */
static int authority_make(struct exchange *x)
{
	const struct var_template *host = fields_host(x->route->request_fields);
	struct http_host parsed;
	struct facts facts;

	if (!host)
		host = fields_host(x->service->request_fields);
	if (!host)
		return ALTER_DONE;
	request_facts(x, &facts);
	struct span text = var_expand(host, &facts, x->arena);
	if (!text.at)
		return err_new(-ENOBUFS);
	if (text.len == 0)
		return ALTER_DONE;
	int r = http_host_parse(text, x->arena, &parsed);
	if (r != HTTP_HOST_OK)
		return r < 0 ? err_pass(r) : ALTER_REFUSED;
	x->authority = parsed.authority;
	return ALTER_DONE;
}

/* Builds the request as the cache sees it. */
static int asked_make(struct exchange *x)
{
	enum { ROOM_FIELDS = 8 };
	size_t n_max = MIN((size_t)x->request->n_fields + ROOM_FIELDS, (size_t)HTTP_MAX_FIELDS);
	struct http_head *asked = arena_take(x->arena, sizeof(*asked));
	struct http_field *fields = arena_take(x->arena, n_max * sizeof(*fields));

	if (!asked || !fields)
		return err_new(-ENOBUFS);
	*asked = *x->request;
	asked->arena = x->arena;
	asked->fields = fields;
	asked->max_fields = (uint16_t)n_max;
	memcpy(fields, x->request->fields, x->request->n_fields * sizeof(*fields));
	x->asked = asked;
	return err_pass(request_change(x, asked));
}

static int url_make(struct exchange *x)
{
	struct facts facts;

	if (!x->route->rewrite || !span_starts(x->request->path, SPAN_LIT("/")))
		return ALTER_DONE;
	request_facts(x, &facts);
	switch (rewrite_target(x->route->rewrite, x->request, &facts, x->arena, &x->to)) {
	case REWRITE_DONE:
		return ALTER_DONE;
	case REWRITE_CLIMBS:
		return ALTER_REFUSED;
	default:
		return err_new(-ENOBUFS);
	}
}

int alter_begin(struct exchange *x)
{
	bool proxied = x->route->conf->proxy.set; /* a files route may fall back to a pool */
	int r = proxied ? choice_pool_make(x) : 0;

	if (r == 0)
		r = url_make(x);
	if (r != ALTER_DONE || !proxied || !has_request_fields(x))
		return r;
	r = authority_make(x);
	if (r == ALTER_DONE && x->route->cache)
		r = asked_make(x);
	return r;
}

void alter_url(const struct exchange *x, struct http_head *head)
{
	if (!x->to.target.at)
		return;
	head->target = x->to.target;
	head->path = x->to.path;
	head->query = x->to.query;
}

static int choosing_add(const struct var_template *choosing, struct facts *facts,
			struct arena *arena, struct cache_key *key)
{
	if (!choosing)
		return 0;
	struct span more = var_expand(choosing, facts, arena);
	return more.at ? err_pass(cache_key_add(key, more, arena, key)) : err_new(-ENOBUFS);
}

/* The pools of one route may respond differently to the same URL. */
static int pool_add(const struct exchange *x, uint32_t pool_at, struct cache_key *key)
{
	const char *more = arena_printf(x->arena, "\np%s", x->world->pools[pool_at].conf->name);

	return more ? err_pass(cache_key_add(key, span_str(more), x->arena, key))
		    : err_new(-ENOBUFS);
}

int alter_key(const struct exchange *x, const struct route *route, uint32_t pool_at,
	      const struct http_head *request, struct cache_key *ret_key)
{
	const struct cache_key_conf *conf = &cache_rules_conf(route->cache)->key;
	struct http_head known = *request;
	struct facts facts;

	int r = cache_key_make(conf, request, x->arena, ret_key);
	if (r == 0 && route->split_pools)
		r = pool_add(x, pool_at, ret_key);
	if (r < 0 || (!x->service->choosing && !route->choosing))
		return err_pass(r);
	/* Variables refer to the headers as received, before the header rules. */
	known.fields = x->request->fields;
	known.n_fields = x->request->n_fields;
	request_facts(x, &facts);
	facts.request = &known;
	r = choosing_add(x->service->choosing, &facts, x->arena, ret_key);
	return r < 0 ? err_pass(r)
		     : err_pass(choosing_add(route->choosing, &facts, x->arena, ret_key));
}

int alter_request(const struct exchange *x, struct http_head *upstream)
{
	if (x->authority.len)
		upstream->authority = x->authority;
	return has_request_fields(x) ? err_pass(request_change(x, upstream)) : 0;
}

int rewrite_for_origin(struct exchange *x, struct http_head *ret_head)
{
	int r = forward_request(x->world->forward, x->request, &x->client, x->conn, x->arena,
				ret_head);

	if (r < 0)
		return err_pass(r);
	alter_url(x, ret_head);
	return err_pass(alter_request(x, ret_head));
}

/* ---- the response ---------------------------------------------------------------------------- */

static bool is_public_host(const struct exchange *x, struct span host)
{
	const struct service_conf *service = x->service->conf;

	for (size_t i = 0; i < service->n_hosts; i++) {
		if (span_ieq(host, span_str(service->hosts[i])))
			return true;
	}
	return span_eq(host, x->request->host);
}

/* Does the URL name an origin of the pool? Any of them, since a cached response does not record its
 * origin. */
static bool names_origin(const struct exchange *x, struct span url, struct span sent)
{
	const struct origin_set *origins = x->world->pools[x->pool].origins;
	struct span authority = turn_back_authority(url);
	struct http_host named, asked;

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
	       http_host_parse(sent, x->arena, &asked) == HTTP_HOST_OK &&
	       span_eq(asked.host, named.host) && origin_set_has(origins, SPAN_NONE, port);
}

/* Returns the URL for the client; .at is NULL if the arena is full. */
static struct span url_turn(const struct exchange *x, struct span url, struct arena *arena)
{
	struct turn_back way = {
		.scheme = x->client.secure ? SPAN_LIT("https") : SPAN_LIT("http"),
		.authority = x->request->authority,
		.sent = x->authority.len ? x->authority : x->request->authority,
		.prefix = x->route->path,
		.instead = x->to.instead,
	};
	bool lacks_scheme = span_starts(url, SPAN_LIT("//"));
	const char *scheme = pool_uses_tls(x->world->pools[x->pool].conf) ? "https" : "http";
	struct span full = lacks_scheme
				   ? span_str(arena_printf(arena, "%s:%.*s", scheme, SPAN_FMT(url)))
				   : url;

	if (!full.at)
		return full;
	if (names_origin(x, full, way.sent))
		way.sent = turn_back_authority(full);
	else if (lacks_scheme ? !x->authority.len || !span_ieq(turn_back_authority(full), way.sent)
			      : !x->authority.len && !x->to.instead.at)
		return url;
	return turn_back(&way, full, arena);
}

/* Location and Refresh, like nginx's `proxy_redirect default`. */
static int redirects_turn(const struct exchange *x, struct http_head *head)
{
	for (uint16_t i = 0; i < head->n_fields; i++) {
		struct http_field *field = &head->fields[i];
		bool is_location = field->id == HTTP_NAME_LOCATION;
		if (!is_location && !span_ieq(field->name, SPAN_LIT("Refresh")))
			continue;
		size_t at = is_location ? 0 : turn_back_refresh_url(field->value);
		if (at == field->value.len)
			continue;
		struct span url = url_turn(x, span_from(field->value, at), head->arena);
		if (url.at && at)
			url = span_str(arena_printf(head->arena, "%.*s%.*s",
						    SPAN_FMT(span_first(field->value, at)),
						    SPAN_FMT(url)));
		if (!url.at)
			return err_new(-ENOBUFS);
		field->value = url;
	}
	return 0;
}

static bool is_turned(const struct exchange *x)
{
	return x->service && x->route && (x->fetch || x->lookup) &&
	       x->route->conf->rewrite.redirects;
}

int alter_response(const struct exchange *x, struct http_head *head)
{
	const struct fields *of_service = x->service ? x->service->response_fields : NULL;
	const struct fields *of_route = x->route ? x->route->response_fields : NULL;
	struct facts facts;
	int r = is_turned(x) ? redirects_turn(x, head) : 0;

	if (r < 0 || (!of_service && !of_route))
		return err_pass(r);
	exchange_facts(x, &facts);
	facts.response = head;
	facts.status = head->status;
	r = fields_apply(of_service, &facts, head);
	return r < 0 ? err_pass(r) : err_pass(fields_apply(of_route, &facts, head));
}
