/* SPDX-License-Identifier: Apache-2.0
 *
 * check_cache: `stores`, and a route's `cache`.
 */
#include "edge/conf/check_priv.h"
#include "edge/http/header_validation.h"

static void store_name_check(struct conf *conf, const struct edge_conf *edge,
			     const char *const *name)
{
	for (size_t i = 0; *name && i < edge->n_stores; i++) {
		if (edge->stores[i].name && strcmp(edge->stores[i].name, *name) == 0)
			return;
	}
	if (*name)
		conf_fault(conf, name, "unknown store \"%s\"", *name);
}

static void field_names_check(struct conf *conf, const char *const *names, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (names[i] && !http_token_is_valid(span_str(names[i])))
			conf_fault(conf, &names[i], "\"%s\" is not a valid header name", names[i]);
	}
}

void cache_check(struct conf *conf, const struct edge_conf *edge, const struct route_conf *route)
{
	const struct cache_rules_conf *cache = &route->cache;
	struct cache_rules *rules = NULL;
	char reterr[160] = "";

	if (!cache->set)
		return;
	if (!route->proxy.set)
		conf_fault(conf, cache,
			   "\"cache\" needs \"proxy\" on the same route: only origin responses are "
			   "cached");
	store_name_check(conf, edge, &cache->store);
	if (cache->key.n_query_only && cache->key.n_query_except)
		conf_fault(conf, &cache->key.query_except,
			   "\"query_only\" and \"query_except\" cannot be combined: remove one");
	if (cache->slice_bytes && cache->slice_bytes < CACHE_SLICE_MIN_BYTES)
		conf_fault(conf, &cache->slice_bytes,
			   "expected at least 64KiB, or 0 to disable slices");
	field_names_check(conf, cache->key.headers, cache->key.n_headers);
	field_names_check(conf, cache->ignore, cache->n_ignore);
	field_names_check(conf, cache->targets, cache->n_targets);
	size_t n_errors = conf_n_errors(conf);
	for (size_t i = 0; i < cache->n_bypass; i++)
		template_check(conf, &cache->bypass[i]);
	for (size_t i = 0; i < cache->n_no_store; i++)
		template_check(conf, &cache->no_store[i]);
	if (conf_n_errors(conf) == n_errors && cache_rules_new(cache, NULL, &rules, reterr) < 0)
		conf_fault(conf, cache, "%s", reterr[0] ? reterr : "out of memory");
	cache_rules_free(rules);
}

void stores_check(struct conf *conf, const struct edge_conf *edge)
{
	CLEANUP(names_free) struct name *names = NULL;

	for (size_t i = 0; i < edge->n_stores; i++)
		name_check(conf, &names, &edge->stores[i].name, "store");
}
