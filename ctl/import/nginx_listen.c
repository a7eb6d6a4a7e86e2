/* SPDX-License-Identifier: Apache-2.0
 *
 * nginx_listen: a listener's address, TLS and trusted proxies. nginx sets the latter two for each
 * server, and the edge for each listener or for all.
 */
#include "core/base/addr.h"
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

/* ---- TLS ---- */

static void add_listener_certificates(struct nginx *nginx, struct directive *server,
				      json_t *listener)
{
	struct directive *key = nginx_find(server, "ssl_certificate_key");

	NGINX_EACH (certificate, nginx_find(server, "ssl_certificate")) {
		const char *path =
			nginx_convert(nginx, certificate, NGINX_PATH, certificate->args[0]);
		const char *known = import_printf(nginx->import, "%s\n%s",
						  tree_text(listener, "address"), path ? path : "");
		if (path && key && !json_object_get(nginx->certificates, known))
			tree_append(listener, "tls.certificates",
				    TREE_OF("certificate", path, "key",
					    nginx_convert(nginx, key, NGINX_PATH, key->args[0])));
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
	bool is_required =
		nginx_enclosing(server, "stream") && nginx_is(server, "ssl_verify_client", "on");
	if (nginx_is(server, "ssl_verify_depth", "0"))
		nginx_refuse(nginx, nginx_find(server, "ssl_verify_depth"),
			     "the edge allows at least one intermediate CA; use 1");
	json_t *section = TREE_OF("ca", nginx_convert(nginx, ca, NGINX_PATH, ca->args[0]), "verify",
				  is_required ? NULL : "optional", "crl",
				  crl ? nginx_convert(nginx, crl, NGINX_PATH, crl->args[0]) : NULL,
				  "depth", nginx_value(server, "ssl_verify_depth", "1"));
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
					 : import_network(nginx->import, from->args[0]));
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

void nginx_configure_listener(struct nginx *nginx, struct directive *server,
			      const struct nginx_port *port)
{
	json_t *listener = port->listener;

	nginx->lost_access = false;
	if (port->has_tls)
		add_listener_tls(nginx, server, listener, server == port->default_server);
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
