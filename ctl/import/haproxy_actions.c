/* SPDX-License-Identifier: Apache-2.0
 *
 * haproxy_actions: what one rule does to a route, and what a backend adds to it.
 */
#include "ctl/import/haproxy.h"
#include "ctl/import/import_alt_svc.h"

/* NULL: an error. */
static const char *format_text(struct hap_flow *flow, const char *format, enum hap_format_use use)
{
	struct hap_sample sample;

	if (!format)
		hap_error(flow, "an argument is missing", "add it");
	return format && hap_format(flow, format, use, &sample) ? sample.text : NULL;
}

/* NULL marks the value as untranslated. */
static void store_value(struct hap_flow *flow, const char *key, const char *text)
{
	(void)json_object_set_new_nocheck(flow->values, key,
					  text ? json_string_nocheck(text) : json_null());
}

static void add_response_header(struct hap_flow *flow, const char *name, const char *value)
{
	tree_add_header_rule(
		flow->route, "response_headers",
		(struct tree_header_rule){ .op = "add", .name = name, .value = value });
}

/* ---- error pages ---- */

/* An errorfile is a whole response. Returns its `status`, `content_type` and `body`, or NULL. */
static json_t *read_errorfile(struct haproxy *hap, const struct directive *at, const char *path)
{
	struct import *import = hap->import;
	const char *text = path ? hap_file(hap, at, path, FINDING_WARNING) : NULL;
	struct span rest = span_str(text), line, name;

	if (!text || !span_cut(&rest, '\n', &line))
		return NULL;
	if (!import_source_is_text(span_str(text)) || !hap_after(text, "HTTP/1.") ||
	    line.len < 12) {
		import_report(import, at, FINDING_ERROR,
			      "%.200s is not an HTTP response in UTF-8; use `error_pages`", path);
		return NULL;
	}
	json_t *page = TREE_OF("status", import_copy(import, span_first(span_from(line, 9), 3)));
	while (span_cut(&rest, '\n', &line) && line.len > 1 && span_cut(&line, ':', &name)) {
		const char *header = import_copy(import, name);
		line = span_trim(span_first(line, span_find(line, '\r')));
		if (strcasecmp(header, "Content-Type") == 0)
			tree_set_text(page, "content_type", import_copy(import, line));
		else if (!word_list_has("Connection Content-Length Cache-Control", header))
			import_report(import, at, FINDING_WARNING,
				      "the page is sent without its %.60s header", header);
	}
	tree_set_text(page, "body", import_value_literal(import, import_copy(import, rest)));
	return page;
}

static void collect_errorfiles(struct haproxy *hap, const struct hap_section *section,
			       const char *const *statuses, json_t *pages)
{
	HAP_EACH (line, section, "errorfile") {
		const char *const *args = line->at.args;
		if (!args[0] || !import_step(hap->import, 1))
			continue;
		if (hap_is(line->at.name, "errorfiles")) {
			const struct hap_section *named =
				hap_section_find(hap, "http-errors", args[0]);
			if (!named)
				import_report(hap->import, &line->at, FINDING_ERROR,
					      "there is no `http-errors %.60s`; add it", args[0]);
			collect_errorfiles(hap, named, args + 1, pages);
		} else if (!statuses || !statuses[0] || hap_has_word(statuses, args[0])) {
			json_t *page = read_errorfile(hap, &line->at, args[1]);
			if (page)
				(void)json_object_set_new(pages, args[0], page);
		}
	}
}

/* The pages by status. */
static json_t *flow_errorfiles(struct hap_flow *flow)
{
	json_t *pages = json_object();

	collect_errorfiles(flow->hap, flow->frontend, NULL, pages);
	collect_errorfiles(flow->hap, flow->backend, NULL, pages);
	return pages;
}

