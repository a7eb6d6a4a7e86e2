/* SPDX-License-Identifier: Apache-2.0
 *
 * haproxy_bind: each `bind` address becomes a listener, with its certificates and TLS options.
 */
#include <sys/stat.h>

#include "core/base/addr.h"
#include "ctl/import/haproxy.h"
#include "ctl/import/import_alt_svc.h"

static mode_t file_type(const struct import *import, const char *path)
{
	struct stat status;

	return import->directory && stat(path, &status) == 0 ? status.st_mode & S_IFMT : 0;
}

static void add_certificate(struct haproxy *hap, const char *name, json_t *listener)
{
	const char *path = hap_tls_path(hap, "crt-base", name);

	if (!path || !path[0])
		return;
	const char *dot = strrchr(basename(path), '.');
	bool drops_extension = dot && hap_setting(&hap->global, "ssl-load-extra-del-ext");
	const char *key =
		import_printf(hap->import, "%.*s.key",
			      (int)(strlen(path) - (drops_extension ? strlen(dot) : 0)), path);
	bool is_directory =
		path[strlen(path) - 1] == '/' || file_type(hap->import, path) == S_IFDIR;
	tree_append(listener, "tls.certificates",
		    TREE_OF(is_directory ? "directory" : "certificate", path, "key",
			    file_type(hap->import, key) == S_IFREG ? key : NULL));
}

/* False: the list may have required client certificates. */
static bool add_certificate_list(struct haproxy *hap, const struct directive *at, const char *path,
				 json_t *listener)
{
	const char *text = hap_file(hap, at, path, FINDING_ERROR), *entry;
	bool is_safe = text != NULL;

	for (struct span rest = span_str(text); text && (entry = hap_next_entry(hap, &rest));) {
		size_t len = strcspn(entry, " \t");
		if (strchr(entry, '[') || !import_source_is_text(span_str(entry))) {
			import_report(hap->import, at, FINDING_ERROR,
				      "%.200s has options in brackets, or is not UTF-8; a listener "
				      "has one set of TLS options, so move them to `bind`",
				      path);
			is_safe = false;
			continue;
		}
		if (entry[len])
			import_report(hap->import, at, FINDING_WARNING,
				      "the edge selects a certificate by its own names, not by the "
				      "filters in %.200s",
				      path);
		add_certificate(hap, import_copy(hap->import, span_of(entry, len)), listener);
	}
	return is_safe;
}

static bool set_listener_tls(struct haproxy *hap, const struct directive *at, json_t *options,
			     json_t *listener)
{
	const char *verify = tree_text(options, "verify");
	bool is_safe = true;

	JSON_EACH (item, tree_get(options, "certificates")) {
		add_certificate(hap, tree_text(item, "crt"), listener);
		if (tree_get(item, "crt-list"))
			is_safe &= add_certificate_list(hap, at, tree_text(item, "crt-list"),
							listener);
	}
	hap_apply_options(hap, HAP_BIND, options, listener);
	if (!tree_get(listener, "tls"))
		tree_set(listener, "tls", json_object());
	if (verify[0] && !hap_is(verify, "none"))
		tree_set(listener, "tls.client_certificate",
			 TREE_OF("ca", hap_tls_path(hap, "ca-base", tree_text(options, "ca-file")),
				 "crl",
				 hap_tls_path(hap, "ca-base", tree_text(options, "crl-file")),
				 "verify", hap_is(verify, "required") ? NULL : verify));
	if (word_list_has("SSLv3 TLSv1.0 TLSv1.1", tree_text(options, "ssl-min-ver")))
		import_report(hap->import, at, FINDING_WARNING, "clients need TLS 1.2 or later");
	if (tree_get(options, "no-tls-tickets"))
		tree_set_text(hap->import->config, "tls.session_tickets", "false");
	return is_safe;
}

/* The listener's keys except its address. */
static json_t *bind_settings(struct haproxy *hap, struct hap_section *frontend,
			     const struct directive *at, json_t *options)
{
	static const char *const inherited[] = { "ciphers", "ciphersuites", "curves" };
	json_t *listener = import_config_node(hap->import, at);
	bool is_safe = true;

	for (size_t i = 0; i < ARRAY_LEN(inherited); i++)
		tree_set_text(
			options, inherited[i],
			hap_value(&hap->global,
				  import_printf(hap->import, "ssl-default-bind-%s", inherited[i])));
	HAP_EACH (line, &hap->global, "ssl-default-bind-options")
		is_safe &= hap_read_options(hap, &line->at, HAP_BIND, line->at.args, options);
	is_safe &= hap_read_options(hap, at, HAP_BIND, at->args + 1, options);
	if (tree_get(options, "ssl"))
		is_safe &= set_listener_tls(hap, at, options, listener);
	frontend->is_closed |= !is_safe;
	if (tree_get(options, "accept-proxy"))
		tree_set(listener, "proxy_protocol.trusted",
			 json_pack("[ss]", "0.0.0.0/0", "::/0"));
	if (!hap_is(hap_value(frontend, "mode"), "http")) {
		if (tree_get(options, "alpn"))
			import_report(hap->import, at, FINDING_WARNING,
				      "alpn: a TCP listener negotiates only the protocols in "
				      "`tcp.routes[].alpn`");
		return listener;
	}
	if (hap_is(tree_text(options, "proto"), "h2"))
		tree_set_text(listener, "http", "http2");
	else if (tree_get(options, "alpn") && !strstr(tree_text(options, "alpn"), "h2"))
		tree_set_text(listener, "http", "http1");
	return listener;
}

