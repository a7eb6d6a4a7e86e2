/* SPDX-License-Identifier: Apache-2.0
 *
 * nginx_proxy_pass: proxy_pass and grpc_pass: the origin's URI, the request headers, and the
 * rewriting of redirects and cookies.
 */
#include "core/conf/conf.h"
#include "ctl/import/nginx.h"
#include "ctl/lib/command.h"

struct proxy_url {
	struct directive *pass;
	const char *scheme, *host; /* plain text; the host may be "unix:PATH" */
	const char *uri;           /* a template; "": none */
	const char *base;          /* the plain text up to the URI */
	bool has_variables, is_grpc;
};

static bool uses_grpc(struct directive *scope)
{
	while (scope && !nginx_peek(scope, "proxy_pass") && !nginx_peek(scope, "grpc_pass"))
		scope = scope->parent;
	return scope && !nginx_peek(scope, "proxy_pass");
}

bool nginx_is_other_module(struct directive *scope, struct span name)
{
	return span_starts(name, span_str(uses_grpc(scope) ? "proxy_" : "grpc_"));
}

struct directive *nginx_find_for_pass(struct nginx *nginx, struct directive *scope,
				      const char *suffix)
{
	return nginx_find(scope, nginx_join(nginx, uses_grpc(scope) ? "grpc_" : "proxy_", suffix));
}

/* False if the scheme or the host depends on the request. */
static bool split_proxy_url(struct nginx *nginx, const char *template, struct proxy_url *url)
{
	const char *rest, *start = nginx_literal_start(nginx, template, &rest);
	const char *mark = strstr(start, "://"), *host = mark ? mark + strlen("://") : start;
	bool is_unix = strncmp(host, "unix:", strlen("unix:")) == 0;
	size_t len = is_unix ? strlen("unix:") + strcspn(host + strlen("unix:"), ":")
			     : strcspn(host, "/");
	const char *uri = host + len + (is_unix && host[len]);

	url->scheme =
		mark ? import_copy(nginx->import, span_of(start, (size_t)(mark - start))) : "grpc";
	url->host = import_copy(nginx->import, span_of(host, len));
	url->base = import_copy(nginx->import, span_of(start, (size_t)(uri - start)));
	url->uri = nginx_join(nginx, import_value_literal(nginx->import, uri), rest);
	return uri[0] || !rest[0] || strncmp(rest, "$target", strlen("$target")) == 0 ||
	       strncmp(rest, "$normalized_path", strlen("$normalized_path")) == 0 ||
	       (len && strncmp(rest, "$capture_", strlen("$capture_")) == 0 &&
		host[len - 1] != ':' &&
		(strchr(host, ':') || nginx_definition(nginx, url->pass, "upstream", url->host)));
}

/* ---- the URI ---- */

/* Whether a variable in the template may contain a "?". */
static bool may_contain_query(struct nginx *nginx, const struct nginx_request *request,
			      const char *template)
{
	for (const char *name; (name = nginx_next_variable(nginx, &template));) {
		if (!nginx_is_path_variable(nginx, request->conditions, name) &&
		    !word_list_has("path host scheme method", name))
			return true;
	}
	return false;
}

/* With variables, the URI part replaces the path and the query. */
static void use_whole_uri(struct nginx *nginx, struct nginx_request *request, const char *uri)
{
	static const char *const endings[][2] = { { "$target", "$path" },
						  { "$is_args$query", "" } };
	struct span text = span_str(uri);
	size_t mark = span_find(text, '?');

	request->uri = import_copy(nginx->import, span_first(text, mark));
	request->query = import_copy(nginx->import, span_from(text, mark + 1));
	for (size_t i = 0; mark == text.len && i < ARRAY_LEN(endings); i++) {
		if (!span_ends(text, span_str(endings[i][0])))
			continue;
		request->uri =
			import_printf(nginx->import, "%.*s%s",
				      (int)(text.len - strlen(endings[i][0])), uri, endings[i][1]);
		request->query = NULL;
	}
	if (may_contain_query(nginx, request, request->uri)) {
		request->uri = nginx_extract(nginx, "origin_path", uri, "^([^?]*)");
		request->query = nginx_extract(nginx, "origin_query", uri, "\\?(.*)");
	}
}

const char *nginx_after_location(struct nginx *nginx, struct nginx_request *request,
				 struct directive *directive)
{
	const char *path = nginx_location_path(directive->parent), *uri = nginx_uri(nginx, request);
	const char *literal = import_value_literal(nginx->import, path);