static void add_error_pages(struct hap_flow *flow)
{
	CLEANUP(json_drop) json_t *pages = flow_errorfiles(flow);
	const char *status;
	json_t *page;

	json_object_foreach (pages, status, page) {
		if (status[0] < '4')
			continue;
		if (!hap_is(tree_text(page, "status"), status))
			import_report(
				flow->hap->import, &flow->backend->at, FINDING_WARNING,
				"the errorfile for %s is sent with that status, not with its own",
				status);
		tree_set(page, "status", json_pack("[s]", status));
		/* A failed connection, which HAProxy answers with 503, gets 502. */
		if (hap_is(status, "503") && !json_object_get(pages, "502"))
			tree_append_text(page, "status", "502");
		tree_append(flow->route, "error_pages", json_incref(page));
	}
}

/* Takes `value`. What was meant for the origin no longer matters. */
static void answer_locally(struct hap_flow *flow, const char *key, json_t *value)
{
	json_t *guards = json_incref(tree_get(flow->route, "guards"));

	(void)json_object_clear(flow->route);
	tree_set(flow->route, "guards", guards);
	tree_set(flow->route, key, value);
	flow->source = flow->at;
}

void hap_respond(struct hap_flow *flow, const char *status)
{
	CLEANUP(json_drop) json_t *pages = flow_errorfiles(flow);
	json_t *page = json_incref(json_object_get(pages, status));

	answer_locally(flow, "respond", page ? page : TREE_OF("status", status));
}

/* ---- responses ---- */

const char *hap_deny_status(const struct hap_rule *rule)
{
	const char *status = hap_word_after(rule->args, "deny_status");

	if (!status)
		status = hap_word_after(rule->args, "status");
	if (status)
		return status;
	return hap_is(rule->action, "return")   ? "200"
	       : hap_is(rule->action, "tarpit") ? "500"
						: "403";
}

static const char *reply_body(struct hap_flow *flow, const char *kind, const char *argument)
{
	const char *text = strstr(kind, "file")
				   ? hap_file(flow->hap, flow->at, argument, FINDING_ERROR)
				   : argument;

	if (text && !import_source_is_text(span_str(text))) {
		hap_error(flow, argument, "it is not UTF-8 text; serve it with `files`");
		return NULL;
	}
	if (!text)
		return NULL;
	return hap_after(kind, "lf-") ? format_text(flow, text, HAP_FOR_OUTPUT)
				      : import_value_literal(flow->hap->import, text);
}

/* Returns how many words it has used, or 0 after an error. */
static size_t read_reply_option(struct hap_flow *flow, const char *const *args)
{
	const char *text = args[1];

	if (hap_is(args[0], "default-errorfiles"))
		return 1;
	if (text && word_list_has("string lf-string file lf-file", args[0])) {
		tree_set_text(flow->route, "respond.body", text = reply_body(flow, args[0], text));
	} else if (text && hap_is(args[0], "content-type")) {
		tree_set_text(flow->route, "respond.content_type", text);
	} else if (text && hap_is(args[0], "errorfile")) {
		tree_set(flow->route, "respond", read_errorfile(flow->hap, flow->at, text));
	} else if (text && hap_is(args[0], "hdr")) {
		add_response_header(flow, args[1],
				    text = format_text(flow, args[2], HAP_FOR_OUTPUT));
		return text ? 3 : 0;
	} else if (!text || !word_list_has("status deny_status", args[0])) {
		return hap_error(flow, args[0],
				 "it is not translated; use `status`, `content-type`, "
				 "`string`, `file` or `hdr`");
	}
	return text ? 2 : 0;
}

static bool act_reply(struct hap_flow *flow, const struct hap_rule *rule)
{
	const char *status = hap_deny_status(rule);

	if (hap_is(rule->action, "deny") || hap_has_word(rule->args, "default-errorfiles"))
		hap_respond(flow, status);
	else
		answer_locally(flow, "respond", TREE_OF("status", status));
	size_t n = 1;
	for (const char *const *args = rule->args; n && *args; args += n)
		n = read_reply_option(flow, args);
	return n > 0;
}

