/* SPDX-License-Identifier: Apache-2.0
 *
 * haproxy_backend_pool: a backend becomes a pool. HAProxy sets TLS and health checks for each
 * server, and the edge for the whole pool, so the servers must agree.
 */
#include <ctype.h>

#include "core/base/addr.h"
#include "ctl/import/haproxy.h"

enum { POOL_MAX_RETRIES = 8 };

/* ---- servers ---- */

/* NULL: an error. */
static const char *origin_address(struct hap_flow *flow, const char *text)
{
	struct import *import = flow->hap->import;
	const char *root = hap_value(&flow->hap->global, "chroot");

	if (hap_after(text, "unix@") || hap_after(text, "ipv4@") || hap_after(text, "ipv6@"))
		text = strchr(text, '@') + 1;
	if (text[0] == '/')
		return import_printf(import, "unix:%s%s", root ? root : "", text);
	const char *colon = strrchr(text, ':'), *port = colon && colon[1] ? colon + 1 : flow->port;
	int len = (int)(colon ? (size_t)(colon - text) : strlen(text));
	bool needs_brackets = text[0] != '[' && memchr(text, ':', (size_t)len);

	if (port && isdigit((unsigned char)port[0]) && len && !strpbrk(text, "@*"))
		return import_printf(import, needs_brackets ? "[%.*s]:%s" : "%.*s:%s", len, text,
				     port);
	import_report(
		import, flow->at, FINDING_ERROR,
		"the address \"%.100s\" is not translated; write HOST:PORT or a socket's path",
		text);
	return NULL;
}

static void set_origin_tls(struct hap_flow *flow, json_t *options, json_t *settings)
{
	struct haproxy *hap = flow->hap;
	const char *verify = tree_text(options, "verify"), *sni = tree_text(options, "sni");
	const char *ca = tree_text(options, "ca-file"), *alpn = tree_text(options, "alpn");
	json_t *tls = tree_get(settings, "tls") ? tree_get(settings, "tls")
						: tree_set(settings, "tls", json_object());
	struct hap_sample name;

	if (sni[0] && hap_sample(flow, sni, &name, NULL)) {
		if (word_list_has(flow->is_tcp ? HAP_SNI : "$authority $host", name.text))
			tree_set_text(tls, "server_name_from_host", "true");
		else if (name.subject == HAP_TEXT && !strchr(name.text, '$') &&
			 !tree_get(tls, "server_name"))
			tree_set_text(tls, "server_name", name.text);
		else if (!hap_is(name.text, tree_text(tls, "server_name")))
			hap_error(flow, NULL,
				  "SNI is a fixed name or the Host header; write `sni str(NAME)` "
				  "or `sni req.hdr(host)`");
	}
	if (hap_is(verify[0] ? verify : hap_value(&hap->global, "ssl-server-verify"), "none")) {
		tree_set_text(tls, "verify", "false");
	} else {
		tree_set_text(tls, "ca",
			      hap_is(ca, "@system-ca") ? NULL : hap_tls_path(hap, "ca-base", ca));
		if (!tree_get(tls, "server_name") && !tree_get(tls, "server_name_from_host"))
			hap_warn(flow,
				 "the edge also verifies that the certificate names this host; "
				 "`tls.server_name` sets another name");
	}
	tree_set_text(tls, "certificate", hap_tls_path(hap, "crt-base", tree_text(options, "crt")));
	if (flow->is_tcp)
		tree_set_text(settings, "protocol", "tcp");
	else if (strstr(alpn, "h2"))
		tree_set_text(settings, "protocol", hap_is(alpn, "h2") ? "http2" : "auto");
}

static void set_session_shutdown(struct hap_flow *flow, json_t *options, json_t *settings)
{
	static const char *const keys[][2] = { { "on-marked-down", "close_on_down" },
					       { "on-marked-up", "close_on_failback" } };

	for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
		if (tree_get(options, keys[i][0]) && flow->is_tcp)
			tree_set_text(settings, keys[i][1], "true");
		else if (tree_get(options, keys[i][0]))
			hap_warn(flow,
				 "requests in flight continue when an origin's health changes");
	}
}

