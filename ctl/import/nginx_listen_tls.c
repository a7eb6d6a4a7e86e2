/* SPDX-License-Identifier: Apache-2.0
 *
 * nginx_listen_tls: makes listeners from `listen`, with their TLS and trusted proxies. nginx sets
 * the latter two for each server, and the edge for each listener or for all.
 */
#include "core/base/addr.h"
#include "core/conf/conf.h"
#include "ctl/import/import_alt_svc.h"
#include "ctl/import/nginx.h"

const char *nginx_listen_address(struct nginx *nginx, struct directive *listen)
{
	const char *text = listen->args[0], *port = strrchr(text, ':');
	struct span host = span_str(text);
	struct addr parsed;

	if (nginx_option(listen, "udp") ||
	    (nginx_option(listen, "quic") && nginx_enclosing(listen, "stream")))
		return nginx_refuse(nginx, listen, "the edge does not proxy UDP; use TCP");
	if (span_starts(host, SPAN_LIT("unix:")))
		return nginx_refuse(nginx, listen,
				    "a Unix socket is not translated; use an address and a port");
	nginx_check_options(nginx, listen, 1,
			    "default_server default ssl http2 quic proxy_protocol backlog rcvbuf "
			    "sndbuf deferred bind ipv6only reuseport so_keepalive fastopen");
	if (strspn(text, "0123456789") == host.len)
		host.len = 0;
	else if (port && !strchr(port, ']'))
		host.len = (size_t)(port - text);
	port = host.len == strlen(text) ? "80" : text + host.len + (text[host.len] == ':');
	if (!host.len || span_eq(host, SPAN_LIT("*")))
		host = SPAN_LIT("0.0.0.0");
	if (span_eq(host, SPAN_LIT("localhost")))
		host = SPAN_LIT("127.0.0.1");
	if (span_eq(host, SPAN_LIT("[::]")) &&
	    span_eq(span_str(nginx_option(listen, "ipv6only")), SPAN_LIT("off")))
		return import_printf(nginx->import, ":%s", port);
	const char *address = import_printf(nginx->import, "%.*s:%s", SPAN_FMT(host), port);
	if (addr_parse(span_str(address), &parsed))
		return address;
	return nginx_refuse(nginx, listen,
			    "expected a port, or an IP address and a port, not \"%s\"", text);
}

json_t *nginx_ports_by_scheme(struct nginx *nginx, struct directive *server)
{
	CLEANUP(json_drop) json_t *ports = json_object();

	NGINX_EACH (listen, nginx_own(server, "listen")) {
		const char *address = nginx_listen_address(nginx, listen);
		const char *port = address ? strrchr(address, ':') : NULL;
		const char *scheme = nginx_option(listen, "ssl") || nginx_option(listen, "quic")
					     ? "https"
					     : "http";
		if (!port ||
		    (tree_get(ports, scheme) && strcmp(tree_text(ports, scheme), port + 1) != 0))
			return NULL;
		tree_set_text(ports, scheme, port + 1);
	}
	return json_object_size(ports) ? TAKE(ports) : TREE_OF("http", "80");
}

/* ---- TLS ---- */

static void add_listener_certificates(struct nginx *nginx, struct directive *server,
				      json_t *listener)
{
	struct directive *key = nginx_find(server, "ssl_certificate_key");

	NGINX_EACH (certificate, nginx_find(server, "ssl_certificate")) {
		const char *path = nginx_argument(nginx, certificate, NGINX_CONF_PATH);
		const char *known = import_printf(nginx->import, "%s\n%s",
						  tree_text(listener, "address"), path ? path : "");
		if (path && key && !json_object_get(nginx->certificates, known))
			tree_append(listener, "tls.certificates",
				    TREE_OF("certificate", path, "key",
					    nginx_argument(nginx, key, NGINX_CONF_PATH)));
		if (!key)
			nginx_refuse(nginx, certificate,
				     "there is no ssl_certificate_key for it; add one");
		(void)json_object_set_new_nocheck(nginx->certificates, known, json_true());
		key = nginx_next(key);
	}
}