static bool act_drop(struct hap_flow *flow, const struct hap_rule *rule)
{
	const char *action = hap_is(rule->action, "tarpit") ? "tarpit" : "drop";
	const struct hap_line *delay = hap_setting(flow->owner, "timeout tarpit");

	answer_locally(flow, "respond", TREE_OF("status", "403"));
	if (flow->is_tcp)
		return true;
	json_t *guard = json_object();
	json_t *access = tree_append(guard, "access", TREE_OF("name", "all", "action", action));
	if (hap_is(action, "tarpit")) {
		tree_set_text(
			access, "tarpit_delay",
			hap_timeout(flow->hap,
				    delay ? delay : hap_setting(flow->owner, "timeout connect"),
				    10ULL * HAP_MINUTE_MS));
		if (!hap_is(hap_deny_status(rule), "403"))
			hap_warn(flow, "the edge's tarpit ends with status 403");
	}
	hap_add_guard(flow, action, guard);
	return true;
}

static bool act_page(struct hap_flow *flow, const struct hap_rule *rule)
{
	if (hap_is(rule->action, "monitor-uri")) {
		hap_respond(flow, "200");
		return true;
	}
	if (hap_is(rule->action, "use-service") && !hap_is(rule->args[0], "prometheus-exporter"))
		return hap_error(flow, rule->action, "the edge runs no services; proxy to one");
	hap_warn(flow, "this page answers 404; `admin.listen` serves the dashboard and /metrics");
	answer_locally(flow, "respond", TREE_OF("status", "404"));
	return true;
}

static const char *redirect_location(struct hap_flow *flow, const char *const *args)
{
	struct import *import = flow->hap->import;
	const char *kind = hap_word_after(args, "location") ? "location"
			   : hap_word_after(args, "prefix") ? "prefix"
							    : "scheme";
	const char *start = hap_word_after(args, kind);
	const char *rest = hap_has_word(args, "drop-query") ? hap_path(flow) : hap_target(flow);

	/* Only `http-request redirect` takes a log format. */
	start = start && hap_is(flow->at->name, "redirect")
			? import_value_literal(import, start)
			: format_text(flow, start, HAP_FOR_OUTPUT);
	if (!start || hap_is(kind, "location"))
		return start;
	if (hap_has_word(args, "append-slash"))
		rest = hap_replace(flow, rest, "^(.*[^/])$", "$1/");
	if (hap_is(kind, "prefix"))
		return import_value_join(import, hap_is(start, "/") ? "" : start, rest);
	const char *host = format_text(flow, "://%[req.hdr(host)]", HAP_FOR_OUTPUT);
	return host ? import_value_join(import, import_value_join(import, start, host), rest)
		    : NULL;
}

static bool act_redirect(struct hap_flow *flow, const struct hap_rule *rule)
{
	struct import *import = flow->hap->import;
	const char *location = redirect_location(flow, rule->args);
	const char *code = hap_word_after(rule->args, "code");

	answer_locally(flow, "redirect", TREE_OF("location", location, "status", code));
	if (!code || !word_list_has("301 308", code))
		add_response_header(flow, "Cache-Control", "no-cache");
	for (const char *const *args = rule->args; *args; args++) {
		if (word_list_has("drop-query append-slash", *args))
			continue;
		if (!args[1] ||
		    !word_list_has("location prefix scheme code set-cookie clear-cookie", *args))
			return hap_error(flow, *args, "it is not translated; remove it");
		if (strstr(*args++, "-cookie"))
			add_response_header(
				flow, "Set-Cookie",
				import_printf(import, "%s; path=/;%s",
					      import_value_literal(import, *args),
					      hap_is(args[-1], "set-cookie") ? "" : " Max-Age=0;"));
	}
	return location != NULL;
}

/* ---- headers ---- */

