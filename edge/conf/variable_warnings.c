/* SPDX-License-Identifier: Apache-2.0
 *
 * variable_warnings: checks templates for unknown, misspelt and always empty variables.
 * Misspellings are nginx's names, and names that end at a hyphen or a dot. A compiled template no
 * longer shows its braces, so those checks read the text.
 */
#include <ctype.h>
#include <stdio.h>

#include "core/base/obj.h"
#include "edge/conf/conf_priv.h"
#include "edge/log/variables.h"
#include "edge/route/map.h"

enum { NAME_BYTES = 128 };

/* ---- nginx's variables ---- */

/* A name that ends with "_" is a prefix. The first match wins. */
/* clang-format off */
static const struct {
	const char *nginx, *meridian;
} renamed[] = {
	{ "remote_addr", "client_address" },      { "binary_remote_addr", "client_address" },
	{ "remote_port", "client_port" },         { "remote_user", "user" },
	{ "realip_remote_addr", "peer_address" }, { "proxy_protocol_addr", "client_address" },
	{ "server_addr", "server_ip" },           { "server_name", "host" },
	{ "server_protocol", "version" },         { "hostname", "node" },
	{ "http_host", "authority" },             { "request_method", "method" },
	{ "request_uri", "target" },              { "request", "method $target $version" },
	{ "uri", "normalized_path" },             { "document_uri", "normalized_path" },
	{ "args", "query" },                      { "time_local", "time_log" },
	{ "time_iso8601", "time" },               { "request_time", "duration_s" },
	{ "body_bytes_sent", "response_body_bytes" }, { "bytes_sent", "response_body_bytes" },
	{ "request_length", "request_body_bytes" },   { "content_length", "header_content_length" },
	{ "content_type", "header_content_type" },    { "upstream_addr", "origin" },
	{ "upstream_status", "status" },          { "upstream_cache_status", "cache_status" },
	{ "upstream_response_time", "duration_s" },   { "upstream_header_time", "first_byte_s" },
	{ "msec", "time_unix" },                  { "escaped_request_uri", "url_encoded" },
	{ "ssl_protocol", "tls_version" },        { "ssl_cipher", "tls_cipher" },
	{ "ssl_server_name", "tls_server_name" }, { "ssl_client_verify", "tls_client_verify" },
	{ "ssl_client_s_dn", "tls_client_subject" },  { "ssl_client_i_dn", "tls_client_issuer" },
	{ "ssl_client_serial", "tls_client_serial" }, { "ssl_client_fingerprint", "tls_client_fingerprint" },
	{ "http_", "header_" },                   { "arg_", "query_" },
	{ "sent_http_", "response_header_" },     { "upstream_http_", "response_header_" },
	{ "jwt_claim_", "claim_" },
}, unneeded[] = {
	{ "proxy_add_x_forwarded_for", "remove the header; the edge appends to X-Forwarded-For by default" },
	{ "http_upgrade", "remove the header; `proxy.upgrade` controls WebSocket upgrades" },
	{ "connection_upgrade", "remove the header; `proxy.upgrade` controls WebSocket upgrades" },
	{ "https", "use $scheme, which is http or https" },
	{ "proxy_host", "write the origin's host name" },
};
/* clang-format on */

static bool nginx_remedy_find(struct span name, bool has_captures, char *ret_text)
{
	for (size_t i = 0; i < ARRAY_LEN(unneeded); i++) {
		if (span_eq(name, span_str(unneeded[i].nginx)))
			return snprintf(ret_text, NAME_BYTES, "%s", unneeded[i].meridian) > 0;
	}
	for (size_t i = 0; i < ARRAY_LEN(renamed); i++) {
		struct span nginx = span_str(renamed[i].nginx);

		if (span_ends(nginx, SPAN_LIT("_")) ? span_starts(name, nginx)
						    : span_eq(name, nginx))
			return snprintf(ret_text, NAME_BYTES, "use $%s%.*s", renamed[i].meridian,
					SPAN_FMT(span_from(name, nginx.len))) > 0;
	}
	return has_captures && name.len && isdigit(name.at[0]) &&
	       snprintf(
		       ret_text, NAME_BYTES,
		       "use ${capture_%c} for a group of `path.regex`, or \"$$\" for a dollar sign",
		       name.at[0]) > 0;
}

