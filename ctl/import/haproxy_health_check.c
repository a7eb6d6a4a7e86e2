/* SPDX-License-Identifier: Apache-2.0
 *
 * haproxy_health_check: a backend's check options and rules become its pool's `health_check`.
 */
#include <regex.h>

#include "ctl/import/haproxy.h"

static void refuse_check_line(struct haproxy *hap, const struct hap_line *line)
{
	import_report(hap->import, &line->at, FINDING_ERROR,
		      "a health check has one request, and expects a status or a text; see "
		      "`pools[].health_check`");
}

static void set_check_header(json_t *http, const char *name, const char *value)
{
	if (strcasecmp(name, "Host") == 0)
		tree_set_text(http, "host", value);
	else if (strcasecmp(name, "Connection") != 0)
		tree_set_entry(http, "headers", name, value);
}

static bool read_check_request(const char *const *args, json_t *http)
{
	for (; args[0] && args[1]; args += 2) {
		if (hap_is(args[0], "hdr") && args[2] && !strchr(args[2], '%')) {
			set_check_header(http, args[1], args[2]);
			args++;
		} else if (word_list_has("meth uri", args[0])) {
			tree_set_text(http, args[0][0] == 'm' ? "method" : "path", args[1]);
		} else if (!word_list_has("ver comment", args[0])) {
			return false;
		}
	}
	return !args[0];
}

/* Lists the statuses as ranges. */
static bool expect_statuses(struct import *import, const char *regex, bool is_negated, json_t *http)
{
	regex_t compiled;
	unsigned first = 0;

	/* Counted repetition can take the C library unlimited time and memory. */
	if (strlen(regex) > 64 || strpbrk(regex, "{\\+*") ||
	    regcomp(&compiled, regex, REG_EXTENDED | REG_NOSUB))
		return false;
	for (unsigned status = 200; status <= 600 && import_step(import, 1); status++) {
		bool passes =
			status < 600 && !regexec(&compiled, import_printf(import, "%u", status), 0,
						 NULL, 0) != is_negated;
		if (!passes && first)
			tree_append_text(http, "expect",
					 first == status - 1 ? import_printf(import, "%u", first)
							     : import_printf(import, "%u-%u", first,
									     status - 1));
		first = !passes ? 0 : first ? first : status;
	}
	regfree(&compiled);
	return tree_get(http, "expect") != NULL;
}

static bool read_check_expectation(struct import *import, const char *const *args, json_t *http)
{
	bool is_negated = hap_is(args[0], "!");

	args += is_negated;
	if (!args[0] || !args[1] || args[2] ||
	    tree_get(http, hap_is(args[0], "string") ? "body" : "expect"))
		return false;
	if (hap_is(args[0], "rstatus") ||
	    (hap_is(args[0], "status") && is_negated && !strpbrk(args[1], ",-")))
		return expect_statuses(import, args[1], is_negated, http);
	if (hap_is(args[0], "string"))
		tree_set_text(http, "body", args[1]);
	struct span rest = span_str(args[1]), status;
	while (hap_is(args[0], "status") && span_cut(&rest, ',', &status))
		tree_append_text(http, "expect", import_copy(import, status));
	return !is_negated && word_list_has("status string", args[0]);
}

static bool is_plain_check_line(const char *const *args)
{
	return hap_is(args[0], "comment") || (hap_is(args[0], "connect") && !args[1]);
}

static bool read_http_check_line(struct import *import, const char *const *args, json_t *http,
				 size_t *n_requests)
{
	if (hap_is(args[0], "send"))
		return ++*n_requests == 1 && read_check_request(args + 1, http);
	if (hap_is(args[0], "expect"))
		return read_check_expectation(import, args + 1, http);
	return is_plain_check_line(args) ||
	       (hap_is(args[0], "connect") && hap_is(args[1], "ssl") && !args[2]);
}

/* `http-check connect ssl` in a backend whose requests do not use TLS. */
static bool check_needs_own_tls(struct haproxy *hap, const struct hap_section *backend,
				const json_t *pool)
{
	HAP_EACH (line, backend, "http-check") {
		if (hap_is(line->at.args[0], "connect") && hap_is(line->at.args[1], "ssl") &&
		    !tree_get(pool, "tls")) {
			import_report(hap->import, &line->at, FINDING_WARNING,
				      "a health check uses TLS only if requests do, so this one "
				      "just connects");
			return true;
		}
	}
	return false;
}

