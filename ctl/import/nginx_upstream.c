/* SPDX-License-Identifier: Apache-2.0
 *
 * nginx_upstream: makes a pool from an `upstream` block or an address, with the retry and TLS
 * settings of the location that uses it.
 */
#include "core/base/addr.h"
#include "ctl/import/nginx.h"

enum { MAX_POOL_RETRIES = 8 };

static size_t host_length(const char *address)
{
	return address[0] == '[' ? strcspn(address, "]") + (strchr(address, ']') != NULL)
				 : strcspn(address, ":");
}

static const char *with_default_port(struct nginx *nginx, const char *address, const char *port)
{
	if (strncmp(address, "unix:", strlen("unix:")) == 0)
		return import_printf(
			nginx->import, "unix:%s",
			import_absolute_path(nginx->import, address + strlen("unix:")));
	return address[host_length(address)] ? address
					     : import_printf(nginx->import, "%s:%s", address, port);
}

/* nginx queries these servers only for a name in a URL with variables, or with `resolve`. */
static void add_resolver(struct nginx *nginx, struct directive *resolver)
{
	struct addr address;

	for (size_t i = 0; resolver && i < resolver->n_args; i++) {
		const char *server = with_default_port(nginx, resolver->args[i], "53");
		if (addr_parse(span_str(server), &address))
			tree_append_text(nginx->import->config, "resolver.servers", server);
		else if (!strchr(server, '='))
			nginx_refuse(nginx, resolver, "expected an IP address, not \"%s\"",
				     resolver->args[i]);
	}
}

static void add_upstream_server(struct nginx *nginx, struct directive *server, json_t *pool,
				bool is_alone)
{
	const char *max_fails = nginx_option(server, "max_fails");

	nginx_check_options(
		nginx, server, 1,
		"weight max_conns max_fails fail_timeout backup down resolve slow_start");
	if (nginx_option(server, "down"))
		return;
	tree_append(pool, "origins",
		    TREE_OF("address", with_default_port(nginx, server->args[0], "80"), "weight",
			    nginx_option(server, "weight"), "max_connections",
			    nginx_option(server, "max_conns"), "backup",
			    nginx_option(server, "backup") ? "true" : NULL));
	if (nginx_option(server, "resolve"))
		add_resolver(nginx, nginx_find(server->parent, "resolver"));
	/* nginx never ejects a lone server. */
	if (is_alone)
		return;
	const char *timeout =
		nginx_convert(nginx, server, NGINX_TIME, nginx_option(server, "fail_timeout"));
	bool never_ejects = timeout && strcmp(timeout, "0s") == 0;
	nginx_set_shared(nginx, server, pool, "max_fails",
			 never_ejects ? "0"
			 : max_fails  ? max_fails
				      : "1");
	nginx_set_shared(nginx, server, pool, "fail_timeout", never_ejects ? NULL : timeout);
	nginx_set_shared(
		nginx, server, pool, "slow_start",
		nginx_convert(nginx, server, NGINX_TIME, nginx_option(server, "slow_start")));
}

static void add_upstream_block(struct nginx *nginx, struct nginx_request request,
			       struct directive *upstream, json_t *pool)
{
	static const char *const methods[][2] = { { "least_conn", "least_connections" },
						  { "ip_hash", "client_hash" },
						  { "random", "random_two" },
						  { "hash", "hash" } };
	struct directive *first = nginx_own(upstream, "server"),
			 *hash = nginx_own(upstream, "hash");
	struct directive *idle = nginx_own(upstream, "keepalive_timeout"),
			 *keepalive = nginx_own(upstream, "keepalive");

	for (size_t i = 0; i < ARRAY_LEN(methods); i++) {
		if (nginx_own(upstream, methods[i][0]))
			tree_set_text(pool, "balance", methods[i][1]);
	}
	request.exact = NULL;  /* so that all routes share the pool */
	request.routes = NULL; /* a key needs no exact values */
	const char *key = hash ? nginx_template(nginx, &request, hash, hash->args[0]) : NULL;
	if (key && strcmp(key, "$client_address") == 0)
		tree_set_text(pool, "balance", "client_hash");
	else
		tree_set_text(pool, "hash.key", key);
	if (hash || nginx_own(upstream, "ip_hash"))
		tree_set_text(pool, "hash.load_factor", "0");
	NGINX_EACH (server, first) {
		if (import_step(nginx->import, 1))
			add_upstream_server(nginx, server, pool, !nginx_next(first));
	}
	if (keepalive)
		tree_set_text(pool, "max_idle_connections", keepalive->args[0]);
	tree_set_text(pool, "idle_timeout", nginx_argument(nginx, idle, NGINX_TIME));
}

