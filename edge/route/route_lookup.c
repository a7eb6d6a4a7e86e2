/* SPDX-License-Identifier: Apache-2.0
 *
 * route_lookup: a service's exact paths and prefixes are sorted in one array, and each links to its
 * longest proper prefix. A binary search finds the last entry that does not sort after the
 * request's path, and its links lead to all matching prefixes. Regular expressions are tried in
 * order.
 */
#include "edge/route/route_lookup.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/cache/memory_store.h"
#include "edge/log/variables.h"

static int route_init_cache(struct route *route, const struct route_pools *pools)
{
	const struct cache_rules_conf *conf = &route->conf->cache;
	char reterr[160];

	if (!conf->set)
		return 0;
	for (size_t i = 0; i < pools->n_caches; i++) {
		if (strcmp(cache_name(pools->caches[i]), conf->store) == 0)
			return err_pass(
				cache_rules_new(conf, pools->caches[i], &route->cache, reterr));
	}
	return err_new(-EINVAL);
}

static int route_init_path(struct route *route)
{
	const struct route_path_conf *path = &route->conf->path;
	char reterr[REGEX_ERROR_BYTES];

	route->kind = path->exact          ? ROUTE_EXACT
		      : path->regex        ? ROUTE_REGEX
		      : path->before_regex ? ROUTE_PREFIX_FIRST
					   : ROUTE_PREFIX;
	route->url_path = span_str(path->encoded ?: path->exact ?: path->prefix);
	route->path = path->decoded ? span_str(path->decoded) : route->url_path;
	if (!path->regex)
		return 0;
	return err_pass(
		regex_new(span_str(path->decoded_regex ?: path->regex), &route->regex, reterr));
}

static int route_init_match(struct route *route)
{
	const struct match_conf *conf = &route->conf->match;
	const void *place;
	char reterr[REGEX_ERROR_BYTES];

	if (match_conf_is_empty(conf))
		return 0;
	return err_pass(match_new(conf, &route->match, &place, reterr));
}

static int route_init_files(struct route *route)
{
	char reterr[FILES_ERROR_BYTES];
	const void *place;

	route->action = ROUTE_FILES;
	return err_pass(files_new(&route->conf->files, route->path, &route->files, &place, reterr));
}

static int route_init_captures(struct route *route)
{
	route->n_path_captures = route->regex ? regex_n_groups(route->regex) + 1 : 0;
	route->n_captures = route->n_path_captures + match_groups(route->match, NULL);
	if (!route->n_captures)
		return 0;
	route->captures = calloc(route->n_captures, sizeof(*route->captures));
	if (!route->captures)
		return err_new(-ENOMEM);
	for (uint32_t i = 0; i < route->n_path_captures; i++)
		route->captures[i] = regex_group_name(route->regex, i);
	(void)match_groups(route->match, route->captures + route->n_path_captures);
	return 0;
}

static int route_init_rewrites(struct route *route)
{
	const struct route_conf *conf = route->conf;
	const void *place;
	char reterr[HEADER_RULES_TEXT + REWRITE_TEXT];
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, KEY_VARS_MAX_BYTES);
	int r = header_rules_new(&conf->request_headers, &route->request_rules, &place, reterr);
	if (r == 0)
		r = header_rules_new(&conf->response_headers, &route->response_rules, &place,
				     reterr);
	if (r == 0)
		r = rewrite_new(&conf->rewrite, route->path, &route->rewrite, &place, reterr);
	if (r < 0)
		return err_pass(r);
	match_vary_key(route->match, &text);
	header_rules_key_vars(route->request_rules, &text);
	rewrite_key_vars(route->rewrite, &text);
	return err_pass(edge_vars_vary_key_new(&text, &route->key_vars));
}

static int route_init_error_pages(struct route *route)
{
	char reterr[ERROR_PAGE_TEXT];
	size_t item;

	return err_pass(error_pages_new(route->conf->error_pages, route->conf->n_error_pages,
					&route->error_pages, &item, reterr));
}

static int route_find_pool(const struct route_pools *pools, const char *name, uint32_t *ret_pool)
{
	for (size_t i = 0; i < pools->n; i++) {
		if (strcmp(pools->names[i], name) == 0) {
			*ret_pool = (uint32_t)i;
			return 0;
		}
	}
	return err_new(-EINVAL);
}