/* An HTTP listener admits clients without a certificate. The service's guard then refuses them. */
static void add_client_certificate(struct nginx *nginx, struct directive *server, json_t *listener)
{
	struct directive *verify = nginx_find(server, "ssl_verify_client");

	if (!verify || nginx_is(server, "ssl_verify_client", "off"))
		return;
	struct directive *ca = nginx_find(server, "ssl_client_certificate"),
			 *crl = nginx_find(server, "ssl_crl");
	if (!ca || !word_list_has("on optional", verify->args[0])) {
		nginx_refuse(nginx, verify,
			     "the edge verifies every client certificate; use `on` or `optional`, "
			     "with ssl_client_certificate");
		return;
	}
	NGINX_EACH (trusted, nginx_find(server, "ssl_trusted_certificate"))
		NGINX_WARN(nginx, trusted,
			   "nginx also accepts client certificates from these CAs, and the edge "
			   "does not; to keep that, add them to ssl_client_certificate");
	bool is_required =
		nginx_enclosing(server, "stream") && nginx_is(server, "ssl_verify_client", "on");
	if (nginx_is(server, "ssl_verify_depth", "0"))
		nginx_refuse(nginx, nginx_find(server, "ssl_verify_depth"),
			     "the edge allows at least one intermediate CA; use 1");
	json_t *section = TREE_OF("ca", nginx_argument(nginx, ca, NGINX_CONF_PATH), "verify",
				  is_required ? NULL : "optional", "crl",
				  nginx_argument(nginx, crl, NGINX_CONF_PATH), "depth",
				  nginx_value(server, "ssl_verify_depth", "1"));
	const json_t *earlier = tree_get(listener, "tls.client_certificate");
	if (earlier && !json_equal(earlier, section)) {
		nginx_refuse(nginx, ca,
			     "another server on this address trusts other CAs; give each its own "
			     "address");
		json_decref(section);
	} else {
		tree_set(listener, "tls.client_certificate", section);
	}
}

void nginx_add_tls_versions(struct nginx *nginx, struct directive *protocols, json_t *tls)
{
	if (!protocols)
		return;
	if (nginx_option(protocols, "TLSv1") || nginx_option(protocols, "TLSv1.1"))
		NGINX_WARN(nginx, protocols,
			   "versions before TLS 1.2 are not supported, and are left out");
	if (!nginx_option(protocols, "TLSv1.3"))
		tree_set_text(tls, "max_version", "1.2");
	else if (!nginx_option(protocols, "TLSv1.2"))
		tree_set_text(tls, "min_version", "1.3");
}

static void add_listener_tls(struct nginx *nginx, struct directive *server, json_t *listener,
			     bool is_default)
{
	struct directive *reject = nginx_find(server, "ssl_reject_handshake");

	add_listener_certificates(nginx, server, listener);
	if (!tree_get(listener, "tls"))
		tree_set(listener, "tls", json_object());
	if (is_default)
		nginx_add_tls_versions(nginx, nginx_find(server, "ssl_protocols"),
				       tree_get(listener, "tls"));
	nginx_apply(nginx, server, NGINX_TO_TLS, tree_get(listener, "tls"));
	if (is_default && nginx_is(server, "ssl_stapling", "off"))
		tree_set_text(listener, "tls.ocsp_stapling", "false");
	if (nginx_is(server, "ssl_reject_handshake", "on")) {
		if (is_default)
			tree_set_text(listener, "tls.strict_sni", "true");
		else
			nginx_refuse(
				nginx, reject,
				"it is supported only in the default server; use `return 444`");
		nginx->lost_access |= !is_default;
	}
	add_client_certificate(nginx, server, listener);
}

/* ---- the client's address ---- */

