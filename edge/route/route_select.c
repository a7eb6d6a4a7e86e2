/* SPDX-License-Identifier: Apache-2.0
 *
 * route_select: the head keeps the client's spelling, for the origin, the cache and the logs.
 */
#include "edge/route/route_select.h"

#include "core/base/error.h"
#include "edge/http/path_normalize.h"
#include "edge/http/uri_escape.h"
#include "edge/http/url_readings.h"

/* As with nginx's proxy_pass without a URI. */
static bool origin_gets_client_path(const struct route_conf *route)
{
	return route->proxy.set && !route->rewrite.prefix && !route->rewrite.path;
}

/* With "..", no part of the client's path need correspond to the part that a route matched. */
static bool keeps_spelling(const struct route_conf *route, struct span sent)
{
	return !route->rewrites_normalized && !uri_path_has_dotdot(sent);
}

const struct http_head *route_rewrite_input(const struct route *route, const struct http_head *head,
					    struct span path, struct arena *arena)
{
	if (!path.at || origin_gets_client_path(route->conf) ||
	    keeps_spelling(route->conf, head->path))
		return head;
	struct http_head *copy = arena_take(arena, sizeof(*copy));
	if (!copy)
		return NULL;
	*copy = *head;
	copy->path = uri_encode(path, URI_DECODED_PATH, arena);
	return copy->path.at ? copy : NULL;
}

bool route_respell_captures(const struct route *route, const struct match_request *request,
			    struct request_captures *captures)
{
	const struct span sent = request->head->path, path = request->path;

	if (!route->regex || path.at == sent.at || !span_starts(sent, SPAN_LIT("/")) ||
	    !keeps_spelling(route->conf, sent))
		return true;
	struct span *values = arena_take(request->arena, sizeof(*values) * 2 * captures->n);
	if (!values)
		return false;
	struct span *as_sent = values + captures->n;
	/* `^/old(/.*)` must not capture "%2F@evil.test". */
	if (regex_match(route->regex, request->scratch, sent, as_sent) != REGEX_MATCH)
		return true;
	memcpy(values, captures->values, captures->n * sizeof(*values));
	if (regex_match(route->regex, request->scratch, path, values) != REGEX_MATCH)
		return false;
	for (uint32_t i = 0; i < route->n_path_captures; i++) {
		if (!values[i].at)
			continue;
		size_t from = (size_t)(values[i].at - path.at), to = from + values[i].len;
		size_t begin = path_sent_offset(sent, span_first(path, from));
		size_t end =
			to == path.len ? sent.len : path_sent_offset(sent, span_first(path, to));
		bool is_same_part =
			as_sent[i].at == sent.at + begin && as_sent[i].len == end - begin;

		values[i] = is_same_part ? as_sent[i] : captures->values[i];
	}
	captures->values = values;
	return true;
}

/* ---- URLs that an origin could read as those of a more restricted route ---- */

static bool route_is_stricter(const struct route_conf *route, const struct route_conf *than)
{
	return route_refuses(route) || !route_has_guards_of(than, route);
}

/* As in nginx, `//api/` may reach the origin of `/api/` although all other paths are refused. */
static bool is_refused_by_default(const struct route *route, struct match_request request,
				  const struct route_selection *found)
{
	request.path = found->path;
	return !route->match && route_refuses(route->conf) && route_matches_path(route, &request);
}

static bool reading_evades_route(const struct route_table *table, struct match_request *request,
				 const struct route_selection *found, unsigned deviations)
{
	struct request_captures captures;
	const struct route *other;

	int r = route_find(table, request, &other, &captures);
	if (r < 0 || request->n_limits)
		return true;
	if (r == ROUTE_NONE)
		return deviations & ~(unsigned)(URL_KEEPS_EMPTY_SEGMENTS | URL_KEEPS_DOT_SEGMENTS |
						URL_KEEPS_ENCODED_DOTS);
	if (deviations == URL_KEEPS_EMPTY_SEGMENTS && is_refused_by_default(other, *request, found))
		return false;
	return route_is_stricter(other->conf, found->route->conf);
}

/* Returns the deviations that can make a difference on this route. */
static unsigned route_deviations(const struct route_table *table, const struct route *route,
				 struct span sent)
{
	unsigned of_query = table->has_conditions ? URL_DECODES_QUERY : 0;
	unsigned of_path = route->conf->proxy.set ? ~(unsigned)URL_DECODES_QUERY : 0;