	if (strncmp(uri, literal, strlen(literal)) == 0)
		return uri + strlen(literal);
	if (!request->uri && !request->regex) {
		request->regex = import_printf(nginx->import, "(?s)^%s(.*)",
					       import_value_regex_literal(nginx->import, path));
		return "$capture_1";
	}
	return nginx_refuse(nginx, directive,
			    "the rest of the URI after \"%s\" is not known here; write the whole "
			    "URI with `rewrite ... break`",
			    path);
}

/* Without variables, the URI part replaces the location's prefix. */
static bool replace_location_prefix(struct nginx *nginx, struct nginx_request *request,
				    const struct proxy_url *url, const char **ret_prefix)
{
	const char *path = nginx_location_path(url->pass->parent);

	if (!path)
		return nginx_refuse(nginx, url->pass, "nginx allows no URI part here; remove it");
	/* nginx sends the normalized path, even if the URI part changes nothing. */
	if (strcmp(path, url->uri) == 0 || request->has_break) {
		request->uri = nginx_uri(nginx, request);
		return true;
	}
	bool has_slashes = span_ends(span_str(path), SPAN_LIT("/")) &&
			   span_ends(span_str(url->uri), SPAN_LIT("/"));
	if (!request->uri && !request->exact && strcmp(request->prefix, path) == 0 &&
	    !strchr(url->uri, '?') && (has_slashes || strcmp(url->uri, "/") == 0)) {
		*ret_prefix = url->uri;
		return true;
	}
	const char *rest = nginx_after_location(nginx, request, url->pass);
	const char *query = nginx_template(nginx, request, url->pass, "$is_args$args");
	if (!rest || !query)
		return false;
	request->uri = nginx_join(nginx, url->uri, rest);
	if (strchr(url->uri, '?'))
		use_whole_uri(nginx, request, nginx_join(nginx, request->uri, query));
	return true;
}

/* ---- headers ---- */

static const char *default_proxy_host(const struct proxy_url *url, struct nginx *nginx)
{
	struct span host = span_str(url->host);
	struct span port = strchr(url->scheme, 's') ? SPAN_LIT(":443") : SPAN_LIT(":80");

	if (span_starts(host, SPAN_LIT("unix:")))
		return "localhost";
	if (span_ends(host, port))
		host.len -= port.len;
	return import_value_literal(nginx->import, import_copy(nginx->import, host));
}

static const char *proxy_port(const struct proxy_url *url)
{
	const char *colon = strrchr(url->host, ':');

	if (strncmp(url->host, "unix:", strlen("unix:")) == 0)
		return "";
	if (colon && !strchr(colon, ']'))
		return colon + 1;
	return strchr(url->scheme, 's') ? "443" : "80";
}

static void add_proxy_header(struct nginx *nginx, const struct nginx_request *request,
			     struct directive *set, json_t *route, json_t *seen)
{
	struct tree_header_rule rule = { .op = "set", .name = set->args[0] };
	const char *key = nginx_lower_case(nginx, rule.name);

	if (word_list_has("Connection Content-Length Transfer-Encoding TE Expect Keep-Alive "
			  "Proxy-Connection",
			  rule.name))
		return;
	bool appends = strcmp(set->args[1], "$proxy_add_x_forwarded_for") == 0 &&
		       strcmp(key, "x-forwarded-for") == 0;
	rule.value =
		appends ? "$client_address" : nginx_template(nginx, request, set, set->args[1]);
	if (!rule.value) {
		/* The client could otherwise supply a header that the origin trusts. */
		nginx->lost_access = true;
		return;
	}
	if (strcmp(key, "upgrade") == 0 || strcmp(key, "host") == 0) {
		tree_set_text(seen, key, rule.value[0] ? rule.value : NULL);
		return;
	}
	if (!rule.value[0] && json_object_get(seen, key))
		return;
	if (!rule.value[0])
		rule.op = "remove";
	else if (appends)
		rule.op = "append";
	else if (json_object_get(seen, key))
		rule.op = "add";
	if (appends)
		import_report_forwarded_for(nginx->import, set);
	if (!json_object_get(seen, key) ||
	    strcmp(json_string_value(json_object_get(seen, key)), rule.value) != 0)
		tree_add_header_rule(route, "request_headers", rule);
	(void)json_object_set_new_nocheck(seen, key, json_string_nocheck(rule.value));
}