bool unknown_variable_explain(const char *text, const struct regex *regex, bool has_captures,
			      char *error)
{
	CLEANUP(buf_fini) struct buf translated;
	char name[VAR_NAME_BYTES], remedy[NAME_BYTES];

	buf_init(&translated, SIZE_MAX);
	map_groups_translate(regex, span_str(text), &translated);
	if (!var_find_unknown(edge_vars, buf_span(&translated), name) ||
	    !nginx_remedy_find(span_str(name), has_captures, remedy))
		return false;
	return snprintf(error, HEADER_RULES_TEXT, "unknown variable \"$%s\": %s", name, remedy) > 0;
}

/* ---- names that end early ---- */

static size_t variable_word_len(const char *text)
{
	size_t len = 0;

	while (isalnum((unsigned char)text[len]) || text[len] == '_')
		len++;
	return len;
}

static bool variable_has_prefix(struct span name, const char *prefix)
{
	return name.len > strlen(prefix) &&
	       strncasecmp((const char *)name.at, prefix, strlen(prefix)) == 0;
}

/* The punctuation that is usual in the names that the variable looks up. */
static const char *variable_separators(struct span name)
{
	if (span_ieq(name, SPAN_LIT("claim_cognito")) || span_ieq(name, SPAN_LIT("claim_custom")))
		return "-.:";
	if (variable_has_prefix(name, "claim_") || variable_has_prefix(name, "cookie_"))
		return "-.";
	if (variable_has_prefix(name, "header_") || variable_has_prefix(name, "response_header_") ||
	    variable_has_prefix(name, "query_"))
		return "-";
	return "";
}

/* Whether the words at the start of the text end as a host name or a file name does. */
static bool is_host_or_file(const char *text)
{
	static const char *const endings[] = {
		"com",   "net",      "org",  "dev",  "app",  "cloud", "test", "example",
		"local", "internal", "svc",  "html", "json", "xml",   "txt",  "css",
		"png",   "jpg",      "jpeg", "gif",  "webp", "svg",   "pdf",  "php",
		"csv",   "zip",      "mp4",  "yaml", "log",
	};
	struct span last = SPAN_NONE;

	while ((*text == '-' || *text == '.') && variable_word_len(text + 1)) {
		last = *text == '.' ? span_of(text + 1, variable_word_len(text + 1)) : SPAN_NONE;
		text += 1 + variable_word_len(text + 1);
	}
	for (size_t i = 0; i < ARRAY_LEN(endings); i++) {
		if (span_ieq(last, span_str(endings[i])))
			return true;
	}
	return last.len == 2 && !span_ieq(last, SPAN_LIT("id"));
}

/* `is_alone`: the value has nothing but the variable and its tail. */
static bool tail_is_intended(struct span name, const char *tail, bool is_alone)
{
	const char *family = variable_has_prefix(name, "header_") ? "header_" : "response_header_";
	struct span header = span_from(name, strlen(family));

	if (!variable_has_prefix(name, family))
		return is_host_or_file(tail);
	/* An underscore shows that the author knows how to write a header's hyphen. */
	return span_find(header, '_') < header.len && (!is_alone || is_host_or_file(tail));
}

static void variable_tail_warn(struct conf *conf, const char *const *text, struct span name)
{
	const char *separators = variable_separators(name);
	const char *tail = (const char *)name.at + name.len, *end = tail;
	bool keeps_hyphens =
		variable_has_prefix(name, "cookie_") || variable_has_prefix(name, "query_");
	char intended[NAME_BYTES];

	while (*end && strchr(separators, *end) && variable_word_len(end + 1))
		end += 1 + variable_word_len(end + 1);
	if (end == tail || tail_is_intended(name, tail, tail == *text + 1 + name.len && !*end))
		return;
	snprintf(intended, sizeof(intended), "%.*s%.*s", SPAN_FMT(name), (int)(end - tail), tail);
	for (char *at = intended; *at; at++) {
		if (ispunct((unsigned char)*at) && !(*at == '-' && keeps_hyphens))
			*at = '_';
	}
	bool needs_braces = strchr(intended, '-');
	conf_warn(conf, text,
		  "the variable $%.*s ends at \"%c\", so \"%.*s\" is literal text: write $%s%s%s "
		  "for the whole name, or ${%.*s}%.*s to keep the text",
		  SPAN_FMT(name), *tail, (int)(end - tail), tail, needs_braces ? "{" : "", intended,
		  needs_braces ? "}" : "", SPAN_FMT(name), (int)(end - tail), tail);
}