static void add_retry_condition(json_t *pool, const char *condition)
{
	static const char *const names[][2] = { { "error", "connect_failure" },
						{ "error", "refused_stream" },
						{ "error", "reset" },
						{ "timeout", "connect_failure" },
						{ "timeout", "timeout" } };
	static const char *const methods[] = { "GET",    "HEAD", "OPTIONS", "PUT",
					       "DELETE", "POST", "PATCH" };

	for (size_t i = 0; i < ARRAY_LEN(names); i++)
		tree_append_text(pool, "retry.on",
				 strcmp(names[i][0], condition) == 0 ? names[i][1] : NULL);
	if (strncmp(condition, "http_", strlen("http_")) == 0)
		tree_append_text(pool, "retry.on", condition + strlen("http_"));
	for (size_t i = 0; strcmp(condition, "non_idempotent") == 0 && i < ARRAY_LEN(methods); i++)
		tree_append_text(pool, "retry.methods", methods[i]);
}

static void add_pool_retries(struct nginx *nginx, struct directive *scope, json_t *pool,
			     bool is_tcp)
{
	size_t n_origins = json_array_size(tree_get(pool, "origins"));
	uint64_t tries = 0;

	if (n_origins < 2)
		return;
	struct directive *next = nginx_find_for_pass(nginx, scope, "next_upstream"),
			 *limit = nginx_find_for_pass(nginx, scope, "next_upstream_tries");
	if (nginx_argument(nginx, limit, NGINX_NUMBER))
		(void)span_to_u64(span_str(limit->args[0]), UINT32_MAX, &tries);
	tries = nginx_option(next, "off") ? 1 : MIN(tries ? tries : n_origins, n_origins);
	if (tries == 1 || tries > 3 || tries < n_origins)
		tree_set_text(pool, "retries",
			      import_printf(nginx->import, "%d",
					    (int)MIN(tries - 1, (uint64_t)MAX_POOL_RETRIES)));
	if (tries == 1 || is_tcp)
		return;
	if (!next) {
		add_retry_condition(pool, "error");
		add_retry_condition(pool, "timeout");
	}
	for (size_t i = 0; next && i < next->n_args; i++)
		add_retry_condition(pool, next->args[i]);
}

/* Whether the text is the name in the Host header that the origin gets, or a stream's own SNI. */
static bool is_name_of_request(struct nginx *nginx, struct directive *scope, const char *text)
{
	static const char hosts[] = "$host $http_host $host:$server_port";

	if (nginx_enclosing(scope, "stream"))
		return strcmp(text, "$ssl_server_name") == 0;
	NGINX_EACH (set, nginx_find_for_pass(nginx, scope, "set_header")) {
		if (strcasecmp(set->args[0], "Host") == 0)
			return word_list_has(hosts, text) && word_list_has(hosts, set->args[1]);
	}
	return false;
}

static void add_pool_tls(struct nginx *nginx, const struct nginx_request *request, const char *host,
			 json_t *pool)
{
	struct directive *scope = request->scope,
			 *name = nginx_find_for_pass(nginx, scope, "ssl_name");

	nginx_apply(nginx, scope, NGINX_TO_POOL_TLS, pool);
	if (!tree_get(pool, "tls.verify"))
		tree_set_text(pool, "tls.verify", "false");
	nginx_add_tls_versions(nginx, nginx_find_for_pass(nginx, scope, "ssl_protocols"),
			       tree_get(pool, "tls"));
	if (!nginx_option(nginx_find_for_pass(nginx, scope, "ssl_server_name"), "on") &&
	    strcmp(tree_text(pool, "tls.verify"), "true") != 0)
		return;
	if (name && is_name_of_request(nginx, scope, name->args[0])) {
		tree_set_text(pool, "tls.server_name_from_host", "true");
		return;
	}
	if (name && strcmp(name->args[0], "$proxy_host") != 0)
		host = nginx_constant(nginx, request, name, name->args[0]);
	if (host)
		tree_set_text(pool, "tls.server_name",
			      import_copy(nginx->import, span_of(host, host_length(host))));
}

json_t *nginx_pool(struct nginx *nginx, const struct nginx_request *request, struct directive *pass,
		   const char *scheme, const char *host)
{
	struct directive *upstream = nginx_definition(nginx, pass, "upstream", host);
	json_t *pool = import_config_node(nginx->import, upstream ? upstream : pass);
	bool has_tls = word_list_has("https grpcs tls", scheme),
	     is_tcp = word_list_has("tcp tls", scheme);
	struct addr address;

	if (upstream) {
		add_upstream_block(nginx, *request, upstream, pool);
	} else {
		const char *origin = with_default_port(nginx, host, has_tls ? "443" : "80");
		tree_append(pool, "origins", TREE_OF("address", origin));
		if (strchr(pass->args[0], '$') && !addr_parse(span_str(origin), &address))
			add_resolver(nginx, nginx_find(request->scope, "resolver"));
	}
	if (!tree_get(pool, "origins")) {
		json_decref(pool);
		return nginx_refuse(nginx, pass,
				    "the upstream %s has no server that is up; add one", host);
	}
	if (is_tcp || strncmp(scheme, "grpc", strlen("grpc")) == 0)
		tree_set_text(pool, "protocol", is_tcp ? "tcp" : "http2");
	add_pool_retries(nginx, request->scope, pool, is_tcp);
	if (has_tls)
		add_pool_tls(nginx, request, host, pool);
	return pool;
}