static void add_proxy_headers(struct nginx *nginx, struct nginx_request request,
			      const struct proxy_url *url, json_t *route)
{
	const char *host = default_proxy_host(url, nginx);
	CLEANUP(json_drop) json_t *seen = TREE_OF("host", host);

	nginx_bind(nginx, &request, "proxy_host", host);
	nginx_bind(nginx, &request, "proxy_port", proxy_port(url));
	request.is_early = true;
	NGINX_EACH (set, nginx_find_for_pass(nginx, request.scope, "set_header"))
		add_proxy_header(nginx, &request, set, route, seen);
	host = tree_text(seen, "host");
	if (strcmp(host, "$authority") != 0)
		tree_add_header_rule(
			route, "request_headers",
			(struct tree_header_rule){ .op = "set", .name = "Host", .value = host });
	if (tree_text(seen, "upgrade")[0])
		tree_set(route, "timeouts.tunnel_idle",
			 json_incref(tree_get(route, "timeouts.read")));
	else if (!url->is_grpc)
		tree_set(route, "proxy.upgrade", json_array());
	NGINX_EACH (hide, nginx_find_for_pass(nginx, request.scope, "hide_header")) {
		if (url->is_grpc)
			NGINX_WARN(nginx, hide,
				   "the edge removes the header, but not a trailer of this name; "
				   "remove that in the origin");
		tree_add_header_rule(
			route, "response_headers",
			(struct tree_header_rule){ .op = "remove", .name = hide->args[0] });
	}
}

/* ---- redirects and cookies ---- */

static void add_replacement_rule(struct nginx *nginx, struct nginx_request request,
				 struct directive *rule, const char *key, json_t *route)
{
	const char *from = rule->args[0];
	json_t *item = json_object();

	if (rule->n_args != 2) {
		nginx_refuse(nginx, rule, "expected `off`, or a text and its replacement");
	} else if (from[0] == '~') {
		bool ignores_case = from[1] == '*' || strcmp(key, "rewrite.cookie_domains") == 0;
		tree_set_text(item, "regex",
			      import_printf(nginx->import, "%s%s", ignores_case ? "(?i)" : "",
					    from + 1 + (from[1] == '*')));
		nginx_bind_own_groups(nginx, &request, from);
	} else {
		tree_set_text(item, "from", nginx_template(nginx, &request, rule, from));
	}
	tree_set_text(item, "to", nginx_template(nginx, &request, rule, rule->args[1]));
	if (json_object_size(item) == 2)
		tree_append(route, key, item);
	else
		json_decref(item);
}

static void add_default_redirect(struct nginx *nginx, const struct proxy_url *url, json_t *route)
{
	const char *path = url->uri[0] ? nginx_location_path(url->pass->parent) : "/";
	const char *from =
		import_printf(nginx->import, "%s%s", import_value_literal(nginx->import, url->base),
			      url->uri[0] ? url->uri : "/");

	if (!url->has_variables && path)
		tree_append(route, "rewrite.locations",
			    TREE_OF("from", from, "to", import_value_literal(nginx->import, path)));
}

static void add_response_rewrites(struct nginx *nginx, const struct nginx_request *request,
				  const struct proxy_url *url, json_t *route)
{
	static const char *const kinds[][2] = { { "proxy_redirect", "rewrite.locations" },
						{ "proxy_cookie_path", "rewrite.cookie_paths" },
						{ "proxy_cookie_domain",
						  "rewrite.cookie_domains" } };

	if (!nginx_find(request->scope, "proxy_redirect"))
		add_default_redirect(nginx, url, route);
	for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
		NGINX_EACH (rule, nginx_find(request->scope, kinds[i][0])) {
			if (i == 0 && strcmp(rule->args[0], "default") == 0)
				add_default_redirect(nginx, url, route);
			else if (strcmp(rule->args[0], "off") != 0)
				add_replacement_rule(nginx, *request, rule, kinds[i][1], route);
		}
	}
	if (!tree_get(route, "rewrite.locations"))
		tree_set_text(route, "rewrite.redirects", "false");
}

/* ---- mirror ---- */

static bool removes_request_header(const json_t *route)
{
	JSON_EACH (section, tree_get(route, "request_headers")) {
		if (tree_get(section, "remove"))
			return true;
	}
	return false;
}