/* `$scheme` lets the routes for HTTP and HTTPS become one. */
static const char *generalize_scheme(struct hap_flow *flow, const char *name, const char *value)
{
	const struct hap_term *secure = hap_text_is(
		flow->hap->import, (struct hap_sample){ .text = "$scheme" }, HAP_STR, "https");

	if (secure && secure->literals && strcasecmp(name, "X-Forwarded-Proto") == 0 &&
	    (hap_is(value, "https") || hap_is(value, "http")) &&
	    !hap_is_possible(flow, secure->literals->test, hap_is(value, "https")))
		return "$scheme";
	return value;
}

/* The value of a header that is about to be replaced, or NULL after an error. */
static const char *present_header(struct hap_flow *flow, const char *name)
{
	if (strcasecmp(name, "Set-Cookie") == 0) {
		hap_error(flow, name,
			  "the edge does not rewrite cookies by regular expression; use `cookies`, "
			  "`rewrite.cookie_paths` or `rewrite.cookie_domains`");
		return NULL;
	}
	if (!word_list_has("Host Location", name))
		hap_warn(flow,
			 "the header's first line is read as a whole, and replaces all of its "
			 "lines");
	return format_text(flow,
			   import_printf(flow->hap->import, "%%[%s.fhdr(%s)]",
					 flow->is_response ? "res" : "req", name),
			   HAP_FOR_OUTPUT);
}

static const char *replaced_header(struct hap_flow *flow, const struct hap_rule *rule)
{
	const char *replacement = format_text(flow, rule->args[2], HAP_FOR_REPLACEMENT);
	const char *present = replacement ? present_header(flow, rule->args[0]) : NULL;

	if (!present)
		return NULL;
	/* A missing header stays missing. */
	return hap_replace(flow, present,
			   rule->args[1][0] == '^' && !strchr("(.", rule->args[1][1])
				   ? rule->args[1]
				   : import_printf(flow->hap->import, "(?!^$)%s", rule->args[1]),
			   replacement);
}

/* The value that the rule gives the header: "" removes it, and NULL follows an error. */
static const char *changed_header(struct hap_flow *flow, const struct hap_rule *rule, bool adds)
{
	const char *name = rule->args[0], *value = "";

	if (hap_after(rule->action, "replace-"))
		value = replaced_header(flow, rule);
	else if (!hap_is(rule->action, "del-header"))
		value = generalize_scheme(flow, name,
					  format_text(flow, rule->args[1], HAP_FOR_OUTPUT));
	if (!value || !rule->only_if)
		return value;
	const char *unchanged = adds ? "" : present_header(flow, name);
	return unchanged ? hap_choose(flow, rule->only_if, value, unchanged) : NULL;
}

static bool act_header(struct hap_flow *flow, const struct hap_rule *rule)
{
	const char *name = rule->args[0],
		   *method = name ? hap_word_after(rule->args + 1, "-m") : NULL;
	struct tree_header_rule change = { .op = "set", .name = name, .source = rule->source };

	if (!name || (method && (rule->only_if || !word_list_has("str beg", method))))
		return hap_error(flow, rule->action,
				 "expected a name, and no method except `-m beg` without a "
				 "test of the response");
	if (word_list_has("Connection Keep-Alive Proxy-Connection Upgrade", name)) {
		if (!flow->is_response && word_list_has("Connection Upgrade", name) &&
		    (hap_is(rule->action, "del-header") || hap_has_word(rule->args, "close")))
			tree_set(flow->route, "proxy.upgrade", json_array());
		hap_warn(flow, "the edge manages this header; removing Upgrade or Connection, or "
			       "setting `close`, only disables WebSocket");
		return true;
	}
	const char *key = hap_header_key(flow, name);
	bool adds = hap_is(rule->action, "add-header") &&
		    !hap_is(json_string_value(json_object_get(flow->values, key)), "");
	change.value = changed_header(flow, rule, adds);
	store_value(flow, key, adds ? NULL : change.value);
	if (flow->is_response &&
	    (!change.value ||
	     import_http3_replaces_header(flow->hap->import, flow->at, name, change.value)))
		return true;
	/* After an error, the client's header must not pass for the proxy's. */
	if (!change.value || (!change.value[0] && !adds))
		change.op = "remove";
	else if (adds)
		change.op = "add";
	if (hap_is(method, "beg")) {
		change.name = import_printf(flow->hap->import, "%s*", name);
		tree_append_text(flow->values, "removed", key);
	}
	tree_add_header_rule(flow->route,
			     flow->is_response ? "response_headers" : "request_headers", change);
	return true;
}