static json_t *http_check_of(struct haproxy *hap, const struct hap_section *backend,
			     const struct directive *option)
{
	const char *const *args = option->args;
	json_t *http = TREE_OF("method", option->n_args > 1 ? args[0] : "OPTIONS", "path",
			       args[option->n_args > 1]);
	struct span rest = span_str(option->n_args > 2 ? args[2] : ""), header, name;
	size_t n_requests = 0;

	/* Headers used to be written after the version. */
	while (span_cut(&rest, '\n', &header)) {
		header = span_first(header, span_find(header, '\r'));
		if (span_cut(&header, ':', &name) && header.at)
			set_check_header(http, import_copy(hap->import, name),
					 import_copy(hap->import, span_trim(header)));
	}
	HAP_EACH (line, backend, "http-check") {
		if (!read_http_check_line(hap->import, line->at.args, http, &n_requests))
			refuse_check_line(hap, line);
	}
	if (tree_get(http, "body") && !tree_get(http, "expect"))
		tree_append_text(http, "expect", "200-599");
	if (hap_is(tree_text(http, "method"), "GET"))
		(void)json_object_del(http, "method");
	return http;
}

static json_t *tcp_check_of(struct haproxy *hap, const struct hap_section *backend, json_t *check)
{
	json_t *tcp = json_object();

	HAP_EACH (line, backend, "tcp-check") {
		const char *const *args = line->at.args;
		if (hap_is(args[0], "send") && !json_object_size(tcp))
			tree_set_text(tcp, "send", args[1]);
		else if (hap_is(args[0], "expect") && hap_is(args[1], "string") &&
			 !tree_get(tcp, "expect"))
			tree_set_text(tcp, "expect", args[2]);
		else if (hap_is(args[0], "connect") && hap_is(args[1], "port") &&
			 line->at.n_args == 3 && !tree_get(check, "port"))
			tree_set_text(check, "port", args[2]);
		else if (!is_plain_check_line(args))
			refuse_check_line(hap, line);
	}
	return tcp;
}

void hap_complete_health_check(struct haproxy *hap, const struct hap_section *backend, json_t *pool)
{
	const struct hap_line *option = hap_setting(backend, "check");
	json_t *check = tree_get(pool, "health_check");
	bool connects_only = json_object_del(check, "connect_only") == 0 ||
			     check_needs_own_tls(hap, backend, pool);
	const char *name = option && !connects_only ? option->at.name : "";
	const char *kind = tree_get(check, "tls") ? "tls" : "tcp";
	const struct hap_line *timeout = hap_setting(backend, "timeout check");

	(void)json_object_del(check, kind);
	if (hap_is(name, "option httpchk"))
		tree_set(check, "http", http_check_of(hap, backend, &option->at));
	else if (hap_is(name, "option redis-check"))
		tree_set(check, kind, TREE_OF("send", "PING\r\n", "expect", "+PONG"));
	else
		tree_set(check, kind,
			 tcp_check_of(hap, hap_is(name, "option tcp-check") ? backend : NULL,
				      check));
	tree_set_text(check, "timeout", hap_timeout(hap, timeout, HAP_MINUTE_MS));
	/* HAProxy's default is the interval. */
	if (!timeout && tree_get(check, "interval")) {
		uint64_t ms = hap_time_ms(hap, &backend->at, tree_text(check, "interval"));
		tree_set_text(check, "timeout",
			      import_value_duration(hap->import, MIN(ms, (uint64_t)HAP_MINUTE_MS)));
	}
}

void hap_share_check_port(json_t *pool)
{
	json_t *origins = tree_get(pool, "origins");
	json_t *port = tree_get(json_array_get(origins, 0), "check_port");

	JSON_EACH (origin, origins) {
		if (!json_equal(port, tree_get(origin, "check_port")))
			return;
	}
	tree_set(pool, "health_check.port", json_incref(port));
	JSON_EACH (origin, origins)
		(void)json_object_del(origin, "check_port");
}

/* HAProxy checks another port or address without TLS and the PROXY header, unless told otherwise.
 * The edge's HTTP checks connect as its requests do. */
void hap_set_check_transport(struct hap_flow *flow, json_t *options, json_t *settings)
{
	const struct hap_line *option = hap_setting(flow->backend, "check");
	bool is_http = option && hap_is(option->at.name, "option httpchk");
	bool is_elsewhere = tree_get(options, "port") || tree_get(options, "addr");
	bool has_tls = tree_get(options, "ssl"), has_proxy = tree_get(settings, "proxy_protocol");
	bool wants_tls = tree_get(options, "check-ssl") ||
			 (has_tls && !is_elsewhere && !tree_get(options, "no-check-ssl"));

	tree_set(settings, has_tls && wants_tls ? "health_check.tls" : "health_check.tcp",
		 json_object());
	if (wants_tls != has_tls && (wants_tls || is_http)) {
		hap_warn(flow, "only one of the requests and the health check uses TLS, so the "
			       "check just opens a connection");
		tree_set_text(settings, "health_check.connect_only", "true");
	}
	if (has_proxy != (tree_get(options, "check-send-proxy") || (has_proxy && !is_elsewhere)))
		hap_warn(flow, "the health check sends a PROXY header exactly if requests do; make "
			       "sure that the checked port accepts this");
}
