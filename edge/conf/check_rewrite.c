/* SPDX-License-Identifier: Apache-2.0
 *
 * check_rewrite: what a route's request cannot become, and whom it cannot be split among.
 */
#include "edge/conf/check_priv.h"
#include "edge/http/header_validation.h"

/* A variable may bring the slash. */
static void path_template_check(struct conf *conf, const char *const *text)
{
	if (!*text)
		return;
	template_check(conf, text);
	if ((*text)[0] != '/' && (*text)[0] != '$')
		conf_fault(conf, text, "expected a path that begins with \"/\"");
	else if (strchr(*text, '?'))
		conf_fault(conf, text,
			   "a path cannot contain \"?\": use \"rewrite.query.set\" for query "
			   "parameters");
}

static void parameter_name_check(struct conf *conf, const char *const *name)
{
	if (*name && (!(*name)[0] || strpbrk(*name, "&=#? \t\r\n")))
		conf_fault(conf, name,
			   "expected a query parameter name, percent-encoded as clients send it");
}

static bool changes_url(const struct rewrite_conf *rewrite)
{
	return rewrite->prefix || rewrite->path || rewrite->query.n_remove || rewrite->query.n_set;
}

void rewrite_check(struct conf *conf, const struct route_conf *route)
{
	const struct rewrite_conf *rewrite = &route->rewrite;

	path_template_check(conf, &rewrite->prefix);
	path_template_check(conf, &rewrite->path);
	for (size_t i = 0; i < rewrite->query.n_remove; i++)
		parameter_name_check(conf, &rewrite->query.remove[i]);
	for (size_t i = 0; i < rewrite->query.n_set; i++) {
		parameter_name_check(conf, &rewrite->query.set[i].name);
		template_check(conf, &rewrite->query.set[i].value);
	}
	if (rewrite->prefix && rewrite->path)
		conf_fault(conf, &rewrite->path, "expected \"prefix\" or \"path\", not both");
	if (rewrite->prefix && !route->path.prefix)
		conf_fault(conf, &rewrite->prefix,
			   "\"rewrite.prefix\" needs a route with \"path.prefix\": use "
			   "\"rewrite.path\" instead");
	if (changes_url(rewrite) && !route->proxy.set && !route->files.set &&
	    (!route->redirect.set || route->redirect.location))
		conf_fault(conf, rewrite,
			   "\"rewrite\" needs \"proxy\", \"files\", or a \"redirect\" without "
			   "\"location\"");
}

/* ---- other pools --------------------------------------------------------------------------------
 */

void mirror_check(struct conf *conf, const struct edge_conf *edge, const struct route_conf *route)
{
	if (!route->mirror.set)
		return;
	pool_name_check(conf, edge, &route->mirror.pool);
	if (!route->proxy.set)
		conf_fault(conf, &route->mirror, "\"mirror\" needs \"proxy\" on the same route");
}

void proxy_pools_check(struct conf *conf, const struct edge_conf *edge,
		       const struct route_proxy_conf *proxy)
{
	const struct split_conf *split = &proxy->split;
	uint64_t total = 0;

	if (!proxy->pool == !split->n_parts)
		conf_fault(conf, proxy, "expected either \"pool\" or \"split\"");
	pool_name_check(conf, edge, &proxy->pool);
	for (size_t i = 0; i < split->n_parts; i++) {
		pool_name_check(conf, edge, &split->parts[i].pool);
		total += split->parts[i].weight;
	}
	if (split->n_parts && !total)
		conf_fault(conf, &split->parts, "expected at least one weight above 0");
	template_check(conf, &split->by);
	if (split->cookie && !http_token_is_valid(span_str(split->cookie)))
		conf_fault(conf, &split->cookie, "\"%s\" is not a valid cookie name",
			   split->cookie);
	if (!split->n_parts && (split->by || split->cookie))
		conf_fault(conf, split->by ? &split->by : &split->cookie,
			   "this key needs \"split\": add that, or remove the key");
}