static void variable_names_warn(struct conf *conf, const char *const *text)
{
	for (const char *at = *text; (at = strchr(at, '$')); at += at[1] == '$' ? 2 : 1) {
		struct span name = span_of(at + 1, variable_word_len(at + 1));

		if (span_eq(name, SPAN_LIT("query_string")))
			conf_refuse(conf, text, CONF_AS_WRITTEN,
				    "$query_string is the parameter named \"string\": write $query "
				    "for the whole query, or ${query_string} for that parameter");
		variable_tail_warn(conf, text, name);
	}
}

void template_check(struct conf *conf, const char *const *text)
{
	const struct edge_conf *edge = conf_root(conf);
	struct var_template *template = NULL;
	char reterr[HEADER_RULES_TEXT] = "out of memory";

	if (*text && var_compile(edge_vars, span_str(*text), &template, reterr) < 0) {
		(void)unknown_variable_explain(*text, NULL, true, reterr);
		conf_error(conf, text, "%s", reterr);
	}
	if (template)
		map_names_check(conf, template, text, edge->n_maps);
	var_free(template);
}

static bool variable_is_one_of(struct span name, const char *const *names)
{
	while (*names && !span_eq(name, span_str(*names)))
		names++;
	return *names != NULL;
}

/* The cause and the remedy if the variable is always empty, else NULL. */
static const char *empty_variable_cause(const struct edge_conf *edge, struct span name,
					struct span rest)
{
	static const char *const trace_ids[] = { "trace_id", "span_id", NULL };
	static const char *const framing[] = { "connection", "keep_alive", "proxy_connection", "te",
					       NULL };

	if (span_eq(name, SPAN_LIT("request_id")) && !edge->forwarded.client.request_id)
		return "set `forwarded.request_id: true`";
	if (variable_is_one_of(name, trace_ids) && !edge->tracing.set)
		return "add a `tracing` section";
	if (span_starts(name, SPAN_LIT("tls_client_")) &&
	    !span_eq(name, SPAN_LIT("tls_client_verify")) &&
	    !listeners_summarize(edge).has_client_certificates)
		return "set `tls.client_certificate` on a listener";
	if (!span_eq(name, SPAN_LIT("header_*")))
		return NULL;
	if (span_eq(rest, SPAN_LIT("host")))
		return "use $authority or $host";
	return variable_is_one_of(rest, framing)
		       ? "the edge handles this header itself; remove the variable"
		       : NULL;
}

static void empty_variable_warn(struct conf *conf, const void *place, const struct var_def *def,
				struct span rest, const char *cause)
{
	conf_warn(conf, place, "$%.*s%.*s is always empty here: %s", (int)strcspn(def->name, "*"),
		  def->name, SPAN_FMT(rest), cause);
}

static bool map_mark_used(const struct edge_conf *edge, struct span name)
{
	for (size_t i = 0; i < edge->n_maps; i++) {
		if (span_eq(span_str(edge->maps[i].name), name)) {
			edge->maps[i].is_used = true;
			return true;
		}
	}
	return false;
}

void variables_warn(struct conf *conf, const struct var_template *template, const char *const *text)
{
	const struct edge_conf *edge = conf_root(conf);
	const struct var_def *def;
	struct span rest;

	variable_names_warn(conf, text);
	for (size_t i = 0; (def = var_at(template, i, &rest)); i++) {
		const char *cause = empty_variable_cause(edge, span_str(def->name), rest);

		if (cause)
			empty_variable_warn(conf, text, def, rest, cause);
		if (strcmp(def->name, "map_*") == 0 && !map_mark_used(edge, rest) &&
		    conf_n_errors(conf) == 0)
			conf_refuse(conf, text, "the variable is empty",
				    "this value names a map that is not in `maps`: add it");
	}
}

/* ---- routes ---- */

static bool pattern_has_group(const char *pattern, struct span name)
{
	struct regex *regex = NULL;
	char reterr[REGEX_ERROR_BYTES];

	bool has = pattern && regex_new(span_str(pattern), &regex, reterr) == 0 &&
		   regex_has_group(regex, name);
	regex_free(regex);
	return has;
}

static bool conditions_have_group(const struct match_value_conf *values, size_t n, struct span name)
{
	for (size_t i = 0; i < n; i++) {
		if (!values[i].invert && pattern_has_group(values[i].regex, name))
			return true;
	}
	return false;
}