static int route_init_split(struct route *route, const struct route_pools *pools)
{
	const struct split_conf *split = &route->conf->proxy.split;
	char reterr[160];
	int r = 0;

	route->split_pools = calloc(split->n_parts, sizeof(*route->split_pools));
	if (!route->split_pools)
		return err_new(-ENOMEM);
	for (size_t i = 0; r == 0 && i < split->n_parts; i++)
		r = route_find_pool(pools, split->parts[i].pool, &route->split_pools[i]);
	if (r == 0 && split->by)
		r = var_compile(edge_vars, span_str(split->by), &route->split_by, reterr);
	return err_pass(r);
}

static int route_init_action(struct route *route, const struct route_pools *pools)
{
	const struct route_conf *conf = route->conf;
	const void *place;
	char reterr[DIRECT_ERROR_TEXT];

	if (conf->respond.set || conf->redirect.set) {
		route->action = conf->redirect.set ? ROUTE_REDIRECT : ROUTE_RESPOND;
		return err_pass(direct_response_new(&conf->respond, &conf->redirect, &route->direct,
						    &place, reterr));
	}
	route->action = ROUTE_PROXY;
	int r = conf->files.set ? route_init_files(route) : 0;
	if (r < 0 || !conf->proxy.set)
		return err_pass(r);
	r = conf->proxy.split.n_parts ? route_init_split(route, pools)
				      : route_find_pool(pools, conf->proxy.pool, &route->pool);
	if (r == 0 && conf->mirror.set)
		r = route_find_pool(pools, conf->mirror.pool, &route->mirror_pool);
	return r < 0 ? err_pass(r) : err_pass(route_init_cache(route, pools));
}

static int route_init(struct route *route, const struct route_pools *pools)
{
	int r = route_init_path(route);

	if (r == 0)
		r = route_init_match(route);
	if (r == 0)
		r = route_init_captures(route);
	if (r == 0)
		r = route_init_rewrites(route);
	if (r == 0 && route->conf->n_error_pages)
		r = route_init_error_pages(route);
	return r < 0 ? err_pass(r) : err_pass(route_init_action(route, pools));
}

/* ---- sorting ---- */

static int compare_positions(const struct route *a, const struct route *b)
{
	return (a > b) - (a < b);
}

/* Sorts by path, with regular expressions last; then by kind, conditions and position. */
static int compare_routes(const void *left, const void *right)
{
	const struct route *a = *(const struct route *const *)left;
	const struct route *b = *(const struct route *const *)right;
	bool a_regex = a->kind == ROUTE_REGEX, b_regex = b->kind == ROUTE_REGEX;
	uint32_t a_n = match_n_conditions(a->match), b_n = match_n_conditions(b->match);
	int r = 0;

	if (a->conf->in_file_order)
		return compare_positions(a, b);
	if (a_regex != b_regex)
		return a_regex ? 1 : -1;
	if (!a_regex)
		r = span_compare(a->path, b->path);
	if (r == 0)
		r = (int)a->kind - (int)b->kind;
	if (r == 0)
		r = (a_n < b_n) - (a_n > b_n);
	return r ? r : compare_positions(a, b);
}

static struct route_list *route_list_for(struct route_path *path, enum route_path_kind kind)
{
	switch (kind) {
	case ROUTE_EXACT:
		return &path->exact;
	case ROUTE_PREFIX_FIRST:
		return &path->first;
	case ROUTE_PREFIX:
		return &path->prefix;
	case ROUTE_REGEX:
		break;
	}
	UNREACHABLE();
}

static void route_list_add(struct route_list *list, const struct route *const *at)
{
	if (list->n++ == 0)
		list->at = at;
}

/* Returns the longest prefix of the text among `last` and its parents. */
static const struct route_path *longest_prefix(const struct route_path *last, struct span text)
{
	while (last && !span_starts(text, last->text))
		last = last->parent;
	return last;
}

static void index_route_paths(struct route_table *table)
{
	for (size_t i = 0; i < table->n_routes; i++) {
		const struct route *route = table->order[i];
		struct route_path *last = table->n_paths ? &table->paths[table->n_paths - 1] : NULL;
		if (route->kind == ROUTE_REGEX) {
			route_list_add(&table->regexes, &table->order[i]);
			continue;
		}
		if (!last || !span_eq(last->text, route->path)) {
			struct route_path *path = &table->paths[table->n_paths++];
			path->text = route->path;
			path->parent = longest_prefix(last, route->path);
			last = path;
		}
		route_list_add(route_list_for(last, route->kind), &table->order[i]);
		table->has_first |= route->kind == ROUTE_PREFIX_FIRST;
	}
}

