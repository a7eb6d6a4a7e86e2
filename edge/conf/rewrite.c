/* SPDX-License-Identifier: Apache-2.0
 *
 * rewrite: keys and validation of a route's `rewrite`, `mirror` and `proxy.split`.
 */
#include "edge/conf/conf_priv.h"
#include "edge/http/header_validation.h"

/* clang-format off */
static const struct conf_key parameter_keys[] = {
	{ .name = "", .type = CONF_TYPE_STRING, .offset = offsetof(struct parameter_conf, value), .is_template = true, .help = "Parameter value, with variables. A parameter whose value is empty is not sent." },
	CONF_END
};
static const struct conf_section parameter_section = {
	.name = "services[].routes[].rewrite.query.set", .struct_size = sizeof(struct parameter_conf), .keys = parameter_keys, .key_offset = offsetof(struct parameter_conf, name),
	.help = "A map from query parameter names to values.",
};
static const struct conf_key query_keys[] = {
	CONF_LIST_OF(struct rewrite_query_conf, remove, n_remove, CONF_TYPE_STRING, CONF_OPTIONAL, "Query parameters to remove. `utm_*` matches all names with that prefix."),
	CONF_MAP    (struct rewrite_query_conf, set, n_set, &parameter_section, "Query parameters to set, such as `{lang: $cookie_lang}`. They replace existing values and go at the end."),
	CONF_END
};
static const struct conf_section query_section = {
	.name = "services[].routes[].rewrite.query", .struct_size = sizeof(struct rewrite_query_conf), .keys = query_keys,
	.help = "Changes to the query string. Other parameters keep their text and order.",
};

static const struct conf_key rewrite_keys[] = {
	CONF_TEMPLATE(struct rewrite_conf, prefix, CONF_OPTIONAL, CONF_NO_INITIAL, "Replaces the route's `path.prefix` in the path. `/` strips the prefix. On a route for `/`, `/app/` prepends that text."),
	CONF_TEMPLATE(struct rewrite_conf, path, CONF_OPTIONAL, CONF_NO_INITIAL, "Replaces the whole path. It may use variables and captured groups, such as `/items/$capture_1`."),
	CONF_SECTION(struct rewrite_conf, query, &query_section, CONF_OPTIONAL, "Removes or sets query parameters."),
	CONF_BOOL   (struct rewrite_conf, redirects, "true", "Rewrites an origin's `Location` and `Refresh` headers to the public URL. This applies if they contain the origin's address, or a prefix or Host that the route has changed. Like nginx's `proxy_redirect default`."),
	CONF_END
};
const struct conf_section rewrite_section = {
	.name = "services[].routes[].rewrite", .struct_size = sizeof(struct rewrite_conf), .keys = rewrite_keys,
	.help = "URL rewrite: changes the path or query for `proxy`, `files` or `redirect`. Values may use variables. A resulting path with a `..` segment gets 400.",
};

static const struct conf_key split_keys[] = {
	{ .name = "", .type = CONF_TYPE_COUNT, .offset = offsetof(struct split_part_conf, weight), .has_range = true, .min = 0, .max = 1000000, .required = true, .help = "Relative weight of the pool. 0 sends it no traffic." },
	CONF_END
};
const struct conf_section split_section = {
	.name = "services[].routes[].proxy.split", .struct_size = sizeof(struct split_part_conf), .keys = split_keys, .key_offset = offsetof(struct split_part_conf, pool),
	.help = "A map from pool names to weights.",
};

static const struct conf_key mirror_keys[] = {
	CONF_STRING(struct mirror_conf, pool, CONF_REQUIRED, CONF_NO_INITIAL, "Name of the pool that receives the copies."),
	CONF_REAL  (struct mirror_conf, percent, CONF_OPTIONAL, 0, 100, "100", "Percentage of requests to copy, chosen at random."),
	CONF_SIZE  (struct mirror_conf, "max_body", max_body_bytes, 0, 16 << 20, "64KiB", "Maximum body size of a copied request. A request with a larger body is not copied."),
	CONF_END
};
const struct conf_section mirror_section = {
	.name = "services[].routes[].mirror", .struct_size = sizeof(struct mirror_conf), .keys = mirror_keys,
	.help = "Traffic mirroring: sends copies of requests to another pool and discards its responses. Clients never wait for a copy. See docs/guides/proxy/canary.md.",
};
/* clang-format on */

/* A variable may supply the leading slash. */
static void path_template_check(struct conf *conf, const char *const *text)
{
	if (!*text)
		return;
	template_check(conf, text);
	if ((*text)[0] != '/' && (*text)[0] != '$')
		conf_error(conf, text, "expected a path that begins with \"/\"");
	else if (strchr(*text, '?'))
		conf_error(conf, text,
			   "a path cannot contain \"?\": use \"rewrite.query.set\" for query "
			   "parameters");
}

static void parameter_name_check(struct conf *conf, const char *const *name)
{
	if (*name && (!(*name)[0] || strpbrk(*name, "&=#? \t\r\n")))
		conf_error(conf, name,
			   "expected a query parameter name, percent-encoded as clients send it");
}

static bool rewrite_changes_url(const struct rewrite_conf *rewrite)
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
		conf_error(conf, &rewrite->path, "expected \"prefix\" or \"path\", not both");
	if (rewrite->prefix && !route->path.prefix)
		conf_error(conf, &rewrite->prefix,
			   "\"rewrite.prefix\" needs a route with \"path.prefix\": use "
			   "\"rewrite.path\" instead");
	if (rewrite_changes_url(rewrite) && !route->proxy.set && !route->files.set &&
	    (!route->redirect.set || route->redirect.location))
		conf_error(conf, rewrite,
			   "\"rewrite\" needs \"proxy\", \"files\", or a \"redirect\" without "
			   "\"location\"");
}

/* ---- mirroring and traffic splitting ---- */

void mirror_check(struct conf *conf, const struct edge_conf *edge, const struct route_conf *route)
{
	if (!route->mirror.set)
		return;
	pool_name_check(conf, edge, &route->mirror.pool);
	if (!route->proxy.set)
		conf_error(conf, &route->mirror, "\"mirror\" needs \"proxy\" on the same route");
}

void proxy_pools_check(struct conf *conf, const struct edge_conf *edge,
		       const struct route_proxy_conf *proxy)
{
	const struct split_conf *split = &proxy->split;
	uint64_t total = 0;

	if (!proxy->pool == !split->n_parts)
		conf_error(conf, proxy, "expected either \"pool\" or \"split\"");
	pool_name_check(conf, edge, &proxy->pool);
	for (size_t i = 0; i < split->n_parts; i++) {
		pool_name_check(conf, edge, &split->parts[i].pool);
		total += split->parts[i].weight;
	}
	if (split->n_parts && !total)
		conf_error(conf, &split->parts, "expected at least one weight above 0");
	template_check(conf, &split->by);
	if (split->cookie && !http_token_is_valid(span_str(split->cookie)))
		conf_error(conf, &split->cookie, "\"%s\" is not a valid cookie name",
			   split->cookie);
	if (!split->n_parts && (split->by || split->cookie))
		conf_error(conf, split->by ? &split->by : &split->cookie,
			   "this key needs \"split\": add that, or remove the key");
}