/* The pool's keys, as one server's options would have them. */
static json_t *server_settings(struct hap_flow *flow, json_t *options)
{
	json_t *settings = json_object();
	const char *protocol = tree_text(options, "proto");

	hap_apply_options(flow->hap, HAP_SERVER, options, settings);
	if (tree_get(options, "ssl"))
		set_origin_tls(flow, options, settings);
	else
		(void)json_object_del(settings, "tls");
	if (hap_is(protocol, "h2"))
		tree_set_text(settings, "protocol", "http2");
	else if (protocol[0] && !hap_is(protocol, "h1"))
		import_report(
			flow->hap->import, flow->at, FINDING_ERROR,
			"proto %.60s is not supported; put an HTTP server in front of the origin",
			protocol);
	set_session_shutdown(flow, options, settings);
	if (tree_get(options, "check")) {
		hap_set_check_transport(flow, options, settings);
	} else {
		(void)json_object_del(settings, "health_check");
		(void)json_object_del(tree_get(settings, "origin"), "check_port");
	}
	return settings;
}

static void use_resolvers(struct haproxy *hap, const char *name)
{
	HAP_EACH (line, name[0] ? hap_section_find(hap, "resolvers", name) : NULL, "nameserver") {
		if (!import_step(hap->import, 1))
			return;
		tree_append_text(hap->import->config, "resolver.servers", line->at.args[1]);
		import_report(hap->import, &line->at, FINDING_WARNING,
			      "the edge uses this server for the names of all origins");
	}
}

/* `shared` receives the first server's settings. */
static void share_settings(struct hap_flow *flow, json_t *settings, json_t *shared, bool is_first)
{
	static const char *const keys[] = {
		"tls",        "protocol",      "proxy_protocol",   "health_check",
		"slow_start", "close_on_down", "close_on_failback"
	};

	for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
		json_t *own = tree_get(settings, keys[i]), *first = tree_get(shared, keys[i]);
		/* Another address would report the health of another server. */
		bool is_essential =
			i < 3 || !hap_is(tree_text(own, "address"), tree_text(first, "address"));
		if (!is_first && (own || first) && !json_equal(own, first)) {
			import_report(flow->hap->import, flow->at,
				      is_essential ? FINDING_ERROR : FINDING_WARNING,
				      "a pool has one `%s`, but the servers differ; %s", keys[i],
				      is_essential ? "split the backend"
						   : "the first that is set applies to all");
			flow->backend->is_closed |= i < 3;
		}
		if (!first)
			tree_set(shared, keys[i], json_incref(own));
	}
}

static void add_server(struct hap_flow *flow, const struct hap_line *line, json_t *options,
		       json_t *pool)
{
	struct haproxy *hap = flow->hap;
	size_t at = hap_is(line->at.name, "server") ? 1 : 2;
	bool is_first = !tree_get(pool, "origins") && !tree_get(pool, "discover");

	flow->at = &line->at;
	const char *text = line->at.n_args > at ? line->at.args[at] : "";
	if (text[0] &&
	    !hap_read_options(hap, flow->at, HAP_SERVER, line->at.args + at + 1, options))
		flow->backend->is_closed = true;
	if (tree_get(options, "disabled"))
		return;
	CLEANUP(json_drop) json_t *settings = server_settings(flow, options);
	const char *colon = strrchr(text, ':');
	if (colon && hap_is(colon + 1, tree_text(options, "port")))
		(void)json_object_del(tree_get(settings, "origin"), "check_port");
	share_settings(flow, settings, pool, is_first);
	use_resolvers(hap, tree_text(options, "resolvers"));
	if (text[0] == '_') {
		if (tree_get(pool, "discover"))
			hap_error(flow, text, "a pool has one SRV name; split the backend");
		tree_set(pool, "health_check.port",
			 json_incref(tree_get(settings, "origin.check_port")));
		tree_set_text(pool, "discover.srv",
			      import_copy(hap->import, span_of(text, strcspn(text, ":"))));
		return;
	}
	const char *address = origin_address(flow, text);
	if (address)
		(void)json_object_update(tree_append(pool, "origins", TREE_OF("address", address)),
					 tree_get(settings, "origin"));
}

/* A `default-server` line applies to the servers after it. */
static void add_servers(struct hap_flow *flow, json_t *pool)
{
	struct haproxy *hap = flow->hap;
	struct hap_section *backend = flow->backend;
	const struct hap_line *defaults = hap_lines(backend, "default-server");
	CLEANUP(json_drop) json_t *inherited = json_object();
	size_t n_backups = 0;

	HAP_EACH (line, &hap->global, "ssl-default-server-options")
		backend->is_closed |=
			!hap_read_options(hap, &line->at, HAP_SERVER, line->at.args, inherited);
	HAP_EACH (line, backend, "server") {
		for (; defaults && defaults->at.line < line->at.line; defaults = defaults->next)
			backend->is_closed |= !hap_read_options(hap, &defaults->at, HAP_SERVER,
								defaults->at.args, inherited);
		CLEANUP(json_drop) json_t *options = json_copy(inherited);
		if (!import_step(hap->import, 10))
			return;
		add_server(flow, line, options, pool);
		if (tree_get(options, "backup") && ++n_backups == 2 &&
		    !hap_setting(backend, "option allbackups"))
			import_report(hap->import, &line->at, FINDING_WARNING,
				      "all backup servers share the requests, as with `option "
				      "allbackups`");
	}
}

