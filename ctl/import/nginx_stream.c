/* SPDX-License-Identifier: Apache-2.0
 *
 * nginx_stream: makes TCP listeners from the server blocks of `stream`.
 */
#include "ctl/import/nginx.h"

static const char *add_stream_pool(struct nginx *nginx, struct directive *pass, const char *host)
{
	const struct nginx_request request = { .scope = pass->parent };
	CLEANUP(json_drop) json_t *settings = json_object();
	json_t *pool = nginx_pool(nginx, &request, pass,
				  nginx_is(pass->parent, "proxy_ssl", "on") ? "tls" : "tcp", host);

	if (!pool)
		return NULL;
	nginx_apply(nginx, pass->parent, NGINX_TO_PROXY_ROUTE, settings);
	tree_set(pool, "connect_timeout", json_incref(tree_get(settings, "timeouts.connect")));
	tree_set_text(pool, "proxy_protocol",
		      nginx_is(pass->parent, "proxy_protocol", "on") ? "v1" : NULL);
	return import_config_add_named(nginx->import, "pools", host, pool);
}

/* Exact names come before wildcards, and longer wildcards before shorter ones. */
static void add_server_name_route(json_t *listener, const char *name, const char *pool)
{
	json_t *route = TREE_OF("pool", pool), *routes = tree_get(listener, "tcp.routes");
	size_t at = 0;

	tree_append_text(route, "server_names", name);
	for (; at < json_array_size(routes); at++) {
		const char *other = json_string_value(
			json_array_get(tree_get(json_array_get(routes, at), "server_names"), 0));
		if (other && strchr("*.", other[0]) &&
		    (!strchr("*.", name[0]) || strlen(name) > strlen(other)))
			break;
	}
	(void)json_array_insert_new(
		routes ? routes : tree_set(listener, "tcp.routes", json_array()), at, route);
}

static bool add_server_name_routes(struct nginx *nginx, struct directive *pass, json_t *listener,
				   bool has_tls)
{
	struct directive *map = nginx_definition(nginx, pass, "map", pass->args[0]);
	bool has_hostnames = false;

	if (!map || !word_list_has("$ssl_preread_server_name $ssl_server_name", map->args[0]))
		return nginx_refuse(
			nginx, pass,
			"expected an upstream, an address, or a map of $ssl_preread_server_name");
	/* Otherwise the variable is empty, and only the default applies. */
	bool has_name = strstr(map->args[0], "preread")
				? !has_tls && nginx_is(pass->parent, "ssl_preread", "on")
				: has_tls;
	for (struct directive *entry = map->children; entry; entry = entry->next) {
		has_hostnames |= !entry->n_args && strcmp(entry->name, "hostnames") == 0;
		bool is_default = strcmp(entry->name, "default") == 0;
		if (!entry->n_args || (!has_name && !is_default && entry->name[0]) ||
		    !import_step(nginx->import,
				 1 + json_array_size(tree_get(listener, "tcp.routes")) / 8))
			continue;
		if (strchr("~", entry->name[0]) || strchr(entry->args[0], '$') ||
		    (!is_default && !entry->args[0][0]))
			return nginx_refuse(
				nginx, entry,
				"`tcp.routes` maps names and wildcards to fixed origins; "
				"use those, with `hostnames`");
		if (is_default)
			tree_set_text(listener, "tcp.pool",
				      entry->args[0][0]
					      ? add_stream_pool(nginx, pass, entry->args[0])
					      : NULL);
		else if (has_hostnames || !strchr("*.", entry->name[0]))
			add_server_name_route(listener, entry->name,
					      add_stream_pool(nginx, pass, entry->args[0]));
	}
	return true;
}

static void add_stream_listener(struct nginx *nginx, struct directive *listen,
				struct directive *pass, const char *address)
{
	struct directive *server = listen->parent;
	CLEANUP(json_drop) json_t *listener = import_config_node(nginx->import, listen);
	const struct nginx_port port = { .listener = listener,
					 .default_server = server,
					 .has_tls = nginx_option(listen, "ssl") != NULL,
					 .proxy_protocol = nginx_option(listen, "proxy_protocol")
								   ? listen
								   : NULL };

	tree_set_text(listener, "address", address);
	nginx_configure_listener(nginx, server, &port);
	if (!strchr(pass->args[0], '$'))
		tree_set_text(listener, "tcp.pool", add_stream_pool(nginx, pass, pass->args[0]));
	else if (!add_server_name_routes(nginx, pass, listener, port.has_tls))
		return;
	if (!tree_get(listener, "tcp"))
		return;
	nginx_apply(nginx, server, NGINX_TO_ROOT, nginx->import->config);
	nginx_apply(nginx, server, NGINX_TO_TCP, listener);
	if (!tree_get(listener, "tcp.idle_timeout"))
		tree_set_text(listener, "tcp.idle_timeout", "10m");
	nginx_add_guards(nginx, &(struct nginx_request){ .scope = server }, listener);
	nginx_account_route(nginx, server, listener);
	if (nginx_lost_access(nginx, server)) {
		json_t *guard = import_config_node(nginx->import, server);
		tree_append(guard, "access", TREE_OF("name", "all", "action", "deny"));
		tree_append_text(
			listener, "guards",
			import_config_add_named(nginx->import, "guards", "not-translated", guard));
	}
	import_config_add_named(nginx->import, "listeners",
				import_printf(nginx->import, "tcp%s", strrchr(address, ':')),
				TAKE(listener));
}

void nginx_stream(struct nginx *nginx, struct directive *stream)
{
	NGINX_EACH (server, nginx_own(stream, "server")) {
		struct directive *pass = nginx_own(server, "proxy_pass"),
				 *log = nginx_find(server, "access_log");
		if (log && strcmp(log->args[0], "off") != 0)
			NGINX_WARN(nginx, log,
				   "it is left out; TCP connections go to each `access_log` "
				   "without `services`");
		if (!pass)
			nginx_refuse(nginx, server, "there is no proxy_pass; add one");
		NGINX_EACH (listen, pass ? nginx_own(server, "listen") : NULL) {
			const char *address = nginx_listen_address(nginx, listen);
			if (address)
				add_stream_listener(nginx, listen, pass, address);
		}
	}
}
