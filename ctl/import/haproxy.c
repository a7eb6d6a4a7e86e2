/* SPDX-License-Identifier: Apache-2.0
 *
 * haproxy: global settings, logs, and a service for all hosts on each HTTP frontend's listeners.
 */
#include "ctl/import/haproxy.h"

#include "core/base/addr.h"
#include "core/conf/conf.h"

/* A flow that knows what the listeners from `first` to `end` have in common. */
static struct hap_flow starting_flow(struct haproxy *hap, struct hap_section *frontend,
				     const json_t *listeners, size_t first, size_t end)
{
	struct import *import = hap->import;
	struct hap_flow flow = { .hap = hap, .frontend = frontend };
	bool has_plain = false;

	flow.is_tcp = !hap_is(hap_value(frontend, "mode"), "http");
	flow.port =
		import_copy(import, span_str(hap_listener_port(json_array_get(listeners, first))));
	for (size_t i = first; i < end; i++) {
		const json_t *listener = json_array_get(listeners, i);
		flow.is_tls |= tree_get(listener, "tls") != NULL;
		has_plain |= !tree_get(listener, "tls");
		flow.has_proxy_protocol |= tree_get(listener, "proxy_protocol") != NULL;
		if (!hap_is(flow.port, hap_listener_port(listener)))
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
	json_t *log =
		tree_append(import->config, "access_log", import_config_node(import, &line->at));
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
	json_t *service = import_config_node(import, &start->frontend->at);
	bool has_regex = false;

	tree_append_text(service, "hosts", "*");
	tree_set(service, "listeners", json_incref(names));
	for (const struct hap_route *route = routes; route; route = route->next) {
		json_t *item =
			tree_append(service, "routes", import_config_node(import, route->source));
		hap_write_match(import, route->facts, item);
		(void)json_object_update(item, route->action);
		has_regex |= tree_get(item, "path.regex") != NULL;
	}
	/* The default path is left out, unless a route may need `path.before_regex`. */
	JSON_EACH (item, has_regex ? tree_get(service, "routes") : NULL)
		tree_set_text(item, "path.prefix", tree_get(item, "path") ? NULL : "/");
	hap_routes_free(routes);
	(void)import_config_add_named(import, "services", start->frontend->name, service);
}

static void add_frontend(struct haproxy *hap, struct hap_section *frontend)
{
	struct import *import = hap->import;
	CLEANUP(json_drop)
	json_t *listeners = hap_frontend_listeners(hap, frontend), *names = json_array();
	size_t n = json_array_size(listeners);
	struct hap_flow start = starting_flow(hap, frontend, listeners, 0, n);

	for (size_t i = 0; i < n && import_step(import, 1); i++) {
		json_t *listener = json_array_get(listeners, i);
		struct hap_flow own = starting_flow(hap, frontend, listeners, i, i + 1);
		if (own.is_tcp)
			hap_tcp_listener(&own, listener);
		const char *name = n > 1 ? import_printf(import, "%s-%s", frontend->name, own.port)
					 : frontend->name;
		name = import_config_add_named(import, "listeners", name, json_incref(listener));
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

/* A request or response may have as many bytes of headers as HAProxy's buffer. */
static void add_tuned_limits(struct haproxy *hap)
{
	static const char *const keys[] = { "limits.request_line", "limits.request_header_size",
					    "limits.response_header_size" };
	const struct hap_line *buffer = hap_setting(&hap->global, "tune.bufsize");
	struct import *import = hap->import;
	uint64_t n;

	if (buffer && !conf_parse_size(span_str(buffer->at.args[0]), &n))
		import_report(import, &buffer->at, FINDING_ERROR, "expected a number of bytes");
	else
		for (size_t i = 0; buffer && i < ARRAY_LEN(keys); i++)
			import_config_raise_header_limit(import, &buffer->at, keys[i], n);
	tree_set_text(import->config, "timeouts.drain",
		      hap_timeout(hap, hap_setting(&hap->global, "hard-stop-after"), HAP_DAY_MS));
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
	add_tuned_limits(&hap);
	add_frontends(&hap);
	hap_separate_address_families(import);
	if (!tree_get(import->config, "services"))
		(void)json_object_del(import->config, "maps");
	hap_account_sections(&hap);
	if (!tree_get(import->config, "listeners"))
		import_report(import, &(struct directive){ .name = "", .file = file, .line = 1 },
			      FINDING_ERROR,
			      "no frontend has a usable `bind`; if HAProxy reads several files, "
			      "concatenate them");
}

const struct importer haproxy_importer = { "haproxy", translate_haproxy, hap_keywords_print };