static void add_trusted_proxies(struct nginx *nginx, struct directive *server, json_t *listener,
				bool has_proxy_protocol)
{
	struct directive *first = nginx_find(server, "set_real_ip_from");
	const char *header = nginx_enclosing(server, "stream")
				     ? "proxy_protocol"
				     : nginx_value(server, "real_ip_header", "X-Real-IP");
	bool is_by_protocol = strcmp(header, "proxy_protocol") == 0;
	json_t *node = is_by_protocol ? listener : nginx->import->config;
	const char *key = is_by_protocol ? "proxy_protocol" : "forwarded";
	CLEANUP(json_drop) json_t *section = json_object();

	if (!first || (is_by_protocol && !has_proxy_protocol))
		return;
	NGINX_EACH (from, first)
		tree_append_text(section, "trusted",
				 strcmp(from->args[0], "unix:") == 0
					 ? NULL
					 : import_value_network(nginx->import, from->args[0]));
	if (strcasecmp(header, "X-Forwarded-For") == 0)
		tree_set_text(section, "client_from", "x_forwarded_for");
	else if (!is_by_protocol)
		tree_set_text(section, "client_header", header);
	if (tree_get(section, "client_from") && !nginx_is(server, "real_ip_recursive", "on"))
		NGINX_WARN(nginx, first,
			   "the edge skips every trusted address in X-Forwarded-For, as with "
			   "real_ip_recursive");
	json_t *earlier = tree_get(node, key);
	if (!earlier)
		tree_set(node, key, TAKE(section));
	else if (!json_equal(earlier, section))
		nginx_refuse(nginx, first,
			     "another server trusts other proxies, but the edge has one list; move "
			     "the list to the http block");
	if (first->parent == server && !is_by_protocol)
		NGINX_WARN(nginx, first, "these proxies are trusted by all services");
}

/* Returns the default server's value, or NULL. Warns if this server's differs. */
static const char *connection_limit(struct nginx *nginx, struct directive *server,
				    const struct nginx_port *port, const char *name,
				    enum nginx_type type)
{
	struct directive *own = nginx_find(server, name),
			 *shared = nginx_find(port->default_server, name);

	if (own != shared && !(own && shared && strcmp(own->args[0], shared->args[0]) == 0))
		NGINX_WARN(nginx, own ?: shared,
			   "the servers of a listener share one limit, that of the default server");
	return nginx_argument(nginx, shared, type);
}

/* For nginx, 0 means one request; for the edge, it means no limit. An age above the edge's maximum
 * stands for "never". */
static void add_connection_limits(struct nginx *nginx, struct directive *server,
				  const struct nginx_port *port)
{
	const char *age = connection_limit(nginx, server, port, "keepalive_time", NGINX_TIME);
	const char *n = connection_limit(nginx, server, port, "keepalive_requests", NGINX_NUMBER);
	int64_t age_ms;

	if (age && conf_parse_duration_ms(span_str(age), &age_ms) &&
	    age_ms <= INT64_C(366) * 24 * 3600 * 1000)
		tree_set_text(port->listener, "max_connection_age", age_ms ? age : "1ms");
	if (n)
		tree_set_text(port->listener, "max_connection_requests",
			      n[strspn(n, "0")] ? n + strspn(n, "0") : "1");
}

void nginx_configure_listener(struct nginx *nginx, struct directive *server,
			      const struct nginx_port *port)
{
	json_t *listener = port->listener;

	nginx->lost_access = false;
	if (port->has_tls)
		add_listener_tls(nginx, server, listener, server == port->default_server);
	add_connection_limits(nginx, server, port);
	add_trusted_proxies(nginx, server, listener, port->proxy_protocol != NULL);
	if (port->proxy_protocol && !tree_get(listener, "proxy_protocol")) {
		nginx_refuse(nginx, port->proxy_protocol,
			     "the edge needs the senders of the PROXY protocol; add "
			     "set_real_ip_from, and in http `real_ip_header proxy_protocol`");
		nginx->lost_access = true;
	}
	nginx_of(server)->lost_access |= nginx->lost_access;
	nginx->lost_access = false;
}

/* ---- the listeners of `http` ---- */

struct http_ports {
	struct nginx *nginx;
	struct nginx_port *ports, **last_port;
	struct server_port *uses, **last_use;
};

/* One `ipv6only=off` applies to every `listen` for [::] on that port. */
static const char *socket_address(const char *address)
{
	return address + (strncmp(address, "[::]:", strlen("[::]:")) == 0 ? strlen("[::]") : 0);
}

static bool is_same_socket(const struct nginx_port *port, const char *address)
{
	return strcmp(socket_address(tree_text(port->listener, "address")),
		      socket_address(address)) == 0;
}

static struct nginx_port *port_for_address(struct http_ports *http, struct directive *listen,
					   const char *address)
{
	struct import *import = http->nginx->import;
	struct nginx_port *port = http->ports;

	while (port && import_step(import, 1) && !is_same_socket(port, address))
		port = port->next;
	if (port && address[0] == ':')
		tree_set_text(port->listener, "address", address);
	if (port || !(port = import_alloc(import, sizeof(*port))))
		return port;
	port->listener = import_config_node(import, listen);
	tree_set_text(port->listener, "address", address);
	*http->last_port = port;
	http->last_port = &port->next;
	return port;
}