/* ---- the URL, variables and settings ---- */

static bool act_rewrite(struct hap_flow *flow, const struct hap_rule *rule)
{
	bool replaces = hap_after(rule->action, "replace-") != NULL;
	const char *part = strchr(rule->action, '-') + 1;
	const char *text = format_text(flow, rule->args[replaces],
				       replaces ? HAP_FOR_REPLACEMENT : HAP_FOR_OUTPUT);

	if (!text)
		return false;
	if (word_list_has("path query", part)) {
		store_value(flow, part,
			    replaces ? hap_replace(flow, hap_path(flow), rule->args[0], text)
				     : text);
		return true;
	}
	if (strstr(text, "://"))
		return hap_error(flow, rule->action, "set the path and the Host header separately");
	if (replaces)
		text = hap_replace(flow, hap_target(flow), rule->args[0], text);
	if (!strpbrk(text, "$?")) {
		store_value(flow, "path", text);
		store_value(flow, "query", "");
		return true;
	}
	store_value(flow, "path", hap_replace(flow, text, "^([^?]*)", "$1"));
	store_value(flow, "query", hap_replace(flow, text, "^[^?]*[?]?(.*)", "$1"));
	return true;
}

static bool act_variable(struct hap_flow *flow, const struct hap_rule *rule)
{
	struct import *import = flow->hap->import;
	const char *name = strchr(rule->action, '('), *format = rule->args[0];
	struct hap_sample value;

	if (!name || !format || strchr(name, ','))
		return hap_error(flow, rule->action,
				 "expected one name in parentheses, and a value");
	if (!hap_after(rule->action, "set-var-fmt"))
		format = import_printf(import, "%%[%s]", format);
	const char *key = import_printf(import, "var %.*s", (int)strcspn(name + 1, ")"), name + 1);
	const char *before = json_string_value(json_object_get(flow->values, key));
	if (!hap_format(flow, format, HAP_FOR_COMPARISON, &value)) {
		store_value(flow, key, NULL);
		return true;
	}
	/* A sample without a value leaves the variable unchanged. */
	if (before && value.text[0] == '$' && format != rule->args[0])
		value.text =
			hap_replace(flow, value.text, "^$", before + strspn(before, HAP_LOWERED));
	store_value(flow, key,
		    import_value_join(import, value.ignores_case ? HAP_LOWERED : "", value.text));
	return true;
}

/* Only the first rule for a counter takes effect. */
static bool act_track(struct hap_flow *flow, const struct hap_rule *rule)
{
	struct import *import = flow->hap->import;
	const char *key = import_printf(import, "track %s", rule->action + strlen("track-sc"));
	const char *table = hap_word_after(rule->args, "table");
	const char *text = format_text(
		flow, rule->args[0] ? import_printf(import, "%%[%s]", rule->args[0]) : NULL,
		HAP_FOR_OUTPUT);

	if (text && !json_object_get(flow->values, key))
		(void)json_object_set_new(
			flow->values, key,
			TREE_OF("key", text, "table", table ? table : flow->owner->name));
	return text != NULL;
}

