/* SPDX-License-Identifier: Apache-2.0
 *
 * normalized_path: x->request keeps the client's spelling, for the origin, the cache and the logs.
 */
#include "edge/exchange/route/normalized_path.h"

#include "core/base/error.h"
#include "edge/http/path_normalize.h"
#include "edge/http/uri_escape.h"

enum close_reason normalized_path_begin(struct exchange *x)
{
	int r = path_resolve(exchange_match_request(x).path, x->arena, &x->path);

	if (r == PATH_OK)
		return REASON_DONE;
	return r < 0 ? REASON_CLIENT_HEAD_LARGE : REASON_CLIENT_MALFORMED;
}

/* As with nginx's proxy_pass without a URI. */
static bool origin_gets_client_path(const struct route_conf *route)
{
	return route->proxy.set && !route->rewrite.prefix && !route->rewrite.path;
}

const struct http_head *normalized_path_request(const struct exchange *x)
{
	if (!x->path.at || origin_gets_client_path(x->route->conf))
		return x->request;
	struct http_head *head = arena_take(x->arena, sizeof(*head));
	if (!head)
		return NULL;
	*head = *x->request;
	head->path = uri_encode(x->path, URI_DECODED_PATH, x->arena);
	return head->path.at ? head : NULL;
}

static bool reading_evades_guard(const struct exchange *x, struct match_request *request,
				 struct span path)
{
	struct request_captures captures;
	const struct route *other;

	if (!path.at)
		return true;
	if (!span_starts(path, SPAN_LIT("/")) || span_eq(path, x->path))
		return false;
	request->path = path;
	int r = route_find(&x->service->routes, request, &other, &captures);
	return r < 0 || (r == ROUTE_FOUND && !route_has_guards_of(x->route->conf, other->conf));
}

/* An origin may resolve more than the edge (`/admin;x/`), or less (`/admin/../public`). A decoded
 * line feed can also make a regular expression fail, because "." does not match it. */
bool normalized_path_evades_guard(const struct exchange *x, struct match_request *request)
{
	struct span lenient;

	if (!x->service->routes.guarded || !x->route->conf->proxy.set)
		return false;
	const struct http_head *sent = normalized_path_request(x);
	return !sent || path_resolve_lenient(sent->path, x->arena, &lenient) < 0 ||
	       reading_evades_guard(x, request, lenient) ||
	       reading_evades_guard(x, request, path_decode(sent->path, x->arena)) ||
	       (span_find(x->path, '\n') < x->path.len &&
		reading_evades_guard(x, request, sent->path));
}