/* The edge sends the mirror the same request as the origin. */
static void add_mirror(struct nginx *nginx, struct nginx_request request, struct directive *mirror,
		       json_t *route)
{
	enum { MAX_MIRRORED_BYTES = 16 << 20 };
	uint64_t bytes = 0;

	request.is_subrequest = true;
	CLEANUP(json_drop) json_t *routes = nginx_redirect(nginx, request, mirror, mirror->args[0]);
	const json_t *copy = json_array_size(routes) == 1 ? json_array_get(routes, 0) : NULL;
	bool has_same_headers =
		strcmp(tree_flow(nginx->import, tree_get(copy, "request_headers")),
		       tree_flow(nginx->import, tree_get(route, "request_headers"))) == 0;
	if (!tree_get(copy, "proxy.pool") || tree_get(route, "mirror") ||
	    (!has_same_headers && removes_request_header(copy)) ||
	    strcmp(tree_flow(nginx->import, tree_get(copy, "rewrite")),
		   tree_flow(nginx->import, tree_get(route, "rewrite"))) != 0) {
		nginx_refuse(
			nginx, mirror,
			"the edge sends one copy of the origin's request; use one location that "
			"only proxies the same URI, such as $request_uri, and removes no header");
		return;
	}
	if (!has_same_headers)
		NGINX_WARN(nginx, mirror,
			   "the copy has the same headers as the origin's request, including Host");
	tree_set_text(route, "mirror.pool", tree_text(copy, "proxy.pool"));
	if (nginx_is(request.scope, "mirror_request_body", "off")) {
		NGINX_WARN(nginx, mirror, "a request with a body is not copied");
	} else {
		const char *max =
			nginx_convert(nginx, mirror, NGINX_SIZE,
				      nginx_value(request.scope, "client_max_body_size", "1m"));
		if (!conf_parse_size(span_str(max), &bytes) || !bytes ||
		    bytes > MAX_MIRRORED_BYTES) {
			bytes = MAX_MIRRORED_BYTES;
			NGINX_WARN(nginx, mirror,
				   "a request with a body above 16MiB is not copied");
		}
	}
	tree_set_text(route, "mirror.max_body", import_value_size(nginx->import, bytes));
}

/* ---- the route ---- */

static bool add_proxy_pool(struct nginx *nginx, const struct nginx_request *request,
			   const struct proxy_url *url, json_t *route)
{
	json_t *pool = nginx_pool(nginx, request, url->pass, url->scheme, url->host);
	bool is_upstream = nginx_definition(nginx, url->pass, "upstream", url->host) != NULL;

	if (!pool)
		return false;
	if (json_object_size(pool) == 2 && !is_upstream && !request->is_subrequest) {
		tree_append_text(
			route, "proxy.origins",
			tree_text(json_array_get(tree_get(pool, "origins"), 0), "address"));
		json_decref(pool);
	} else {
		tree_set_text(route, "proxy.pool",
			      import_config_add_named(nginx->import, "pools", url->host, pool));
	}
	return true;
}

static void add_proxy_route(struct nginx *nginx, struct nginx_request request,
			    const struct proxy_url *url)
{
	struct nginx_request sent = request;
	const char *prefix = NULL;
	bool ok = true;

	if (url->uri[0] && url->has_variables)
		use_whole_uri(nginx, &sent, url->uri);
	else if (url->uri[0])
		ok = replace_location_prefix(nginx, &sent, url, &prefix);
	json_t *route = nginx_route_new(nginx, &sent, request.scope);
	if (ok && add_proxy_pool(nginx, &request, url, route)) {
		struct directive *body = nginx_find(request.scope, "proxy_pass_request_body");
		if (body && !request.is_subrequest && !url->is_grpc &&
		    strcmp(body->args[0], "off") == 0)
			NGINX_WARN(nginx, body,
				   "the edge forwards the body of a client's own request to this "
				   "location");
		tree_set_text(route, "rewrite.prefix", prefix);
		nginx_add_rewrite(&sent, route);
		nginx_apply(nginx, request.scope, NGINX_TO_PROXY_ROUTE, route);
		add_proxy_headers(nginx, request, url, route);
		NGINX_EACH (size, nginx_find_for_pass(nginx, request.scope, "buffer_size"))
			nginx_raise_header_limit(nginx, size, "limits.response_header_size",
						 size->args[0], 1);
		NGINX_EACH (mirror,
			    request.is_subrequest ? NULL : nginx_find(request.scope, "mirror")) {
			if (strcmp(mirror->args[0], "off") != 0)
				add_mirror(nginx, request, mirror, route);
		}
		if (!url->is_grpc && !request.is_subrequest) {
			add_response_rewrites(nginx, &request, url, route);
			nginx_add_cache(nginx, &request, route);
		}
	}
	nginx_add_guards(nginx, &request, route);
	nginx_finish_route(nginx, &request, route);
}

