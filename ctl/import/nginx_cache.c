/* SPDX-License-Identifier: Apache-2.0
 *
 * nginx_cache: proxy_cache and its zones.
 */
#include "core/conf/conf.h"
#include "ctl/import/nginx.h"

enum { MIN_DISK_BYTES = 64 << 20 };

static const char *add_cache_store(struct nginx *nginx, struct directive *zone, const char *name)
{
	json_t *store = import_config_node(nginx->import, zone);
	const char *size = nginx_convert(nginx, zone, NGINX_SIZE, nginx_option(zone, "max_size"));
	const char *inactive = nginx_option(zone, "inactive");
	struct span path = span_str(import_absolute_path(nginx->import, zone->args[0]));
	uint64_t bytes;

	path.len -= span_ends(path, SPAN_LIT("/"));
	/* The formats differ, and nginx may still be running. */
	tree_set_text(store, "disk.path",
		      import_printf(nginx->import, "%.*s-meridian", SPAN_FMT(path)));
	if (size && conf_parse_size(span_str(size), &bytes) && bytes < MIN_DISK_BYTES) {
		size = import_value_size(nginx->import, MIN_DISK_BYTES);
		NGINX_WARN(nginx, zone, "max_size is raised to the edge's minimum, %s", size);
	}
	tree_set_text(store, "disk.size", size);
	tree_set_text(store, "inactive",
		      nginx_convert(nginx, zone, NGINX_TIME, inactive ? inactive : "10m"));
	return import_config_add_named(nginx->import, "stores", name, store);
}

static void add_cache_lifetimes(struct nginx *nginx, struct directive *valid, json_t *route)
{
	static const char *const usual[] = { "200", "301", "302" };
	const char *time = nginx_convert(nginx, valid, NGINX_TIME, valid->args[valid->n_args - 1]);
	const char *const *statuses = valid->n_args > 1 ? valid->args : usual;

	/* nginx takes the first entry that matches, and the edge the most specific. */
	if (tree_get(route, "cache.valid.any"))
		return;
	for (size_t i = 0; i < (valid->n_args > 1 ? valid->n_args - 1 : ARRAY_LEN(usual)); i++) {
		if (!json_object_get(tree_get(route, "cache.valid"), statuses[i]))
			tree_set_entry(route, "cache.valid", statuses[i], time);
	}
}

static void add_key_header(struct nginx *nginx, struct directive *scope, const char *variable,
			   json_t *route)
{
	tree_append_text(route, "cache.key.headers", nginx_header_name(nginx, variable));
	if (strchr(variable, '_') && nginx_is(scope, "underscores_in_headers", "on"))
		tree_append_text(route, "cache.key.headers", variable);
}

/* Whether the edge's key determines the variable. It has the port in Host, which the client
 * chooses, and not the listener's. */
static bool is_implied_by_key(struct nginx *nginx, struct directive *scope, const char *name)
{
	if (strcmp(name, "server_port") == 0) {
		CLEANUP(json_drop)
		json_t *ports = nginx_ports_by_scheme(nginx, nginx_enclosing(scope, "server"));
		return ports != NULL;
	}
	/* The cache never handles an upgrade. */
	return word_list_has("scheme map_scheme host authority normalized_path target query "
			     "is_args method header_upgrade",
			     name) ||
	       strncmp(name, "query_", strlen("query_")) == 0;
}

/* The edge's key always has the scheme, host, path and query, so only other parts are added. */
static bool add_cache_key(struct nginx *nginx, struct nginx_request request, struct directive *key,
			  json_t *route)
{
	static const char not_in_list[] =
		"header_content_length header_transfer_encoding header_expect";

	request.uri = request.query = NULL;
	nginx_bind(nginx, &request, "proxy_host", "");
	nginx_bind(nginx, &request, "scheme", "$scheme");
	const char *template = nginx_template(nginx, &request, key, key->args[0]), *at = template,
		   *name;
	if (!template)
		return false;
	while ((name = nginx_next_variable(nginx, &at))) {
		if (is_implied_by_key(nginx, request.scope, name))
			continue;
		if (strncmp(name, "header_", strlen("header_")) == 0 &&
		    !word_list_has(not_in_list, name))
			add_key_header(nginx, request.scope, name + strlen("header_"), route);
		else if (strncmp(name, "cookie_", strlen("cookie_")) == 0)
			tree_append_text(route, "cache.key.cookies", name + strlen("cookie_"));
		else
			return nginx_refuse(nginx, key,
					    "the edge's $%s cannot be part of `cache.key`; use a "
					    "header or a cookie",
					    name);
	}
	if (!strstr(template, "target") &&
	    (!strstr(template, "query") || strstr(template, "query_")))
		NGINX_WARN(nginx, key,
			   "the edge's key also has the whole query; see `cache.key.query`");
	tree_set_text(route, NGINX_CACHE_KEY, template);
	nginx_of(key)->is_enforced = true;
	return true;
}