static int compile_routes(struct route_table *table, const struct route_conf *confs,
			  const struct route_pools *pools)
{
	bool has_default = false, restricts = false;

	for (size_t i = 0; i < table->n_routes; i++) {
		struct route *route = &table->routes[i];
		route->conf = &confs[i];
		int r = route_init(route, pools);
		if (r < 0)
			return err_pass(r);
		table->order[i] = route;
		table->max_captures = MAX(table->max_captures, route->n_captures);
		table->has_conditions |= route->match != NULL;
		table->caches |= route->cache != NULL;
		restricts |= route_restricts(route->conf);
		has_default |= !route->match && !route->regex && route->kind != ROUTE_EXACT &&
			       route->path.len <= 1;
		table->in_file_order = route->conf->in_file_order;
	}
	table->is_open = has_default && !restricts;
	if (table->n_routes)
		qsort(table->order, table->n_routes, sizeof(const struct route *), compare_routes);
	if (!table->in_file_order)
		index_route_paths(table);
	return 0;
}

int route_table_init(struct route_table *table, const struct route_conf *confs, size_t n_confs,
		     const struct route_pools *pools)
{
	size_t max = n_confs + 1;

	*table = (struct route_table){ .n_routes = n_confs };
	table->routes = calloc(max, sizeof(*table->routes));
	table->order = calloc(max, sizeof(struct route *));
	table->paths = calloc(max, sizeof(*table->paths));
	bool ok = table->routes && table->order && table->paths;
	int r = ok ? compile_routes(table, confs, pools) : err_new(-ENOMEM);
	if (r < 0)
		route_table_fini(table);
	return err_pass(r);
}

void route_table_fini(struct route_table *table)
{
	for (size_t i = 0; table->routes && i < table->n_routes; i++) {
		struct route *route = &table->routes[i];
		guard_chain_free(route->guards);
		header_policy_free(route->security);
		cache_rules_free(route->cache);
		direct_response_free(route->direct);
		rewrite_free(route->rewrite);
		error_pages_free(route->error_pages);
		free(route->split_pools);
		var_free(route->split_by);
		var_free(route->key_vars);
		header_rules_free(route->request_rules);
		header_rules_free(route->response_rules);
		files_free(route->files);
		match_free(route->match);
		regex_free(route->regex);
		free(route->captures);
	}
	free(table->routes);
	free(table->order);
	free(table->paths);
	*table = (struct route_table){ 0 };
}

/* ---- lookup ---- */

/* Returns the last path that does not sort after the text, or NULL. */
static const struct route_path *path_search(const struct route_table *table, struct span text)
{
	size_t from = 0, to = table->n_paths;

	while (from < to) {
		size_t middle = from + (to - from) / 2;
		if (span_compare(table->paths[middle].text, text) <= 0)
			from = middle + 1;
		else
			to = middle;
	}
	return from ? &table->paths[from - 1] : NULL;
}

const struct route_path *route_path_find(const struct route_table *table, struct span text)
{
	return longest_prefix(path_search(table, text), text);
}

static bool route_regex_matches(const struct route *route, struct match_request *request,
				struct span *groups)
{
	if (!span_starts(request->path, route->path))
		return false;
	enum regex_outcome outcome =
		regex_match(route->regex, request->scratch, request->path, groups);
	request->n_limits += outcome == REGEX_LIMIT;
	return outcome == REGEX_MATCH;
}

static struct request_captures route_captures(const struct route *route, const struct span *groups)
{
	return (struct request_captures){ .names = route->captures,
					  .values = groups,
					  .n = route->n_captures,
					  .n_numbered = route->n_path_captures };
}

/* A condition on a variable sees the groups of the path and of earlier conditions. */
static bool route_conditions_hold(const struct route *route, struct match_request *request,
				  struct span *groups)
{
	for (uint32_t i = route->n_path_captures; groups && i < route->n_captures; i++)
		groups[i] = SPAN_NONE;
	request->captures = route_captures(route, groups);
	return match_evaluate(route->match, request, groups + route->n_path_captures);
}

