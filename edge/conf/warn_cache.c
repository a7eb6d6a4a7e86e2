/* SPDX-License-Identifier: Apache-2.0
 *
 * warn_cache: a route's `cache`.
 */
#include "core/base/obj.h"
#include "edge/conf/warn.h"

/* Whether the entry `wide` takes every response that `narrow` would. */
static bool status_covers(const char *wide, const char *narrow)
{
	uint64_t status;

	if (span_to_u64(span_str(narrow), UINT16_MAX, &status) &&
	    cache_rules_is_of_request((uint16_t)status))
		return false;
	return strcmp(wide, "any") == 0 || (strchr(wide, 'x') && wide[0] == narrow[0]);
}

static void valid_warn(struct conf *conf, const struct cache_rules_conf *cache)
{
	for (size_t i = 0; i < cache->n_valid; i++) {
		const struct cache_valid_conf *valid = &cache->valid[i];
		size_t k = 0;

		seconds_warn(conf, &valid->valid_ms);
		while (k < i && !status_covers(cache->valid[k].status, valid->status))
			k++;
		if (k < i)
			conf_warn(conf, &valid->status,
				  "\"%s\" has no effect, because the first matching entry wins: "
				  "move it before \"%s\"",
				  valid->status, cache->valid[k].status);
	}
}

static void ignore_warn(struct conf *conf, const char *const *name)
{
	static const char *const known[] = { "Cache-Control", "Expires", "Age", "Vary" };
	const char *remedy = "remove it";

	for (size_t i = 0; i < ARRAY_LEN(known); i++) {
		if (strcasecmp(*name, known[i]) == 0)
			return;
	}
	if (strcasecmp(*name, "Set-Cookie") == 0)
		remedy = "use `set_cookie: strip`";
	else if (strcasestr(*name, "-Control"))
		remedy = "use `targets`";
	conf_warn(conf, name,
		  "\"%.60s\" has no effect: only Cache-Control, Expires, Age and Vary can be "
		  "ignored; %s",
		  *name, remedy);
}

/* A name may begin with "$", as OData's $filter does. */
static void key_parameters_warn(struct conf *conf, const char *const *names, size_t n)
{
	wildcards_warn(conf, names, n);
	for (size_t i = 0; i < n; i++) {
		struct span name = span_str(names[i]);

		if (strpbrk(names[i], "?&= ") || span_starts(name, SPAN_LIT("$query_")) ||
		    span_starts(name, SPAN_LIT("$arg_")))
			conf_warn(conf, &names[i],
				  "no query parameter is named \"%.80s\": list each name as it is "
				  "sent, such as page",
				  names[i]);
	}
}

static void key_name_warn(struct conf *conf, const char *const *name, const char *foreign,
			  const char *kind, const char *example)
{
	/* "_.*" is a regular expression, whereas ".AspNetCore.*" is a prefix. */
	if (strpbrk(*name, foreign) || strspn(*name, "$~^") || strstr(*name, "_.*"))
		conf_warn(conf, name,
			  "no %s is named \"%.80s\", so clients that differ in it share cached "
			  "responses: list each name as it is sent, such as %s",
			  kind, *name, example);
}

static void key_warn(struct conf *conf, const struct cache_key_conf *key)
{
	key_parameters_warn(conf, key->query_only, key->n_query_only);
	key_parameters_warn(conf, key->query_except, key->n_query_except);
	wildcards_warn(conf, key->cookies, key->n_cookies);
	for (size_t i = 0; i < key->n_cookies; i++)
		key_name_warn(conf, &key->cookies[i], "=;, |", "cookie", "session_id");
	if (key->query == CACHE_QUERY_NONE && (key->n_query_only || key->n_query_except))
		conf_warn(conf, &key->query,
			  "`query: none` drops all parameters, so `%s` has no effect: remove "
			  "`query`",
			  key->n_query_only ? "query_only" : "query_except");
	for (size_t i = 0; i < key->n_headers; i++) {
		key_name_warn(conf, &key->headers[i], "*|", "header", "X-Tenant");
		if (!key->host && strcasecmp(key->headers[i], "Host") == 0)
			conf_warn(conf, &key->headers[i],
				  "Host has no effect in `headers`: set `host: true`");
	}
}

/* "1" is the way to say "always". */
static void conditions_warn(struct conf *conf, const char *const *conditions, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (strlen(conditions[i]) > 1 && !strchr(conditions[i], '$'))
			conf_warn(
				conf, &conditions[i],
				"\"%.60s\" has no variable, so it is true for every request: write "
				"one, such as $cookie_session",
				conditions[i]);
	}
}

static void slice_warn(struct conf *conf, const struct cache_rules_conf *cache)
{
	const struct edge_conf *edge = conf_root(conf);

	for (size_t i = 0; cache->slice_bytes && i < edge->n_stores; i++) {
		if (strcmp(edge->stores[i].name, cache->store) == 0 &&
		    cache->slice_bytes > edge->stores[i].memory_bytes / 2)
			conf_warn(conf, &cache->slice_bytes,
				  "a slice must fit into half of the store's `memory` to be "
				  "stored: lower `slice`, or raise `memory`");
	}
}

void cache_warn(struct conf *conf, const struct route_conf *route)
{
	const struct cache_rules_conf *cache = &route->cache;
	bool takes_reads = route->match.n_methods == 0;

	for (size_t i = 0; i < route->match.n_methods; i++)
		takes_reads |= strcmp(route->match.methods[i], "GET") == 0 ||
			       strcmp(route->match.methods[i], "HEAD") == 0;
	if (!takes_reads)
		conf_warn(conf, &cache->store,
			  "only GET and HEAD are cached, and `match.methods` has neither: remove "
			  "`cache`");
	valid_warn(conf, cache);
	key_warn(conf, &cache->key);
	slice_warn(conf, cache);
	conditions_warn(conf, cache->bypass, cache->n_bypass);
	conditions_warn(conf, cache->no_store, cache->n_no_store);
	for (size_t i = 0; i < cache->n_ignore; i++)
		ignore_warn(conf, &cache->ignore[i]);
	seconds_warn(conf, &cache->swr_ms);
	seconds_warn(conf, &cache->sie_ms);
	seconds_warn(conf, &cache->heuristic_max_ms);
	if (cache->max_object_bytes == 0)
		conf_warn(conf, &cache->max_object_bytes,
			  "`max_object: 0` is a limit, so no response with a body is stored: set "
			  "the largest size to store");
	if (cache->heuristic_max_set && cache->heuristic_max_ms && cache->heuristic_pct == 0)
		conf_warn(conf, &cache->heuristic_max_ms,
			  "`heuristic_max` has no effect with `heuristic_pct: 0`: remove it");
}
