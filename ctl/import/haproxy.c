/* SPDX-License-Identifier: Apache-2.0
 *
 * haproxy: each `bind` address becomes a listener, and each HTTP frontend a service for all hosts
 * on its listeners.
 */
#include "ctl/import/haproxy.h"

#include <sys/stat.h>

#include "core/base/addr.h"
#include "ctl/import/import_http3.h"

/* ---- TLS ---- */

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
	const char *key = import_printf(hap->import, "%s.key", path);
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
		if (strchr(entry, '[') || !import_word_is_text(span_str(entry))) {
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

/* ---- listeners ---- */

/* The listener's keys except its address. */
static json_t *bind_settings(struct haproxy *hap, struct hap_section *frontend,
			     const struct directive *at, json_t *options)
{
	static const char *const inherited[] = { "ciphers", "ciphersuites", "curves" };
	json_t *listener = import_node(hap->import, at);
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

static const char *listener_port(const json_t *listener)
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
	if (listener && !json_equal(tree_get(settings, "tls"), tree_get(listener, "tls")))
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

static json_t *frontend_listeners(struct haproxy *hap, struct hap_section *frontend)
{
	json_t *listeners = json_array();

	HAP_EACH (line, frontend, "bind")
		add_bind(hap, frontend, &line->at, false, listeners);
	HAP_EACH (line, frontend, "bind")
		add_bind(hap, frontend, &line->at, true, listeners);
	return listeners;
}

/* HAProxy can bind a dual-stack socket beside one for IPv4, and the edge cannot. */
static void separate_address_families(struct import *import)
{
	json_t *listeners = tree_get(import->config, "listeners");
	CLEANUP(json_drop) json_t *v4_ports = json_object();

	JSON_EACH (listener, listeners) {
		if (hap_after(tree_text(listener, "address"), "0.0.0.0:"))
			tree_set_text(v4_ports, listener_port(listener), "");
	}
	JSON_EACH (listener, listeners) {
		if (tree_text(listener, "address")[0] == ':' &&
		    tree_get(v4_ports, listener_port(listener)))
			tree_set_text(listener, "address",
				      import_printf(import, "[::]:%s", listener_port(listener)));
	}
}

/* ---- frontends ---- */

/* A flow that knows what the listeners from `first` to `end` have in common. */
static struct hap_flow starting_flow(struct haproxy *hap, struct hap_section *frontend,
				     const json_t *listeners, size_t first, size_t end)
{
	struct import *import = hap->import;
	struct hap_flow flow = { .hap = hap, .frontend = frontend };
	bool has_plain = false;

	flow.is_tcp = !hap_is(hap_value(frontend, "mode"), "http");
	flow.port = import_copy(import, span_str(listener_port(json_array_get(listeners, first))));
	for (size_t i = first; i < end; i++) {
		const json_t *listener = json_array_get(listeners, i);
		flow.is_tls |= tree_get(listener, "tls") != NULL;
		has_plain |= !tree_get(listener, "tls");
		flow.has_proxy_protocol |= tree_get(listener, "proxy_protocol") != NULL;
		if (!hap_is(flow.port, listener_port(listener)))
			flow.port = NULL;
	}
	const struct hap_term *secure =
		hap_text_is(import, (struct hap_sample){ .text = "$scheme" }, HAP_STR, "https");
	if (flow.is_tls != has_plain)
		flow.excluded = has_plain ? secure : hap_not(import, secure);
	return flow;
}

/* The edge has one value for all listeners. `*longest_ms` is the longest so far. */
static void raise_client_timeout(struct haproxy *hap, const char *key, const struct hap_line *line,
				 uint64_t *longest_ms)
{
	uint64_t ms = line ? hap_time_ms(hap, &line->at, line->at.args[0]) : 0;

	if (ms && *longest_ms && ms != *longest_ms)
		import_report(hap->import, &line->at, FINDING_WARNING,
			      "`%s` applies to all listeners, so the longest value is used", key);
	if (ms > *longest_ms) {
		*longest_ms = ms;
		tree_set_text(hap->import->config, key, hap_timeout(hap, line, HAP_DAY_MS));
	}
}

static void add_access_log(struct haproxy *hap, const struct hap_line *line)
{
	struct import *import = hap->import;
	const char *target = line->at.args[0];
	const char *facility = NULL;
	struct addr addr;

	for (size_t i = 1; i < line->at.n_args; i++) {
		if (hap_after(line->at.args[i], "local") || hap_is(line->at.args[i], "user"))
			facility = line->at.args[i];
	}
	/* Requests are logged at the level info. */
	if (word_list_has("emerg alert crit err warning notice",
			  line->at.args[line->at.n_args - 1]) ||
	    tree_get(import->config, "access_log"))
		return;
	if (target[0] == '/')
		target = import_printf(import, "unix:%s", target);
	else if (addr_parse_ip(span_str(target), &addr) || hap_is(target, "localhost"))
		target = import_printf(import, "%s:514",
				       hap_is(target, "localhost") ? "127.0.0.1" : target);
	json_t *log = tree_append(import->config, "access_log", import_node(import, &line->at));
	bool is_syslog = addr_parse(span_str(target), &addr);
	if (is_syslog)
		tree_set(log, "syslog", TREE_OF("server", target, "facility", facility));
	else
		tree_set_text(log, "format", "text");
	import_report(import, &line->at, FINDING_WARNING,
		      "all requests are logged to %s, in the edge's format; see `access_log`",
		      is_syslog ? "this target only" : "standard error");
}

static void add_frontend_logs(struct haproxy *hap, const struct hap_section *frontend)
{
	HAP_EACH (line, hap_setting(frontend, "log") ? frontend : NULL, "log") {
		if (!hap_is(line->at.args[0], "global") && line->at.n_args)
			add_access_log(hap, line);
		HAP_EACH (global, hap_is(line->at.args[0], "global") ? &hap->global : NULL, "log") {
			if (import_step(hap->import, 1) && global->at.n_args)
				add_access_log(hap, global);
		}
	}
}

static void add_service(struct hap_flow *start, json_t *names)
{
	struct import *import = start->hap->import;
	struct hap_route *routes = hap_routes(start);
	json_t *service = import_node(import, &start->frontend->at);
	bool has_regex = false;

	tree_append_text(service, "hosts", "*");
	tree_set(service, "listeners", json_incref(names));
	for (const struct hap_route *route = routes; route; route = route->next) {
		json_t *item = tree_append(service, "routes", import_node(import, route->source));
		hap_write_match(import, route->facts, item);
		(void)json_object_update(item, route->action);
		has_regex |= tree_get(item, "path.regex") != NULL;
	}
	/* The default path is left out, unless a route may need `path.before_regex`. */
	JSON_EACH (item, has_regex ? tree_get(service, "routes") : NULL)
		tree_set_text(item, "path.prefix", tree_get(item, "path") ? NULL : "/");
	hap_routes_free(routes);
	(void)import_add_named(import, "services", start->frontend->name, service);
}

static void add_frontend(struct haproxy *hap, struct hap_section *frontend)
{
	struct import *import = hap->import;
	CLEANUP(json_drop)
	json_t *listeners = frontend_listeners(hap, frontend), *names = json_array();
	size_t n = json_array_size(listeners);
	struct hap_flow start = starting_flow(hap, frontend, listeners, 0, n);

	for (size_t i = 0; i < n && import_step(import, 1); i++) {
		json_t *listener = json_array_get(listeners, i);
		struct hap_flow own = starting_flow(hap, frontend, listeners, i, i + 1);
		if (own.is_tcp)
			hap_tcp_listener(&own, listener);
		const char *name = n > 1 ? import_printf(import, "%s-%s", frontend->name, own.port)
					 : frontend->name;
		name = import_add_named(import, "listeners", name, json_incref(listener));
		(void)json_array_append_new(names, json_string(name));
	}
	if (n && !start.is_tcp)
		add_service(&start, names);
	frontend->is_used |= n > 0;
	add_frontend_logs(hap, frontend);
}

static void add_frontends(struct haproxy *hap)
{
	uint64_t header_ms = 0, idle_ms = 0;

	for (struct hap_section *section = hap->sections; section && import_step(hap->import, 1);
	     section = section->next) {
		const struct hap_line *state = hap_setting(section, "state");
		const char *mode = hap_value(section, "mode");
		if (!word_list_has("frontend listen", section->at.name) ||
		    (state && hap_is(state->at.name, "disabled")))
			continue;
		if (mode && !word_list_has("http tcp", mode)) {
			import_report(hap->import, &section->at, FINDING_ERROR,
				      "mode %.60s is not supported; use http or tcp", mode);
			continue;
		}
		add_frontend(hap, section);
		if (!hap_is(mode, "http"))
			continue;
		const struct hap_line *header = hap_setting(section, "timeout http-request");
		const struct hap_line *idle = hap_setting(section, "timeout http-keep-alive");
		header = header ? header : hap_setting(section, "timeout client");
		raise_client_timeout(hap, "timeouts.client_header", header, &header_ms);
		raise_client_timeout(hap, "timeouts.keep_alive", idle ? idle : header, &idle_ms);
	}
}

static void report_unused_sections(struct haproxy *hap)
{
	static const char *const http_groups[] = { "http-request", "http-response", "redirect" };

	for (const struct hap_section *section = hap->sections; section; section = section->next) {
		if (!word_list_has("frontend backend listen", section->at.name))
			continue;
		if (!section->is_used && !hap_lines(section, "stick-table"))
			import_report(hap->import, &section->at, FINDING_IGNORED,
				      "no request reaches %.60s", section->name);
		for (size_t i = 0; i < ARRAY_LEN(http_groups); i++) {
			const struct hap_line *line = hap_lines(section, http_groups[i]);
			if (line && !hap_is(hap_value(section, "mode"), "http"))
				import_report(
					hap->import, &line->at, FINDING_IGNORED,
					"HAProxy also ignores these rules without `mode http`");
		}
	}
}

static void translate_haproxy(struct import *import, const char *file, struct span text)
{
	CLEANUP(json_drop) json_t *keywords = json_object(), *memo = json_object();
	struct haproxy hap = { .import = import, .keywords = keywords, .memo = memo };

	hap_parse(&hap, file, text);
	if (import->unreadable || import->exhausted)
		return;
	tree_set_text(import->config, "workers", hap_value(&hap.global, "nbthread"));
	tree_set_text(import->config, "process.user", hap_value(&hap.global, "user"));
	tree_set_text(import->config, "limits.connections", hap_value(&hap.global, "maxconn"));
	add_frontends(&hap);
	separate_address_families(import);
	if (!tree_get(import->config, "services"))
		(void)json_object_del(import->config, "maps");
	report_unused_sections(&hap);
	if (!tree_get(import->config, "listeners"))
		import_report(import, &(struct directive){ .name = "", .file = file, .line = 1 },
			      FINDING_ERROR,
			      "no frontend has a usable `bind`; if HAProxy reads several files, "
			      "concatenate them");
}

const struct importer haproxy_importer = { "haproxy", translate_haproxy, hap_keywords_print };
