/* SPDX-License-Identifier: Apache-2.0
 *
 * shadowed_routes: a route is compared with those of higher precedence that match all its paths:
 * routes of the same path, `before_regex` prefixes, and regular expressions that match everything.
 * With `route_order: file`, it is compared with all earlier routes.
 */
#include "edge/route/shadowed_routes.h"

#include "core/base/obj.h"

struct shadow_search {
	const struct route_table *table;
	struct regex_scratch *scratch;
	route_shadow_fn on_shadow;
	void *arg;
};

/* Recognizes "^/(.*)$" and similar patterns, but not every one that matches all paths. */
static bool matches_all_paths(const struct route *route)
{
	static const char *const all[] = { "", "/", ".*", "/.*" };
	struct span text = span_str(route->conf->path.regex);
	char plain[8];
	size_t n = 0;
	bool ends = false;

	if (route->path.len > 1)
		return false;
	for (size_t i = 0; i < text.len; i++) {
		if (strchr("^()", text.at[i]))
			continue;
		if (text.at[i] == '$') {
			ends = true;
			continue;
		}
		if (n == sizeof(plain) - 1)
			return false;
		plain[n++] = (char)text.at[i];
	}
	plain[n] = '\0';
	for (size_t i = ends ? 2 : 0; i < ARRAY_LEN(all); i++) {
		if (strcmp(plain, all[i]) == 0)
			return true;
	}
	return false;
}

/* Tests whether `wide` matches every path that `narrow` may match. */
static bool regex_covers(const struct route *wide, const struct route *narrow)
{
	if (matches_all_paths(wide))
		return true;
	return narrow->regex && span_starts(narrow->path, wide->path) &&
	       strcmp(wide->conf->path.regex, narrow->conf->path.regex) == 0;
}

/* Searches the routes of the same path that precede `route`. */
static const struct route *find_covering_in_list(const struct route_list *list,
						 const struct route *route)
{
	for (size_t i = 0; i < list->n && list->at[i] != route; i++) {
		if (match_covers(list->at[i]->match, route->match))
			return list->at[i];
	}
	return NULL;
}

static const struct route *find_covering_regex(const struct route_table *table,
					       const struct route *route)
{
	for (size_t i = 0; i < table->regexes.n && table->regexes.at[i] != route; i++) {
		const struct route *wide = table->regexes.at[i];
		if (regex_covers(wide, route) && match_covers(wide->match, route->match))
			return wide;
	}
	return NULL;
}

/* Searches the `before_regex` prefixes of this path. */
static const struct route *find_covering_prefix(const struct route_path *path,
						const struct route *route)
{
	const struct route *by = NULL;

	for (; path && !by; path = path->parent)
		by = find_covering_in_list(&path->first, route);
	return by;
}

static const struct route *find_covering_route(const struct route_table *table,
					       const struct route *route)
{
	struct span text =
		route->kind == ROUTE_REGEX && !route->path.len ? SPAN_LIT("/") : route->path;
	const struct route_path *path = route_path_find(table, text);
	const struct route *by = NULL;

	switch (route->kind) {
	case ROUTE_EXACT:
		return find_covering_in_list(&path->exact, route);
	case ROUTE_PREFIX_FIRST:
		return find_covering_in_list(&path->first,
					     route); /* longer prefixes take precedence */
	case ROUTE_REGEX:
		by = find_covering_prefix(path, route);
		return by ? by : find_covering_regex(table, route);
	case ROUTE_PREFIX:
		by = find_covering_prefix(path, route);
		if (!by)
			by = find_covering_regex(table, route);
		return by ? by : find_covering_in_list(&path->prefix, route);
	}
	UNREACHABLE();
}

/* Tests whether `wide` matches every path that `narrow` may match. */
static bool route_path_covers(const struct route *wide, const struct route *narrow,
			      struct regex_scratch *scratch)
{
	struct match_request request = { .path = narrow->path.len ? narrow->path : SPAN_LIT("/"),
					 .scratch = scratch };

	if (narrow->kind == ROUTE_EXACT)
		return route_matches_path(wide, &request);
	if (wide->regex)
		return regex_covers(wide, narrow);
	return wide->kind != ROUTE_EXACT && route_matches_path(wide, &request);
}

static const struct route *find_covering_earlier(const struct shadow_search *search,
						 const struct route *route)
{
	for (const struct route *const *at = search->table->order; *at != route; at++) {
		if (route_path_covers(*at, route, search->scratch) &&
		    match_covers((*at)->match, route->match))
			return *at;
	}
	return NULL;
}

const void *route_place(const struct route *route)
{
	const struct route_path_conf *path = &route->conf->path;

	return path->exact ? &path->exact : path->regex ? &path->regex : &path->prefix;
}

static void check_route_reachable(const struct shadow_search *search, const struct route *route)
{
	struct span begin = route->path.len ? route->path : SPAN_LIT("/");
	const void *place = route_place(route);

	if (match_is_contradictory(route->match, &place)) {
		search->on_shadow(search->arg, ROUTE_SHADOW_CONTRADICTION, place, route, NULL);
		return;
	}
	if (route->regex && !regex_may_match_prefix(route->regex, search->scratch, begin)) {
		search->on_shadow(search->arg, ROUTE_SHADOW_NO_PATH, place, route, NULL);
		return;
	}
	const struct route *by = search->table->in_file_order
					 ? find_covering_earlier(search, route)
					 : find_covering_route(search->table, route);
	if (by)
		search->on_shadow(search->arg, ROUTE_SHADOW_COVERED, place, route, by);
}

void route_shadows_find(const struct route_table *table, struct regex_scratch *scratch,
			route_shadow_fn on_shadow, void *arg)
{
	const struct shadow_search search = { table, scratch, on_shadow, arg };

	for (size_t i = 0; i < table->n_routes; i++)
		check_route_reachable(&search, &table->routes[i]);
}