/* ---- balancing ---- */

static void balance_by_sample(struct hap_flow *flow, const char *expression, json_t *pool)
{
	const char *factor = hap_value(flow->backend, "hash-balance-factor");
	struct hap_sample key;

	if (!hap_format(flow, import_printf(flow->hap->import, "%%[%s]", expression),
			HAP_FOR_OUTPUT, &key))
		return;
	bool is_client = hap_is(key.text, "$client_address");
	tree_set_text(pool, "balance", is_client ? "client_hash" : "hash");
	tree_set(pool, "hash",
		 TREE_OF("key", is_client ? NULL : key.text, "load_factor", factor ? factor : "0"));
}

static void set_balance(struct hap_flow *flow, const struct hap_line *line, json_t *pool)
{
	struct import *import = flow->hap->import;
	const char *name = line->at.n_args ? line->at.args[0] : "roundrobin",
		   *argument = line->at.args[1];

	flow->at = &line->at;
	if (hap_is(name, "leastconn"))
		tree_set_text(pool, "balance", "least_connections");
	else if (hap_is(name, "first"))
		tree_set_text(pool, "balance", "first_available");
	else if (hap_after(name, "random"))
		tree_set_text(pool, "balance", "random_two");
	else if (hap_is(name, "source"))
		balance_by_sample(flow, "src", pool);
	else if (hap_is(name, "uri") && (!argument || word_list_has("whole path-only", argument)))
		balance_by_sample(flow, hap_is(argument, "whole") ? "url" : "path", pool);
	else if (hap_is(name, "url_param") && line->at.n_args == 2)
		balance_by_sample(flow, import_printf(import, "urlp(%s)", argument), pool);
	else if (hap_after(name, "hdr(") ? !argument : hap_is(name, "hash") && argument)
		balance_by_sample(flow, argument ? argument : name, pool);
	else if (!word_list_has("roundrobin static-rr", name))
		import_report(
			import, flow->at, FINDING_ERROR,
			"this form of %.60s is not translated; use `balance: hash` with `hash.key`",
			name);
}

static bool has_cookie_values(const struct hap_section *backend)
{
	for (size_t i = 0; i < 2; i++) {
		HAP_EACH (line, backend, i ? "default-server" : "server") {
			if (hap_has_word(line->at.args, "cookie"))
				return true;
		}
	}
	return false;
}

static void set_sticky_cookie(struct haproxy *hap, const struct directive *at, json_t *pool)
{
	const char *const *args = at->args + 1, *life = hap_word_after(args, "maxlife");
	bool is_own = hap_has_word(args, "insert");

	tree_set(pool, "sticky",
		 TREE_OF("cookie",
			 import_printf(hap->import, "%s%s", at->args[0], is_own ? "" : "_origin"),
			 "http_only", hap_has_word(args, "httponly") ? NULL : "false", "secure",
			 hap_has_word(args, "secure") ? "true" : NULL));
	if (life && life[0])
		tree_set_text(
			pool, "sticky.ttl",
			import_printf(hap->import, "%s%s", life,
				      isdigit((unsigned char)life[strlen(life) - 1]) ? "s" : ""));
	import_report(hap->import, at, FINDING_WARNING,
		      "the edge sets %s, with its own values and SameSite=Lax, so each client is "
		      "balanced once more; edges outside one cluster need the same `sticky.secret`",
		      is_own ? "the cookie" : "a separate cookie");
}

