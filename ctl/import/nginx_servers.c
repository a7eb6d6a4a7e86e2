/* SPDX-License-Identifier: Apache-2.0
 *
 * nginx_servers: makes services from the server blocks of `http`. A server whose
 * addresses differ in their names or in the need for a client certificate becomes several services.
 */
#include "ctl/import/nginx.h"
#include "ctl/lib/command.h"

struct http_section {
	struct nginx *nginx;
	json_t *taken; /* "LISTENER HOST" of each claimed name, and each service's first host */
};

/* Other names, such as `_` or one with a port or a final dot, match no request. */
static bool is_host_pattern(const char *name)
{
	struct span text = span_str(name);

	return name[0] == '~' || (name[0] == '[' && span_ends(text, SPAN_LIT("]"))) ||
	       (strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789._-*") == text.len &&
		strpbrk(name, "abcdefghijklmnopqrstuvwxyz0123456789") &&
		!span_ends(text, SPAN_LIT(".")));
}

/* False if an earlier name has it. `.example.com` needs both example.com and *.example.com. */
static bool claim_host(struct http_section *http, const struct nginx_port *port, const char *name)
{
	struct import *import = http->nginx->import;

	if (name[0] == '.' && name[1] != '.')
		return claim_host(http, port, name + 1) &&
		       claim_host(http, port, import_printf(import, "*%s", name));
	const char *key = import_printf(import, "%s %s", port->name, name);
	return !json_object_get(http->taken, key) &&
	       json_object_set_new_nocheck(http->taken, key, json_true()) == 0;
}

static json_t *claim_server_hosts(struct http_section *http, const struct server_port *use)
{
	struct nginx *nginx = http->nginx;
	json_t *hosts = json_array();

	NGINX_EACH (names, nginx_own(use->server, "server_name")) {
		for (size_t i = 0; i < names->n_args && import_step(nginx->import, 1); i++) {
			const char *name = names->args[i][0] == '~'
						   ? names->args[i]
						   : nginx_lower_case(nginx, names->args[i]);
			if (name[0] == '$')
				nginx_refuse(nginx, names, "%s depends on the host; write the name",
					     name);
			if (!name[0] && use->port->default_server != use->server)
				import_report(
					nginx->import, names,
					nginx_access_rule_in(use->server) ? FINDING_ERROR
									  : FINDING_WARNING,
					"the edge gives a request without Host to the default "
					"server; remove \"\", or make this the default server");
			nginx_of(use->server)->is_shadowed |= word_list_has("_ -", name);
			if (!is_host_pattern(name))
				continue;
			if (claim_host(http, use->port, name)) {
				(void)json_array_append_new(hosts, json_string_nocheck(name));
				continue;
			}
			nginx_of(use->server)->is_shadowed = true;
			import_report(nginx->import, names, FINDING_IGNORED,
				      "an earlier name on this address covers %s", name);
		}
	}
	if (use->port->default_server == use->server)
		(void)json_array_append_new(hosts, json_string("*"));
	return hosts;
}

static void add_header_size_limits(struct nginx *nginx, struct directive *server)
{
	struct directive *first = nginx_find(server, "client_header_buffer_size"),
			 *large = nginx_find(server, "large_client_header_buffers");
	uint64_t n;

	if (first) {
		nginx_raise_header_limit(nginx, first, "limits.request_line", first->args[0], 1);
		nginx_raise_header_limit(nginx, first, "limits.request_header_size", first->args[0],
					 1);
	}
	if (nginx_argument(nginx, large, NGINX_NUMBER) &&
	    span_to_u64(span_str(large->args[0]), UINT32_MAX, &n)) {
		nginx_raise_header_limit(nginx, large, "limits.request_line", large->args[1], 1);
		nginx_raise_header_limit(nginx, large, "limits.request_header_size", large->args[1],
					 n);
	}
}

static void add_server_settings(struct nginx *nginx, struct directive *server, json_t *service)
{
	struct directive *keep_alive = nginx_find(server, "keepalive_timeout");
	const char *idle = nginx_argument(nginx, keep_alive, NGINX_TIME);
	CLEANUP(json_drop) json_t *inherited = json_object();

	nginx_apply(nginx, server, NGINX_TO_ROOT, nginx->import->config);
	if (idle && strcmp(idle, "0s") == 0)
		NGINX_WARN(nginx, keep_alive, "the edge always keeps client connections alive");
	else if (idle)
		nginx_set_shared(nginx, keep_alive, nginx->import->config, "timeouts.keep_alive",
				 idle);
	add_header_size_limits(nginx, server);
	if (nginx_is(server, "underscores_in_headers", "off"))
		NGINX_WARN(nginx, nginx_find(server, "underscores_in_headers"),
			   "the edge forwards header names with underscores; list those that the "
			   "origin must not get in `request_headers.remove`");
	nginx_apply(nginx, server, NGINX_TO_ROUTE, inherited);
	tree_set_text(service, "normalize_paths", "true");
	tree_set_text(service, "max_body",
		      tree_get(inherited, "max_body") ? tree_text(inherited, "max_body") : "1MiB");
	tree_set_text(service, "ignore_client_abort",
		      nginx_is(server, "proxy_ignore_client_abort", "on") ? "true" : NULL);
}

static void require_client_certificate(struct nginx *nginx, struct directive *server,
				       json_t *service)
{
	json_t *guard = import_config_node(nginx->import, nginx_find(server, "ssl_verify_client"));

	tree_append(guard, "access",
		    TREE_OF("name", "missing", "action", "deny", "certificate.missing", "true"));
	tree_append_text(
		service, "guards",
		import_config_add_named(nginx->import, "guards", "client-certificate", guard));
}