static bool act_cache(struct hap_flow *flow, const struct hap_rule *rule)
{
	struct import *import = flow->hap->import;
	const struct hap_section *cache = hap_section_find(flow->hap, "cache", rule->args[0]);
	const char *size = hap_value(cache, "total-max-size");

	if (!size)
		return hap_error(flow, rule->action,
				 "expected a `cache` section with `total-max-size`");
	json_t *store = import_config_node(import, &cache->at);
	tree_set_text(store, "memory", import_printf(import, "%sMiB", size));
	/* `valid` would also store responses without a validator, which HAProxy does not. */
	json_t *settings = tree_set(
		flow->route, "cache",
		TREE_OF("store", import_config_add_named(import, "stores", cache->name, store),

			"max_object", hap_value(cache, "max-object-size"), "stale_if_error", "0s",
			"status_header", "false"));
	tree_set(settings, "targets", json_array());
	tree_append_text(settings, "bypass", "$header_authorization");
	tree_append_text(settings, "no_store", "$header_authorization");

	import_report(import, &cache->at, FINDING_WARNING,
		      "the edge stores the responses that state a lifetime, for that long, even "
		      "with Vary or a status other than 200; `cache.valid` adds the others");
	return true;
}

bool hap_act(struct hap_flow *flow, const struct hap_rule *rule)
{
	static const struct {
		const char *names;
		bool (*act)(struct hap_flow *flow, const struct hap_rule *rule);
		bool takes_responses, takes_connections;
	} actions[] = {
		{ "set-header add-header del-header replace-header replace-value", act_header, true,
		  false },
		{ "set-var set-var-fmt", act_variable, true, true },
		{ "reject silent-drop", act_drop, false, true },
		{ "track-sc0 track-sc1 track-sc2", act_track, false, true },
		{ "tarpit", act_drop, false, false },
		{ "deny return", act_reply, false, false },
		{ "redirect", act_redirect, false, false },
		{ "stats monitor-uri use-service", act_page, false, false },
		{ "set-path replace-path set-query set-uri replace-uri set-pathq replace-pathq",
		  act_rewrite, false, false },
		{ "cache-use", act_cache, false, false },

	};
	const char *name =
		import_copy(flow->hap->import, span_of(rule->action, strcspn(rule->action, "(")));

	for (size_t i = 0; i < ARRAY_LEN(actions); i++) {
		if (word_list_has(actions[i].names, name) &&
		    (actions[i].takes_responses || !flow->is_response) &&
		    (actions[i].takes_connections || !flow->is_tcp))
			return actions[i].act(flow, rule);
	}
	if (hap_is(name, "auth"))
		return hap_error(flow, name, "add `unless { http_auth(USERLIST) }`");
	return name[0] && hap_error(flow, name, "it is translated only in `http-request` rules");
}

/* ---- forwarding ---- */

static const struct hap_line *either_setting(const struct hap_flow *flow, const char *group)
{
	const struct hap_line *line = hap_setting(flow->backend, group);

	return line ? line : hap_setting(flow->frontend, group);
}

static void add_forwarding_headers(struct hap_flow *flow)
{
	struct import *import = flow->hap->import;
	const struct hap_line *line = either_setting(flow, "option forwardfor");
	const char *id = hap_value(flow->frontend, "unique-id-header");
	const char *name = line ? hap_word_after(line->at.args, "header") : NULL;

	if (id && hap_setting(flow->frontend, "unique-id-format")) {
		tree_set_text(import->config, "forwarded.request_id", "true");
		tree_set_text(import->config, "forwarded.request_id_header", id);
	}
	if (!line)
		return;
	if (hap_has_word(line->at.args, "except") || hap_has_word(line->at.args, "if-none"))
		import_report(
			import, &line->at, FINDING_WARNING,
			"the header is sent for every client; to keep the header of a proxy in "
			"front, list that proxy in `forwarded.trusted`");
	else if (!name)
		import_report_forwarded_for(import, &line->at);
	tree_add_header_rule(flow->route, "request_headers",
			     (struct tree_header_rule){ .op = "add",
							.name = name ? name : "X-Forwarded-For",
							.value = "$client_address" });
}