static void set_retries(struct haproxy *hap, const struct hap_section *backend, json_t *pool)
{
	static const char *const causes[][2] = {
		{ "conn-failure all-retryable-errors", "connect_failure" },
		{ "conn-failure all-retryable-errors", "refused_stream" },
		{ "empty-response all-retryable-errors", "reset" },
		{ "response-timeout all-retryable-errors", "timeout" },
		{ "all-retryable-errors", "500" },
		{ "all-retryable-errors", "502-504" },
	};
	const struct hap_line *line = hap_setting(backend, "retry-on");
	const char *retries = hap_value(backend, "retries");
	uint64_t n;
	const json_t *origins = tree_get(pool, "origins");
	const char *address = tree_text(json_array_get(origins, 0), "address");
	struct addr only;

	/* A name may have several addresses. */
	if (json_array_size(origins) == 1 && !tree_get(pool, "discover") &&
	    addr_parse(span_str(address), &only)) {
		if (retries && !hap_is(retries, "0"))
			import_report(hap->import, &hap_setting(backend, "retries")->at,
				      FINDING_WARNING,
				      "the edge retries only at another origin, so a backend with "
				      "one server answers 502 at once while it restarts");
		return;
	}
	if (span_to_u64(span_str(retries), UINT32_MAX, &n) && n > POOL_MAX_RETRIES) {
		import_report(hap->import, &hap_setting(backend, "retries")->at, FINDING_WARNING,
			      "the edge retries at most %d times", POOL_MAX_RETRIES);
		retries = import_printf(hap->import, "%d", POOL_MAX_RETRIES);
	}
	tree_set_text(pool, "retries", line && hap_has_word(line->at.args, "none") ? "0" : retries);
	for (size_t i = 0; line && i < line->at.n_args; i++) {
		const char *cause = line->at.args[i];
		for (size_t k = 0; k < ARRAY_LEN(causes); k++)
			tree_append_text(pool, "retry.on",
					 word_list_has(causes[k][0], cause) ? causes[k][1] : NULL);
		tree_append_text(pool, "retry.on", strspn(cause, "0123456789") == 3 ? cause : NULL);
		import_report(
			hap->import, &line->at, FINDING_WARNING,
			"the edge never retries an invalid response, and repeats only the methods "
			"in `retry.methods` once an origin has received them");
	}
}

static void set_pool_policies(struct hap_flow *flow, json_t *pool)
{
	struct haproxy *hap = flow->hap;
	const struct hap_section *backend = flow->backend;
	const struct hap_line *line;

	if ((line = hap_setting(backend, "balance")))
		set_balance(flow, line, pool);
	if ((line = hap_setting(backend, "stick")) && line->at.n_args) {
		flow->at = &line->at;
		balance_by_sample(flow, line->at.args[0], pool);
		hap_warn(flow, "a hash of the sample selects the origin for all requests, instead "
			       "of a table");
	}
	if ((line = hap_setting(backend, "cookie")) && line->at.n_args && !flow->is_tcp &&
	    (hap_has_word(line->at.args, "dynamic") || has_cookie_values(backend)))
		set_sticky_cookie(hap, &line->at, pool);
	set_retries(hap, backend, pool);
	const struct hap_line *connect = hap_setting(backend, "timeout connect");
	tree_set_text(pool, "connect_timeout", hap_timeout(hap, connect, 10ULL * HAP_MINUTE_MS));
	line = hap_setting(backend, "timeout queue");
	JSON_EACH (origin, tree_get(pool, "origins")) {
		if (tree_get(origin, "max_connections"))
			tree_set_text(pool, "queue.timeout",
				      hap_timeout(hap, line ? line : connect, HAP_DAY_MS));
	}
	if (hap_setting(backend, "option accept-invalid-http-response"))
		tree_set_text(pool, "accept_invalid_responses", "true");
}

static bool closes_connections(const struct hap_section *section)
{
	const struct hap_line *line = hap_setting(section, "connection");

	return line && !hap_is(line->at.name, "option http-keep-alive");
}

const char *hap_pool(struct hap_flow *flow)
{
	struct import *import = flow->hap->import;
	struct hap_section *backend = flow->backend;
	bool closes = !flow->is_tcp &&
		      (closes_connections(flow->frontend) || closes_connections(backend) ||
		       hap_is(hap_value(backend, "http-reuse"), "never"));
	const char *key = import_printf(import, "%s %d", flow->port ? flow->port : "", closes);

	if (hap_is(backend->pool_key, key))
		return backend->pool;
	/* Routes share the pool, so it does not see what their rules have changed. */
	struct hap_flow fresh = *flow;
	fresh.values = NULL;
	CLEANUP(json_drop) json_t *pool = import_config_node(import, &backend->at);
	add_servers(&fresh, pool);
	set_pool_policies(&fresh, pool);
	hap_share_check_port(pool);
	if (tree_get(pool, "health_check"))
		hap_complete_health_check(flow->hap, backend, pool);
	tree_set_text(pool, "max_idle_connections", closes ? "0" : NULL);
	backend->pool_key = key;
	backend->pool =
		tree_get(pool, "origins") || tree_get(pool, "discover")
			? import_config_add_named(import, "pools", backend->name, json_incref(pool))
			: NULL;
	return backend->pool;
}
