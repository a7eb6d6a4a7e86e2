/* SPDX-License-Identifier: Apache-2.0
 *
 * invalidate_unsafe: invalidates cached responses after an origin response makes them obsolete (RFC
 * 9111 4.4).
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/cache/packed_headers.h"
#include "edge/exchange/cache/lookup.h"
#include "edge/exchange/route/rewrite_stage.h"

/* Returns the route that caches a GET of this URL, or NULL. The current route may apply only to
 * this method or URL. */
static const struct route *route_for(struct exchange *x, const struct http_head *get)
{
	struct http_head asked = *get;
	struct match_request request = {
		.head = &asked,
		.path = get->path,
		.client = x->client.addr,
		.scratch = x->world->scratch,
		.arena = x->arena,
	};
	struct facts_captures captures;
	const struct route *route;

	asked.fields = x->request->fields; /* routes match the headers as received */
	asked.n_fields = x->request->n_fields;
	if (route_find(&x->service->routes, &request, &route, &captures) != ROUTE_FOUND)
		return NULL;
	return route->cache ? route : NULL;
}

static void answer_invalidate(struct exchange *x, const struct route *route, uint32_t pool_at,
			      const struct http_head *stored)
{
	const struct cache_rules *rules = route->cache;
	struct cache_key key;

	if (alter_key(x, route, pool_at, stored, &key) < 0)
		return;
	cache_invalidate(cache_rules_store(rules), &key);
	if (cache_rules_conf(rules)->slice_bytes)
		cache_invalidate_parts(cache_rules_store(rules), &key);
}

static void url_invalidate(struct exchange *x, const struct http_head *request)
{
	struct http_head stored = *request;

	stored.method = HTTP_METHOD_GET; /* only its responses are stored */
	stored.method_text = SPAN_LIT("GET");
	const struct route *route = route_for(x, &stored);
	if (!route)
		return;
	if (!route->split_pools)
		answer_invalidate(x, route, route->pool, &stored);
	for (size_t i = 0; route->split_pools && i < route->conf->proxy.split.n_parts; i++)
		answer_invalidate(x, route, route->split_pools[i], &stored);
}

/* Invalidates a Location or Content-Location URL of the same server (RFC 9111 4.4). */
static void named_invalidate(struct exchange *x, struct span url)
{
	struct http_head request = *x->asked;
	size_t colon = span_find(url, ':');
	struct span rest = span_from(url, colon + 1);

	if (span_eq(span_first(url, colon), request.scheme) && span_starts(rest, SPAN_LIT("//"))) {
		rest = span_from(rest, 2);
		size_t slash = span_find(rest, '/');
		if (!span_ieq(span_first(rest, slash), request.authority))
			return;
		url = span_from(rest, slash);
	}
	if (!span_starts(url, SPAN_LIT("/")) || span_starts(url, SPAN_LIT("//")))
		return;
	request.target = span_first(url, span_find(url, '#'));
	request.path = span_first(request.target, span_find(request.target, '?'));
	request.query = span_from(request.target, request.path.len + 1);
	url_invalidate(x, &request);
}

static struct span value_of(const struct http_head *head, enum http_name id)
{
	const struct http_field *field = http_head_find(head, id);

	return field ? field->value : SPAN_NONE;
}

/* Does a HEAD response describe a different representation than the stored one? */
static bool head_differs(struct exchange *x, const struct http_head *response)
{
	const struct cache_object *stored = x->lookup ? x->lookup->stored : NULL;
	struct http_head head;

	if (!stored || response->status != 200 || stored->status != 200 ||
	    http_head_init(&head, x->arena) < 0 ||
	    packed_read(cache_object_head(stored), &head) < 0)
		return false;
	return (response->has_length && response->body_length != stored->length) ||
	       !span_eq(value_of(response, HTTP_NAME_ETAG), value_of(&head, HTTP_NAME_ETAG)) ||
	       !span_eq(value_of(response, HTTP_NAME_LAST_MODIFIED),
			value_of(&head, HTTP_NAME_LAST_MODIFIED));
}

int lookup_heard(struct exchange *x, const struct http_head *response)
{
	if (!x->service->routes.caches)
		return 0;
	if (x->request->method == HTTP_METHOD_HEAD && head_differs(x, response))
		url_invalidate(x, x->asked);
	if (http_method_is_safe(x->request->method) || response->status >= 400)
		return 0;
	struct span location = value_of(response, HTTP_NAME_LOCATION);
	struct span content = value_of(response, HTTP_NAME_CONTENT_LOCATION);

	url_invalidate(x, x->asked);
	if (location.len)
		named_invalidate(x, location);
	if (content.len)
		named_invalidate(x, content);
	return 0;
}