/* Only the groups of the path have numbers. */
static bool route_has_group(const struct route_conf *route, struct span name)
{
	const struct match_conf *match = &route->match;

	if (pattern_has_group(route->path.regex, name))
		return true;
	return !isdigit(name.at[0]) &&
	       (conditions_have_group(match->headers, match->n_headers, name) ||
		conditions_have_group(match->query, match->n_query, name) ||
		conditions_have_group(match->variables, match->n_variables, name) ||
		conditions_have_group(match->cookies, match->n_cookies, name));
}

enum template_phase { BEFORE_RESPONSE, WITH_RESPONSE };

static void route_template_warn(struct conf *conf, const struct route_conf *route,
				const char *const *text, enum template_phase phase)
{
	static const char *const of_response[] = { "response_header_*",   "status",
						   "cache_status",        "origin",
						   "response_body_bytes", NULL };
	struct var_template *template = NULL;
	const struct var_def *def;
	char reterr[REGEX_ERROR_BYTES];
	struct span rest;

	if (!*text || !strchr(*text, '$') ||
	    var_compile(edge_vars, span_str(*text), &template, reterr) < 0)
		return;
	for (size_t i = 0; (def = var_at(template, i, &rest)); i++) {
		if (strstr(def->name, "capture_*") && !route_has_group(route, rest))
			empty_variable_warn(conf, text, def, rest,
					    "the route has no such group; add it to `path.regex`");
		if (phase == BEFORE_RESPONSE &&
		    variable_is_one_of(span_str(def->name), of_response))
			conf_refuse(conf, text, "the variable is empty",
				    "$%.*s%.*s has no value yet, because this is evaluated before "
				    "the origin responds: use a variable of the request",
				    (int)strcspn(def->name, "*"), def->name, SPAN_FMT(rest));
	}
	var_free(template);
}

static void header_templates_warn(struct conf *conf, const struct route_conf *route,
				  const struct header_rules_conf *headers,
				  enum template_phase phase)
{
	for (size_t i = 0; i < headers->n_set; i++)
		route_template_warn(conf, route, &headers->set[i].value, phase);
	for (size_t i = 0; i < headers->n_append; i++)
		route_template_warn(conf, route, &headers->append[i].value, phase);
	for (size_t i = 0; i < headers->n_add; i++)
		route_template_warn(conf, route, &headers->add[i].value, phase);
	if (headers->next)
		header_templates_warn(conf, route, headers->next, phase);
}

void route_variables_warn(struct conf *conf, const struct route_conf *route)
{
	const char *const *const early[] = {
		&route->rewrite.prefix, &route->rewrite.path,   &route->redirect.location,
		&route->redirect.host,  &route->proxy.split.by, &route->rewrite.query.replace
	};

	for (size_t i = 0; i < ARRAY_LEN(early); i++)
		route_template_warn(conf, route, early[i], BEFORE_RESPONSE);
	for (size_t i = 0; i < route->rewrite.query.n_set; i++)
		route_template_warn(conf, route, &route->rewrite.query.set[i].value,
				    BEFORE_RESPONSE);
	for (size_t i = 0; i < route->cache.n_bypass; i++)
		route_template_warn(conf, route, &route->cache.bypass[i], BEFORE_RESPONSE);
	for (size_t i = 0; i < route->cache.n_no_store; i++)
		route_template_warn(conf, route, &route->cache.no_store[i], BEFORE_RESPONSE);
	for (size_t i = 0; i < route->match.n_variables; i++)
		route_template_warn(conf, route, &route->match.variables[i].name, BEFORE_RESPONSE);
	for (size_t i = 0; i < route->n_error_pages; i++)
		route_template_warn(conf, route, &route->error_pages[i].body, WITH_RESPONSE);
	route_template_warn(conf, route, &route->respond.body, WITH_RESPONSE);
	header_templates_warn(conf, route, &route->request_headers, BEFORE_RESPONSE);
	header_templates_warn(conf, route, &route->response_headers, WITH_RESPONSE);
	if (route->proxy.split.by && route->proxy.split.by[0] &&
	    !strchr(route->proxy.split.by, '$'))
		conf_refuse(conf, &route->proxy.split.by, CONF_AS_WRITTEN,
			    "`split_by` has no variable, so all clients get the same pool: write "
			    "one, such as $cookie_user");
}
