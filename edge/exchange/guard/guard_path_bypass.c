/* SPDX-License-Identifier: Apache-2.0
 *
 * guard_path_bypass: detects a path that an origin could resolve to a route with different guards.
 */
#include "edge/exchange/guard/guard_stage.h"
#include "edge/exchange/route/decoded_path_routing.h"
#include "edge/http/path_normalize.h"

static bool has_same_guards(const struct route_conf *a, const struct route_conf *b)
{
	bool same = a->n_guards == b->n_guards;

	for (size_t i = 0; same && i < a->n_guards; i++)
		same = strcmp(a->guards[i], b->guards[i]) == 0;
	return same;
}

bool guard_stage_is_evaded(const struct exchange *x, struct match_request *request)
{
	const struct route *other;
	struct request_captures captures;
	struct span normalized;

	if (!x->service->routes.guarded)
		return false;
	if (path_resolve_lenient(request->path, x->arena, &normalized) < 0)
		return true;
	if (normalized.at == request->path.at)
		return false;
	request->path = normalized;
	int r = route_find(&x->service->routes, request, &other, &captures);
	return r < 0 || (r == ROUTE_FOUND && !has_same_guards(x->route->conf, other->conf));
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
