/* SPDX-License-Identifier: Apache-2.0
 *
 * route_select: the head keeps the client's spelling, for the origin, the cache and the logs.
 */
#include "edge/route/route_select.h"

#include "core/base/error.h"
#include "edge/http/path_normalize.h"
#include "edge/http/uri_escape.h"

/* As with nginx's proxy_pass without a URI. */
static bool origin_gets_client_path(const struct route_conf *route)
{
	return route->proxy.set && !route->rewrite.prefix && !route->rewrite.path;
}

const struct http_head *route_rewrite_input(const struct route *route, const struct http_head *head,
					    struct span path, struct arena *arena)
{
	if (!path.at || origin_gets_client_path(route->conf))
		return head;
	struct http_head *copy = arena_take(arena, sizeof(*copy));
	if (!copy)
		return NULL;
	*copy = *head;
	copy->path = uri_encode(path, URI_DECODED_PATH, arena);
	return copy->path.at ? copy : NULL;
}

/* ---- paths that an origin could resolve to a route with other guards ---- */

static bool has_same_guards(const struct route_conf *a, const struct route_conf *b)
{
	bool same = a->n_guards == b->n_guards;

	for (size_t i = 0; same && i < a->n_guards; i++)
		same = strcmp(a->guards[i], b->guards[i]) == 0;
	return same;
}

/* Routes match the path as received, and it is forwarded unchanged. Most origins read /%61dmin as
 * /admin, so such a path could bypass the guards of /admin. */
static bool raw_path_evades_guard(const struct route_table *table, struct match_request *request,
				  const struct route *route)
{
	const struct route *other;
	struct request_captures captures;
	struct span normalized;

	if (path_resolve_lenient(request->path, request->arena, &normalized) < 0)
		return true;
	if (normalized.at == request->path.at)
		return false;
	request->path = normalized;
	int r = route_find(table, request, &other, &captures);
	return r < 0 || (r == ROUTE_FOUND && !has_same_guards(route->conf, other->conf));
}

static bool reading_evades_guard(const struct route_table *table, struct match_request *request,
				 const struct route_selection *found, struct span path)
{
	struct request_captures captures;
	const struct route *other;

	if (!path.at)
		return true;
	if (!span_starts(path, SPAN_LIT("/")) || span_eq(path, found->path))
		return false;
	request->path = path;
	int r = route_find(table, request, &other, &captures);
	return r < 0 || (r == ROUTE_FOUND && !route_has_guards_of(found->route->conf, other->conf));
}

/* An origin may resolve more than the edge (`/admin;x/`), or less (`/admin/../public`). A decoded
 * line feed can also make a regular expression fail, because "." does not match it. */
static bool normalized_path_evades_guard(const struct route_table *table,
					 struct match_request *request,
					 const struct route_selection *found)
{
	struct arena *arena = request->arena;
	struct span lenient;

	if (!found->route->conf->proxy.set)
		return false;
	const struct http_head *sent =
		route_rewrite_input(found->route, request->head, found->path, arena);
	return !sent || path_resolve_lenient(sent->path, arena, &lenient) < 0 ||
	       reading_evades_guard(table, request, found, lenient) ||
	       reading_evades_guard(table, request, found, path_decode(sent->path, arena)) ||
	       (span_find(found->path, '\n') < found->path.len &&
		reading_evades_guard(table, request, found, sent->path));
}

static bool path_evades_guard(const struct route_table *table, struct match_request *request,
			      const struct route_selection *found)
{
	bool evades = table->guarded &&
		      (found->path.at ? normalized_path_evades_guard(table, request, found)
				      : raw_path_evades_guard(table, request, found->route));

	/* In such a service, a route that was skipped at a limit may be one that refuses. */
	return evades || (request->n_limits && (found->path.at || table->in_file_order));
}

/* ---- the lookup ---- */

/* /app/ for /app, if only the former has a route. For a directory of static files, see
 * edge/exchange/files/file_stage.c. */
static struct span target_with_slash(const struct route_table *table, struct match_request request)
{
	struct span query = request.head->query;
	struct arena *arena = request.arena;
	struct request_captures captures;
	const struct route *route;

	struct span target = span_str(arena_printf(arena, "%.*s/%s%.*s", SPAN_FMT(request.path),
						   query.len ? "?" : "", SPAN_FMT(query)));
	request.path = span_first(target, request.path.len + 1);
	if (!target.at || route_find(table, &request, &route, &captures) != ROUTE_FOUND ||
	    route->kind == ROUTE_EXACT || route->direct || !span_eq(route->path, request.path))
		return SPAN_NONE;
	if (request.is_decoded)
		target = span_str(arena_printf(arena, "%.*s%.*s", SPAN_FMT(route->url_path),
					       SPAN_FMT(span_from(target, request.path.len))));
	return uri_encode(uri_one_slash(target), URI_FULL, arena);
}

/* File names are percent-decoded, so the route is matched again by the file's name. Returns as
 * route_find() does. */
static int route_find_by_file(const struct route_table *table, struct match_request *request,
			      struct route_selection *found)
{
	found->file_path = found->path;
	int r = found->path.at
			? 0
			: path_normalize(request->head->path, request->arena, &found->file_path);
	if (r < 0)
		return err_pass(r);
	if (!found->file_path.len || span_eq(found->file_path, request->path))
		return ROUTE_FOUND;
	request->path = found->file_path;
	return route_find(table, request, &found->route, &found->captures);
}

enum close_reason route_select(const struct service *service, struct match_request *request,
			       struct route_selection *ret_selection)
{
	const struct route_table *table = &service->routes;
	struct route_selection *found = ret_selection;
	int r;

	*found = (struct route_selection){ .route = NULL };
	if (service->conf->normalize_paths) {
		r = path_resolve(request->path, request->arena, &found->path);
		/* In nginx and many origins, but not here, `$` also matches before a final newline.
		 */
		if (r != PATH_OK || span_ends(found->path, SPAN_LIT("\n")))
			return r < 0 ? REASON_CLIENT_HEAD_LARGE : REASON_CLIENT_MALFORMED;
		request->path = found->path;
		request->is_decoded = true;
	}
	r = route_find(table, request, &found->route, &found->captures);
	if (r == ROUTE_NONE && !table->in_file_order)
		found->with_slash = target_with_slash(table, *request);
	if (r == ROUTE_FOUND && found->route->files)
		r = route_find_by_file(table, request, found);
	if (r != ROUTE_FOUND)
		return r < 0 ? REASON_MEMORY : REASON_NO_ROUTE;
	if (found->path.at && !captures_encode(&found->captures, request->arena))
		return REASON_MEMORY;
	return path_evades_guard(table, request, found) ? REASON_GUARD_BAD_PATH : REASON_DONE;
}