/* The constant results of a variable, as keys. NULL: they are not known. */
static json_t *variable_values(struct nginx *nginx, const char *name, const char **ret_default)
{
	CLEANUP(json_drop) json_t *values = json_object();
	const char *kind, *key;
	json_t *map = NULL, *entries, *value;

	*ret_default = "http";
	if (strcmp(name, "scheme") == 0)
		return TREE_OF("https", "");
	if (strncmp(name, "map_", strlen("map_")) != 0)
		return NULL;
	JSON_EACH (item, tree_get(nginx->import->config, "maps")) {
		if (import_step(nginx->import, 1) &&
		    strcmp(tree_text(item, "name"), name + strlen("map_")) == 0)
			map = item;
	}
	*ret_default = import_copy(nginx->import, span_str(tree_text(map, "default")));
	json_object_foreach (map, kind, entries) {
		json_object_foreach (entries, key, value) {
			if (strchr(json_string_value(value), '$') || !import_step(nginx->import, 1))
				return NULL;
			(void)json_object_set_nocheck(values, json_string_value(value), value);
		}
	}
	(void)json_object_del(values, *ret_default);
	return map ? TAKE(values) : NULL;
}

static void proxy_to_url(struct nginx *nginx, struct nginx_request request, struct directive *pass,
			 const char *template);

/* A route for each value of the first variable in the URL. False: its values are not known. */
static bool proxy_by_value(struct nginx *nginx, struct nginx_request request,
			   struct directive *pass, const char *template)
{
	const char *after, *start = import_value_literal(
				   nginx->import, nginx_literal_start(nginx, template, &after));
	bool is_braced = after[1] == '{';
	const char *name = nginx_next_variable(nginx, &after), *otherwise, *value;
	CLEANUP(json_drop) json_t *values = variable_values(nginx, name, &otherwise);
	json_t *unused;

	if (!values)
		return false;
	after += is_braced;
	nginx->import->exhausted |= ++request.n_forks > NGINX_MAX_FORKS;
	json_object_foreach (values, value, unused) {
		struct nginx_request inner = request;
		const struct nginx_condition is_value = { .subject = import_printf(nginx->import,
										   "$%s", name),
							  .op = "value",
							  .text = value };
		enum nginx_truth truth = nginx_assume(nginx, &inner, pass, is_value);
		if (truth != NGINX_NEVER)
			proxy_to_url(nginx, inner, pass,
				     import_printf(nginx->import, "%s%s%s", start, value, after));
		if (truth == NGINX_ALWAYS)
			return true;
	}
	proxy_to_url(nginx, request, pass,
		     nginx_join(nginx, nginx_join(nginx, start, otherwise), after));
	return true;
}

static void proxy_to_url(struct nginx *nginx, struct nginx_request request, struct directive *pass,
			 const char *template)
{
	struct proxy_url url = { .pass = pass,
				 .has_variables = strchr(pass->args[0], '$') != NULL,
				 .is_grpc = strcmp(pass->name, "grpc_pass") == 0 };

	if (!import_step(nginx->import, 1))
		return;
	if (template && !split_proxy_url(nginx, template, &url)) {
		if (proxy_by_value(nginx, request, pass, template))
			return;
		nginx_refuse(nginx, pass,
			     "the origin depends on the request; list the origins in a `map`");
	} else if (template && url.has_variables && !url.host[0]) {
		nginx_add_return(nginx, &request, pass, "500", NULL);
		return;
	} else if (template &&
		   !word_list_has(url.is_grpc ? "grpc grpcs" : "http https", url.scheme)) {
		nginx_refuse(nginx, pass, "expected a URL such as http://127.0.0.1:8000");
	} else if (template) {
		add_proxy_route(nginx, request, &url);
		return;
	}
	nginx_finish_route(nginx, &request, nginx_route_new(nginx, &request, request.scope));
}

void nginx_proxy(struct nginx *nginx, struct nginx_request request, struct directive *pass)
{
	proxy_to_url(nginx, request, pass, nginx_template(nginx, &request, pass, pass->args[0]));
}