/* Returns the first route whose conditions match, or NULL. */
static const struct route *route_list_find(const struct route_list *list,
					   struct match_request *request, struct span *groups)
{
	for (size_t i = 0; i < list->n; i++) {
		const struct route *route = list->at[i];
		if (route->regex && !route_regex_matches(route, request, groups))
			continue;
		if (!route->match || route_conditions_hold(route, request, groups))
			return route;
	}
	return NULL;
}

/* Tries this prefix, then its parents. */
static const struct route *route_find_prefix(const struct route_path *path, bool first,
					     struct match_request *request, struct span *groups)
{
	const struct route *route = NULL;

	for (; path && !route; path = path->parent)
		route = route_list_find(first ? &path->first : &path->prefix, request, groups);
	return route;
}

static const struct route *route_table_find(const struct route_table *table,
					    struct match_request *request, struct span *groups)
{
	const struct route_path *path = path_search(table, request->path);
	const struct route *route = NULL;

	if (path && path->exact.n && span_eq(path->text, request->path))
		route = route_list_find(&path->exact, request, groups);
	path = longest_prefix(path, request->path);
	if (!route && table->has_first)
		route = route_find_prefix(path, true, request, groups);
	if (!route)
		route = route_list_find(&table->regexes, request, groups);
	return route ? route : route_find_prefix(path, false, request, groups);
}

static const struct route *route_find_in_file_order(const struct route_table *table,
						    struct match_request *request,
						    struct span *groups)
{
	const struct route *route = NULL;

	for (size_t i = 0; !route && i < table->n_routes; i++) {
		const struct route_list one = { &table->order[i], 1 };
		if (table->order[i]->regex || route_matches_path(table->order[i], request))
			route = route_list_find(&one, request, groups);
	}
	return route;
}

int route_find(const struct route_table *table, struct match_request *request,
	       const struct route **ret_route, struct request_captures *ret_captures)
{
	struct span *groups = NULL;

	if (table->max_captures) {
		groups = arena_take(request->arena, table->max_captures * sizeof(*groups));
		if (!groups)
			return err_new(-ENOBUFS);
	}
	const struct route *route = table->in_file_order
					    ? route_find_in_file_order(table, request, groups)
					    : route_table_find(table, request, groups);
	if (!route)
		return ROUTE_NONE;
	*ret_route = route;
	*ret_captures = route_captures(route, groups);
	return ROUTE_FOUND;
}

bool route_matches_path(const struct route *route, struct match_request *request)
{
	switch (route->kind) {
	case ROUTE_EXACT:
		return span_eq(request->path, route->path);
	case ROUTE_REGEX:
		return route_regex_matches(route, request, NULL);
	case ROUTE_PREFIX_FIRST:
	case ROUTE_PREFIX:
		return span_starts(request->path, route->path);
	}
	UNREACHABLE();
}

bool route_is_before(const struct route *a, const struct route *b)
{
	uint32_t a_n = match_n_conditions(a->match), b_n = match_n_conditions(b->match);

	if (a->conf->in_file_order)
		return compare_positions(a, b) < 0;
	if (a->kind != b->kind)
		return a->kind < b->kind;
	if (a->kind != ROUTE_REGEX && a->path.len != b->path.len)
		return a->path.len > b->path.len;
	return a_n != b_n ? a_n > b_n : compare_positions(a, b) < 0;
}

const struct route *route_last_reachable(const struct route_table *table,
					 struct match_request *request)
{
	const struct route *last = NULL;

	for (size_t i = 0; i < table->n_routes; i++) {
		const struct route *route = &table->routes[i];
		if (!route->match && (!last || route_is_before(route, last)) &&
		    route_matches_path(route, request))
			last = route;
	}
	return last;
}

bool route_is_reachable(const struct route *route, const struct route *last,
			struct match_request *request)
{
	if (route == last)
		return true;
	return route->match && (!last || route_is_before(route, last)) &&
	       route_matches_path(route, request);
}

bool route_has_guards_of(const struct route_conf *route, const struct route_conf *other)
{
	for (size_t i = 0; i < other->n_guards; i++) {
		if (!string_in(other->guards[i], route->guards, route->n_guards))
			return false;
	}
	return true;
}