/* Without a `listen` directive, `listen` is the server itself. */
static void add_server_port(struct http_ports *http, struct directive *server,
			    struct directive *listen, const char *address)
{
	struct nginx_port *port = address ? port_for_address(http, listen, address) : NULL;
	struct server_port *use = port ? import_alloc(http->nginx->import, sizeof(*use)) : NULL;

	if (!use)
		return;
	if (!port->default_server || nginx_option(listen, "default_server") ||
	    nginx_option(listen, "default"))
		port->default_server = server;
	port->has_tls |= nginx_option(listen, "ssl") || nginx_is(server, "ssl", "on");
	port->has_http2 |= nginx_option(listen, "http2") || nginx_is(server, "http2", "on");
	if (nginx_option(listen, "proxy_protocol"))
		port->proxy_protocol = listen;
	*use = (struct server_port){ .server = server, .port = port };
	*http->last_use = use;
	http->last_use = &use->next;
}

static void add_quic_listen(struct http_ports *http, struct directive *listen)
{
	struct nginx *nginx = http->nginx;
	struct directive *server = listen->parent;
	struct server_port *use = http->uses;
	const char *address = nginx_listen_address(nginx, listen);

	if (!address || nginx_is(server, "http3", "off"))
		return;
	while (use && import_step(nginx->import, 1) &&
	       (use->server != server || !use->port->has_tls ||
		!is_same_socket(use->port, address)))
		use = use->next;
	import_http3_enable(nginx->import, listen, use ? use->port->listener : NULL);
	if (!use)
		return;
	use->has_quic = true;
	nginx_apply(nginx, server, NGINX_TO_HTTP3, nginx->import->config);
	if (nginx_is(server, "quic_retry", "on"))
		tree_set_text(nginx->import->config, "http3.retry_threshold", "0");
}

static void add_http3(struct http_ports *http, struct directive *block)
{
	NGINX_EACH (server, nginx_own(block, "server")) {
		NGINX_EACH (listen, nginx_own(server, "listen")) {
			if (nginx_option(listen, "quic"))
				add_quic_listen(http, listen);
		}
	}
	for (const struct server_port *use = http->uses; use; use = use->next) {
		if (!use->has_quic && tree_get(use->port->listener, "http3"))
			NGINX_WARN(http->nginx, use->server,
				   "another server on this address has `quic`, so this one also "
				   "serves HTTP/3; to prevent that, give it its own address");
	}
}

static void add_http_listeners(struct http_ports *http)
{
	struct nginx *nginx = http->nginx;

	for (struct nginx_port *port = http->ports; port; port = port->next)
		nginx_configure_listener(nginx, port->default_server, port);
	for (const struct server_port *use = http->uses; use; use = use->next) {
		if (use->server != use->port->default_server)
			nginx_configure_listener(nginx, use->server, use->port);
	}
	for (struct nginx_port *port = http->ports; port; port = port->next) {
		const char *colon = strrchr(tree_text(port->listener, "address"), ':'),
			   *scheme = port->has_tls ? "https" : "http";
		bool is_usual = !colon || strcmp(colon, port->has_tls ? ":443" : ":80") == 0;
		tree_set_text(port->listener, "http",
			      port->has_http2 || !port->has_tls ? NULL : "http1");
		port->name = import_config_add_named(
			nginx->import, "listeners",
			is_usual ? scheme : import_printf(nginx->import, "%s%s", scheme, colon),
			port->listener);
	}
}

const struct server_port *nginx_http_listeners(struct nginx *nginx, struct directive *block)
{
	struct http_ports http = { .nginx = nginx,
				   .last_port = &http.ports,
				   .last_use = &http.uses };

	NGINX_EACH (server, nginx_own(block, "server")) {
		if (!nginx_peek(server, "listen"))
			add_server_port(&http, server, server, "0.0.0.0:80");
		NGINX_EACH (listen, nginx_own(server, "listen")) {
			if (!nginx_option(listen, "quic"))
				add_server_port(&http, server, listen,
						nginx_listen_address(nginx, listen));
		}
	}
	add_http3(&http, block);
	add_http_listeners(&http);
	return http.uses;
}