static void add_route_timeouts(struct hap_flow *flow)
{
	const char *server =
		hap_timeout(flow->hap, hap_setting(flow->backend, "timeout server"), HAP_DAY_MS);
	const char *tunnel =
		hap_timeout(flow->hap, hap_setting(flow->backend, "timeout tunnel"), HAP_WEEK_MS);
	const char *client =
		hap_timeout(flow->hap, hap_setting(flow->frontend, "timeout client"), HAP_DAY_MS);

	(void)json_object_update_new(flow->route,
				     TREE_OF("timeouts.send", server, "timeouts.first_byte", server,
					     "timeouts.read", server, "timeouts.client_body",
					     client, "timeouts.client_write", client,
					     "timeouts.tunnel_idle", tunnel));
}

static void add_compression(struct hap_flow *flow)
{
	const struct hap_line *algorithms = either_setting(flow, "compression algo");
	const struct hap_line *types = either_setting(flow, "compression type");

	if (!algorithms)
		return;
	if (!hap_has_word(algorithms->at.args, "gzip")) {
		import_report(
			flow->hap->import, &algorithms->at, FINDING_WARNING,
			"responses are not compressed, because the edge has no deflate; add gzip");
		return;
	}
	tree_append_text(flow->route, "compress.encodings", "gzip");
	for (size_t i = 0; i < (types ? types->at.n_args : 1); i++) {
		const char *type = types ? types->at.args[i] : "*";
		/* HAProxy compares only the start of a type, as in `text/`. */
		if (span_ends(span_str(type), SPAN_LIT("/")))
			type = import_printf(flow->hap->import, "%s*", type);
		tree_append_text(flow->route, "compress.types", type);
	}
	tree_set_text(flow->route, "compress.min_size", "1B");
}

/* The edge decides by the origin's own headers, before it applies any response rule. */
static bool prevents_caching(const struct hap_line *line)
{
	const char *const *args = line->at.args;

	if (hap_is(args[0], "cache-store"))
		return line->at.n_args > 2;
	if (line->at.n_args < 3 || hap_is(args[0], "del-header"))
		return false;
	return strcasecmp(args[1], "Cache-Control") == 0 &&
	       (strcasestr(args[2], "private") || strcasestr(args[2], "no-"));
}

static bool route_stores_responses(struct hap_flow *flow)
{
	for (size_t i = 0; i < 2; i++) {
		HAP_EACH (line, i ? flow->frontend : flow->backend, "http-response") {
			if (!import_step(flow->hap->import, 1) || prevents_caching(line)) {
				import_report(
					flow->hap->import, &line->at, FINDING_ERROR,
					"a rule that limits `cache-store` is not translated; put a "
					"condition on `cache-use`, or use `cache.no_store`");
				return false;
			}
			if (hap_is(line->at.args[0], "cache-store"))
				return true;
		}
	}
	return false;
}

void hap_forward(struct hap_flow *flow)
{
	const char *pool = hap_pool(flow), *path = hap_path(flow);

	if (!pool) {
		hap_respond(flow, "503");
		return;
	}
	tree_set_text(flow->route, "proxy.pool", pool);
	flow->frontend->forwards = flow->backend->forwards = true;
	if (flow->is_tcp)
		return;
	tree_set_text(flow->route, "rewrite.path", hap_is(path, "$path") ? NULL : path);
	tree_set(flow->route, "rewrite.query.replace",
		 json_incref(json_object_get(flow->values, "query")));
	tree_set_text(flow->route, "rewrite.redirects", "false");
	if (tree_get(flow->route, "cache") && !route_stores_responses(flow))
		(void)json_object_del(flow->route, "cache");
	add_forwarding_headers(flow);
	add_route_timeouts(flow);
	add_compression(flow);
	add_error_pages(flow);
}