	/* The route itself is written with "%2F". */
	if (span_starts(sent, route->url_path) && route->conf->path.encoded &&
	    strcasestr(route->conf->path.encoded, "%2F"))
		of_path &= ~(unsigned)URL_KEEPS_ENCODED_SLASH;
	return of_path | of_query;
}

/* A regular expression such as `^/private/[a-z0-9%]+$` is written for the path as it is sent. */
static bool escapes_evade_regex(const struct route_table *table, struct match_request request,
				const struct route_selection *found)
{
	const struct route_conf *conf = found->route->conf;
	struct request_captures captures;
	const struct route *other;

	request.path = request.head->path;
	if (conf->rewrites_normalized || !table->max_captures ||
	    span_find(request.path, '%') == request.path.len)
		return false;
	int r = route_find(table, &request, &other, &captures);
	return r < 0 || request.n_limits ||
	       (r == ROUTE_FOUND && other->regex && strchr(other->conf->path.regex, '%') &&
		route_is_stricter(other->conf, conf));
}

static bool url_evades_route(const struct route_table *table, struct match_request *request,
			     const struct route_selection *found)
{
	const struct http_head *received = request->head;
	struct url_readings readings;

	if (table->is_open || route_refuses(found->route->conf) ||
	    !url_is_ambiguous(received, table->has_conditions))
		return false;
	if (escapes_evade_regex(table, *request, found))
		return true;
	const struct http_head *sent =
		route_rewrite_input(found->route, received, found->path, request->arena);
	int r = sent ? url_readings_begin(&readings, sent,
					  route_deviations(table, found->route, sent->path),
					  request->arena)
		     : -ENOBUFS;

	for (; r == URL_READING; r = url_readings_next(&readings)) {
		request->head = &readings.head;
		request->path = readings.path;
		/* Only a condition on a variable can tell the first reading from the lookup's. */
		if ((readings.deviations || table->has_conditions) &&
		    reading_evades_route(table, request, found, readings.deviations))
			break;
	}
	request->head = received;
	request->path = found->path;
	return r != URL_READINGS_END;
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
	target = span_str(arena_printf(arena, "%.*s%.*s", SPAN_FMT(route->url_path),
				       SPAN_FMT(span_from(target, request.path.len))));
	return uri_encode(uri_one_slash(target), URI_FULL, arena);
}

/* Without `normalize_paths`, a path with ".." or "%2F" names no file. Errors: -ENOBUFS. */
static int select_file_path(struct match_request *request, struct route_selection *found)
{
	if (found->route->conf->rewrites_normalized) {
		found->file_path = found->path;
		return 0;
	}
	return err_pass(path_normalize(request->head->path, request->arena, &found->file_path));
}

enum close_reason route_select(const struct service *service, struct match_request *request,
			       struct route_selection *ret_selection)
{
	const struct route_table *table = &service->routes;
	struct route_selection *found = ret_selection;
	/* "OPTIONS *" asks about the whole server. */
	struct span sent = span_starts(request->head->path, SPAN_LIT("/")) ? request->head->path
									   : SPAN_LIT("/");

	*found = (struct route_selection){ .route = NULL };
	int r = path_resolve(sent, request->arena, &found->path);
	/* In nginx and many origins, but not here, `$` also matches before a final newline. */
	if (r != PATH_OK || found->path.at[found->path.len - 1] == '\n')
		return r < 0 ? REASON_CLIENT_HEAD_LARGE : REASON_CLIENT_MALFORMED;
	request->path = found->path;
	request->is_decoded = service->conf->normalize_paths || found->path.at != sent.at;
	r = route_find(table, request, &found->route, &found->captures);
	/* A route that was skipped at a limit may be one that restricts. */
	if (request->n_limits)
		return REASON_GUARD_BAD_PATH;
	if (r == ROUTE_NONE && !table->in_file_order)
		found->with_slash = target_with_slash(table, *request);
	if (r != ROUTE_FOUND)
		return r < 0 ? REASON_MEMORY : REASON_NO_ROUTE;
	if (found->route->conf->is_closed)
		return REASON_GUARD_DENIED;
	if (found->route->files && select_file_path(request, found) < 0)
		return REASON_MEMORY;
	if (request->is_decoded && !captures_encode(&found->captures, request->arena))
		return REASON_MEMORY;
	return url_evades_route(table, request, found) ? REASON_GUARD_BAD_PATH : REASON_DONE;
}