/* nginx hides these headers of an origin. */
static void hide_origin_headers(struct directive *server, json_t *service)
{
	static const char *const names[] = { "Server", "X-Accel-*" };
	bool proxies = false;

	JSON_EACH (route, tree_get(service, "routes"))
		proxies |= tree_get(route, "proxy") != NULL;
	for (size_t i = 0; proxies && i < ARRAY_LEN(names); i++) {
		bool is_passed = false;
		NGINX_EACH (pass, nginx_find(server, "proxy_pass_header"))
			is_passed |=
				strncasecmp(pass->args[0], names[i], strcspn(names[i], "*")) == 0;
		if (!is_passed)
			tree_add_header_rule(
				service, "response_headers",
				(struct tree_header_rule){ .op = "remove", .name = names[i] });
	}
}

/* An internal location that nothing in the file leads to may wait for an origin's X-Accel-Redirect.
 * With its own directory, it has no other use. An exact one is rather an unused error page. */
static void refuse_unreached_internal(struct nginx *nginx, struct directive *block)
{
	for (struct nginx_directive *location = nginx_peek(block, "location"); location;
	     location = location->same) {
		struct nginx_directive *internal = nginx_peek(&location->base, "internal");
		bool has_directory =
			nginx_peek(&location->base, "alias") || nginx_peek(&location->base, "root");
		if (internal && !location->is_redirect_target &&
		    !strchr("@=", location->base.args[0][0]))
			import_report(nginx->import, &internal->base,
				      has_directory ? FINDING_ERROR : FINDING_WARNING,
				      "X-Accel-Redirect is not supported; let the application send "
				      "the files, or use `files` with a `signed_url` guard");
		refuse_unreached_internal(nginx, &location->base);
	}
}

static json_t *translate_server(struct nginx *nginx, struct directive *server)
{
	json_t *service = import_config_node(nginx->import, server);
	struct nginx_request request = { .scope = server,
					 .prefix = "/",
					 .routes = tree_set(service, "routes", json_array()) };

	if (!request.routes)
		return service;
	add_server_settings(nginx, server, service);
	request.is_before_locations = true;
	nginx_run(nginx, request, server);
	if (!nginx_account_block(nginx, server)) {
		/* It is not known which requests the lost rule was meant for. */
		(void)json_array_clear(request.routes);
		nginx->lost_access = true;
		nginx_finish_route(nginx, &request, nginx_route_new(nginx, &request, server));
	}
	JSON_EACH (route, request.routes)
		(void)json_object_del(route, NGINX_CACHE_KEY);
	hide_origin_headers(server, service);
	refuse_unreached_internal(nginx, server);
	return service;
}

/* The first host, and the listener too if another service has that name. */
static const char *service_name(struct http_section *http, const json_t *group)
{
	const char *host = json_string_value(json_array_get(tree_get(group, "hosts"), 0));
	const char *listener = json_string_value(json_array_get(tree_get(group, "listeners"), 0));

	if (!host || !listener)
		return "";
	if (json_object_get(http->taken, host))
		return import_printf(http->nginx->import, "%s-%s", host, listener);
	(void)json_object_set_new_nocheck(http->taken, host, json_true());
	return host;
}

/* Adds the services for the uses of one server, and returns the first use of the next server. */
static const struct server_port *add_server_services(struct http_section *http,
						     const struct server_port *use)
{
	struct nginx *nginx = http->nginx;
	struct directive *server = use->server;
	CLEANUP(json_drop) json_t *groups = json_object(), *base = NULL;
	const char *text;
	json_t *group;

	for (; use && use->server == server && !nginx->import->exhausted; use = use->next) {
		CLEANUP(json_drop) json_t *hosts = claim_server_hosts(http, use);
		bool verifies = use->port->has_tls && nginx_is(server, "ssl_verify_client", "on");
		if (tree_get(use->port->listener, "tls.client_certificate") &&
		    strcmp(nginx_value(server, "ssl_verify_client", "off"), "off") == 0)
			NGINX_WARN(nginx, server,
				   "another server on this address has ssl_verify_client, so this "
				   "one also requests and verifies client certificates; give each "
				   "its own address");
		text = import_printf(nginx->import, "%d %s", verifies,
				     tree_flow(nginx->import, hosts));
		if (json_array_size(hosts) && !json_object_get(groups, text))
			(void)json_object_set_new_nocheck(groups, text,
							  json_pack("{s:O}", "hosts", hosts));
		tree_append_text(json_object_get(groups, text), "listeners", use->port->name);
		if (verifies && json_array_size(hosts))
			require_client_certificate(nginx, server, json_object_get(groups, text));
	}
	nginx_of(server)->is_used = json_object_size(groups) > 0;
	json_object_foreach (groups, text, group) {
		base = base ? base : translate_server(nginx, server);
		json_t *service = json_deep_copy(base);
		(void)json_object_update(service, group);
		const char *name = service_name(http, group);
		nginx_access_logs(
			nginx, server,
			import_config_add_named(nginx->import, "services", name, service));
	}
	return use;
}

void nginx_http(struct nginx *nginx, struct directive *block)
{
	CLEANUP(json_drop) json_t *taken = json_object();
	struct http_section http = { .nginx = nginx, .taken = taken };
	const struct server_port *use = nginx_http_listeners(nginx, block);

	while (use && !nginx->import->exhausted)
		use = add_server_services(&http, use);
	JSON_EACH (log, tree_get(nginx->import->config, "access_log")) {
		if (json_array_size(tree_get(log, "services")) ==
		    json_array_size(tree_get(nginx->import->config, "services")))
			(void)json_object_del(log, "services");
	}
}