static bool add_cache_conditions(struct nginx *nginx, const struct nginx_request *request,
				 const char *name, const char *key, json_t *route)
{
	struct nginx_request early = *request;

	early.is_early = true;
	NGINX_EACH (directive, nginx_find(request->scope, name)) {
		for (const char **text = directive->args; *text; text++) {
			const char *template = nginx_template(nginx, &early, directive, *text);
			const char *late =
				strcmp(name, "proxy_no_cache") == 0
					? nginx_template(nginx, request, directive, *text)
					: template;
			if (!template || !late)
				return false;
			if (strcmp(template, late) != 0)
				return nginx_refuse(
					nginx, directive,
					"%s depends on the response, and the edge decides "
					"before it; let the origin send Cache-Control: no-store",
					*text);
			/* The cache never handles an upgrade. */
			if (template[0] && !word_list_has("0 $header_upgrade", template))
				tree_append_text(route, key, template);
		}
		nginx_of(directive)->is_enforced = true;
	}
	return true;
}

static void add_ignored_headers(struct nginx *nginx, struct directive *ignore, json_t *route)
{
	for (size_t i = 0; i < ignore->n_args; i++) {
		const char *name = ignore->args[i];
		if (word_list_has("Cache-Control Expires X-Accel-Expires Vary", name))
			tree_append_text(route, "cache.ignore", name);
		if (strcasecmp(name, "Set-Cookie") == 0) {
			tree_set_text(route, "cache.set_cookie", "strip");
			NGINX_WARN(nginx, ignore,
				   "a cached response is stored without its Set-Cookie");
		}
	}
}

void nginx_add_cache(struct nginx *nginx, const struct nginx_request *request, json_t *route)
{
	struct directive *scope = request->scope, *cache = nginx_find(scope, "proxy_cache");

	if (!cache || nginx_is(scope, "proxy_buffering", "off"))
		return;
	const char *name = nginx_constant(nginx, request, cache, cache->args[0]);
	if (!name || strcmp(name, "off") == 0)
		return;
	struct directive *zone = nginx_definition(nginx, cache, "proxy_cache_path", name);
	if (!zone) {
		nginx_refuse(nginx, cache,
			     "no proxy_cache_path defines the zone %s; import the file that does",
			     name);
		return;
	}
	tree_set_text(route, "cache.store", add_cache_store(nginx, zone, name));
	NGINX_EACH (methods, nginx_find(scope, "proxy_cache_methods"))
		nginx_check_options(nginx, methods, 0, "GET HEAD");
	NGINX_EACH (valid, nginx_find(scope, "proxy_cache_valid"))
		add_cache_lifetimes(nginx, valid, route);
	NGINX_EACH (ignore, nginx_find(scope, "proxy_ignore_headers"))
		add_ignored_headers(nginx, ignore, route);
	nginx_apply(nginx, scope, NGINX_TO_CACHE, route);
	if (nginx_is(scope, "proxy_cache_lock", "off"))
		tree_set_text(route, "cache.lock_timeout", "0s");
	struct directive *stale = nginx_find(scope, "proxy_cache_use_stale"),
			 *key = nginx_find(scope, "proxy_cache_key");
	if (!stale || nginx_option(stale, "off") ||
	    (stale->n_args == 1 && nginx_option(stale, "updating")))
		tree_set_text(route, "cache.stale_if_error", "0s");
	if (nginx_option(stale, "updating"))
		NGINX_WARN(nginx, stale,
			   "`updating` is left out, so requests wait for the update; to serve a "
			   "stale response meanwhile, set `cache.stale_while_revalidate`");
	tree_append_text(route, "cache.targets", "X-Accel-Expires");
	tree_set_text(route, "cache.client_cache_control", "false");
	tree_set_text(route, "cache.heuristic_pct", "0");
	tree_set_text(route, "cache.status_header", "false");
	/* With a part of its rules missing, the cache could share private responses. */
	if ((key && !add_cache_key(nginx, *request, key, route)) ||
	    !add_cache_conditions(nginx, request, "proxy_cache_bypass", "cache.bypass", route) ||
	    !add_cache_conditions(nginx, request, "proxy_no_cache", "cache.no_store", route))
		(void)json_object_del(route, "cache");
}