/* The part of a listener's address before the colon, or NULL. */
static const char *listener_host(struct import *import, struct span host, bool is_v6_only)
{
	size_t sign = span_find(host, '@');
	const char *family = sign < host.len ? import_copy(import, span_of(host.at, sign)) : "";
	bool is_v6 = word_list_has("ipv6 quic6", family);
	struct addr addr;

	if (is_v6 || word_list_has("ipv4 quic4", family))
		host = span_from(host, sign + 1);
	if (host.len > 2 && host.at[0] == '[')
		host = span_of(host.at + 1, host.len - 2);
	if (!host.len || span_eq(host, span_str("*")))
		host = span_str(is_v6 ? "::" : "0.0.0.0");
	if (span_eq(host, span_str("localhost")))
		return "127.0.0.1";
	if (!addr_parse_ip(host, &addr))
		return NULL;
	if (span_find(host, ':') == host.len)
		return import_copy(import, host);
	return addr_is_any(&addr) && !is_v6_only ? ""
						 : import_printf(import, "[%.*s]", SPAN_FMT(host));
}

const char *hap_listener_port(const json_t *listener)
{
	const char *colon = strrchr(tree_text(listener, "address"), ':');

	return colon ? colon + 1 : "";
}

/* The edge's spelling of an address of `bind`, or NULL after an error. */
static const char *bind_address(struct import *import, const struct directive *at,
				const char *address, bool is_v6_only)
{
	const char *colon = strrchr(address, ':');
	const char *host =
		colon ? listener_host(import, span_of(address, (size_t)(colon - address)),
				      is_v6_only)
		      : NULL;
	uint64_t port;

	if (host && span_to_u64(span_str(colon + 1), UINT16_MAX, &port))
		return import_printf(import, "%s:%u", host, (unsigned)port);
	import_report(import, at, FINDING_ERROR,
		      "the address \"%.100s\" is not translated; write IP:PORT for each port",
		      address);
	return NULL;
}

/* The TLS listener with this address, or else a dual-stack one that corresponds to it, or NULL. */
static json_t *find_tls_listener(struct import *import, json_t *listeners, const char *address)
{
	json_t *found = NULL;

	JSON_EACH (listener, listeners) {
		const char *own = tree_text(listener, "address");
		if (!import_step(import, 1) || !tree_get(listener, "tls"))
			continue;
		if (hap_is(own, address))
			return listener;
		if (hap_is(hap_after(own, "[::]"), address) ||
		    hap_is(hap_after(address, "[::]"), own) ||
		    hap_is(hap_after(address, "0.0.0.0"), own))
			found = listener;
	}
	return found;
}

static void add_quic_bind(struct import *import, const struct directive *at, const json_t *options,
			  const json_t *settings, json_t *listener)
{
	if (tree_get(options, "alpn") && !strstr(tree_text(options, "alpn"), "h3")) {
		import_report(import, at, FINDING_ERROR,
			      "the edge serves only HTTP/3 over QUIC; use `alpn h3`");
		return;
	}
	import_http3_enable(import, at, listener);
	const json_t *verify = tree_get(settings, "tls.client_certificate");
	if (listener && verify &&
	    !json_equal(verify, tree_get(listener, "tls.client_certificate"))) {
		import_report(
			import, at, FINDING_ERROR,
			"HTTP/3 verifies clients as the `bind` for TCP does; give both the same "
			"`verify` and `ca-file`");
		(void)json_object_del(listener, "http3");
	} else if (listener && !json_equal(tree_get(settings, "tls"), tree_get(listener, "tls")))
		import_report(import, at, FINDING_WARNING,
			      "HTTP/3 uses the certificates and TLS options of the `bind` for TCP");
	if (listener && tree_get(options, "quic-force-retry"))
		tree_set_text(import->config, "http3.retry_threshold", "0");
}

/* Translates either the line's QUIC addresses or its other ones. */
static void add_bind(struct haproxy *hap, struct hap_section *frontend, const struct directive *at,
		     bool is_quic, json_t *listeners)
{
	struct import *import = hap->import;
	struct span rest = span_str(at->args[0]), item;
	CLEANUP(json_drop) json_t *options = json_object(), *settings = NULL;

	while (span_cut(&rest, ',', &item) && import_step(import, 1)) {
		if (span_starts(item, SPAN_LIT("quic")) != is_quic)
			continue;
		settings = settings ? settings : bind_settings(hap, frontend, at, options);
		const char *address = bind_address(import, at, import_copy(import, item),
						   tree_get(options, "v6only") != NULL);
		if (!address || !import_step(import, 100))
			continue;
		if (is_quic) {
			add_quic_bind(import, at, options, settings,
				      find_tls_listener(import, listeners, address));
		} else {
			json_t *listener = json_deep_copy(settings);
			tree_set_text(listener, "address", address);
			(void)json_array_append_new(listeners, listener);
		}
	}
}

json_t *hap_frontend_listeners(struct haproxy *hap, struct hap_section *frontend)
{
	json_t *listeners = json_array();

	HAP_EACH (line, frontend, "bind")
		add_bind(hap, frontend, &line->at, false, listeners);
	HAP_EACH (line, frontend, "bind")
		add_bind(hap, frontend, &line->at, true, listeners);
	return listeners;
}

void hap_separate_address_families(struct import *import)
{
	json_t *listeners = tree_get(import->config, "listeners");
	CLEANUP(json_drop) json_t *v4_ports = json_object();

	JSON_EACH (listener, listeners) {
		if (hap_after(tree_text(listener, "address"), "0.0.0.0:"))
			tree_set_text(v4_ports, hap_listener_port(listener), "");
	}
	JSON_EACH (listener, listeners) {
		if (tree_text(listener, "address")[0] == ':' &&
		    tree_get(v4_ports, hap_listener_port(listener)))
			tree_set_text(
				listener, "address",
				import_printf(import, "[::]:%s", hap_listener_port(listener)));
	}
}
