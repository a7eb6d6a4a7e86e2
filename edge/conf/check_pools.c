/* SPDX-License-Identifier: Apache-2.0
 *
 * check_pools: `pools`, likewise.
 */
#include "core/base/obj.h"
#include "edge/conf/check_priv.h"
#include "edge/conf/warn_pools.h"
#include "edge/origin/resolve.h"

void pool_name_check(struct conf *conf, const struct edge_conf *edge, const char *const *name)
{
	size_t n = 0;

	if (!*name)
		return;
	for (size_t i = 0; i < edge->n_pools; i++) {
		if (edge->pools[i].name && strcmp(edge->pools[i].name, *name) == 0)
			return;
	}
	/* Suggestions are slow with many pools, and errors beyond the limit are not shown. */
	bool suggests = conf_n_errors(conf) < CONF_MAX_ERRORS;
	CLEANUP(free_drop) const char **words = calloc(edge->n_pools + 1, sizeof(*words));
	for (size_t i = 0; suggests && words && i < edge->n_pools; i++) {
		if (edge->pools[i].name)
			words[n++] = edge->pools[i].name;
	}
	const char *near = conf_nearest(*name, words, n);
	conf_fault(conf, name, "unknown pool \"%s\"%s%s%s", *name, near ? ": did you mean \"" : "",
		   near ? near : "", near ? "\"?" : "");
}

static void pool_tls_check(struct conf *conf, const struct pool_tls_conf *tls)
{
	if (!tls->set)
		return;
	versions_check(conf, &tls->min_version, &tls->max_version);
	secret_file_check(conf, tls->key ? &tls->key : &tls->certificate);
	if (tls->key && !tls->certificate)
		conf_fault(conf, &tls->key,
			   "\"key\" needs \"certificate\": add the client certificate");
	if (!tls->server_name)
		return;
	struct span name = resolve_host_name(NULL, tls->server_name);
	struct addr ip;
	if (!is_host(name))
		conf_fault(conf, &tls->server_name,
			   "expected a host name, such as app.example.com");
	else if (span_find(name, ':') < name.len && !addr_parse_ip(name, &ip))
		conf_warn(
			conf, &tls->server_name,
			"\"%s\" matches no certificate; write the name without a port or brackets",
			tls->server_name);
}

void pools_check(struct conf *conf, const struct edge_conf *edge)
{
	CLEANUP(names_free) struct name *names = NULL;

	for (size_t i = 0; i < edge->n_pools; i++) {
		const struct pool_conf *pool = &edge->pools[i];
		if (pool->accept_invalid_responses &&
		    (pool->protocol == POOL_HTTP2 || pool->protocol == POOL_TCP))
			conf_warn(conf, &pool->accept_invalid_responses,
				  "`accept_invalid_responses` applies only to HTTP/1, which this "
				  "pool's `protocol` excludes; remove it");
		if (pool->proxy_protocol &&
		    (pool->protocol == POOL_HTTP2 || pool->protocol == POOL_AUTO))
			conf_fault(conf, &pool->proxy_protocol,
				   "a PROXY header names one client, and HTTP/2 serves many on a "
				   "connection: expected \"protocol: http1\"");
		name_check(conf, &names, &pool->name, "pool");
		discover_check(conf, pool);
		balance_check(conf, pool, edge->node.zone);
		health_check_check(conf, pool);
		outliers_check(conf, &pool->outliers);
		retry_check(conf, &pool->retry);
		pool_tls_check(conf, &pool->tls);
	}
	pools_warn(conf, edge);
}
