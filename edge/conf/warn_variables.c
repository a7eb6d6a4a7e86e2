/* SPDX-License-Identifier: Apache-2.0
 *
 * warn_variables: variables that are always empty, and map entries that cannot match or expand.
 */
#include <ctype.h>

#include "core/base/obj.h"
#include "edge/conf/warn.h"
#include "edge/log/variables.h"

static bool is_one_of(struct span name, const char *const *names)
{
	while (*names && !span_eq(name, span_str(*names)))
		names++;
	return *names != NULL;
}

/* The cause and the remedy if the variable is always empty, else NULL. */
static const char *empty_cause(const struct edge_conf *edge, struct span name, struct span rest)
{
	static const char *const trace_ids[] = { "trace_id", "span_id", NULL };
	static const char *const framing[] = { "connection", "content_length", "transfer_encoding",
					       "keep_alive", "upgrade",        NULL };

	if (span_eq(name, SPAN_LIT("request_id")) && !edge->forwarded.client.request_id)
		return "set `forwarded.request_id: true`";
	if (is_one_of(name, trace_ids) && !edge->tracing.set)
		return "add a `tracing` section";
	if (span_starts(name, SPAN_LIT("tls_client_")) &&
	    !span_eq(name, SPAN_LIT("tls_client_verify")) &&
	    !listeners_summarize(edge).has_client_certificates)
		return "set `tls.client_certificate` on a listener";
	if (!span_eq(name, SPAN_LIT("header_*")))
		return NULL;
	if (span_eq(rest, SPAN_LIT("host")))
		return "use $authority or $host";
	return is_one_of(rest, framing) ? "the edge handles this header itself; remove the variable"
					: NULL;
}

static void empty_warn(struct conf *conf, const void *place, const struct var_def *def,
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
		const char *cause = empty_cause(edge, span_str(def->name), rest);

		if (cause)
			empty_warn(conf, text, def, rest, cause);
		if (strcmp(def->name, "map_*") == 0 && !map_mark_used(edge, rest) &&
		    conf_n_errors(conf) == 0)
			conf_warn(conf, text,
				  "this value names a map that is not in `maps`: add it");
	}
}

/* ---- routes ---- */

static bool pattern_has_group(const char *pattern, struct span name)
{
	struct regex *regex = NULL;
	char reterr[REGEX_TEXT];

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
		conditions_have_group(match->cookies, match->n_cookies, name));
}

enum phase { BEFORE_RESPONSE, WITH_RESPONSE };

static void template_warn(struct conf *conf, const struct route_conf *route,
			  const char *const *text, enum phase phase)
{
	static const char *const of_response[] = { "response_header_*",   "status",
						   "cache_status",        "origin",
						   "response_body_bytes", NULL };
	struct var_template *template = NULL;
	const struct var_def *def;
	char reterr[REGEX_TEXT];
	struct span rest;

	if (!*text || !strchr(*text, '$') ||
	    var_compile(edge_vars, span_str(*text), &template, reterr) < 0)
		return;
	for (size_t i = 0; (def = var_at(template, i, &rest)); i++) {
		if (strcmp(def->name, "capture_*") == 0 && !route_has_group(route, rest))
			empty_warn(conf, text, def, rest,
				   "the route has no such group; add it to `path.regex`");
		if (phase == BEFORE_RESPONSE && is_one_of(span_str(def->name), of_response))
			conf_warn(conf, text,
				  "$%.*s%.*s has no value yet, because this is evaluated before "
				  "the origin responds: use a variable of the request",
				  (int)strcspn(def->name, "*"), def->name, SPAN_FMT(rest));
	}
	var_free(template);
}

static void fields_warn(struct conf *conf, const struct route_conf *route,
			const struct fields_conf *fields, enum phase phase)
{
	for (size_t i = 0; i < fields->n_set; i++)
		template_warn(conf, route, &fields->set[i].value, phase);
	for (size_t i = 0; i < fields->n_append; i++)
		template_warn(conf, route, &fields->append[i].value, phase);
	for (size_t i = 0; i < fields->n_add; i++)
		template_warn(conf, route, &fields->add[i].value, phase);
}

void route_variables_warn(struct conf *conf, const struct route_conf *route)
{
	const char *const *const early[] = { &route->rewrite.prefix, &route->rewrite.path,
					     &route->redirect.location, &route->redirect.host,
					     &route->proxy.split.by };

	for (size_t i = 0; i < ARRAY_LEN(early); i++)
		template_warn(conf, route, early[i], BEFORE_RESPONSE);
	for (size_t i = 0; i < route->rewrite.query.n_set; i++)
		template_warn(conf, route, &route->rewrite.query.set[i].value, BEFORE_RESPONSE);
	for (size_t i = 0; i < route->cache.n_bypass; i++)
		template_warn(conf, route, &route->cache.bypass[i], BEFORE_RESPONSE);
	for (size_t i = 0; i < route->cache.n_no_store; i++)
		template_warn(conf, route, &route->cache.no_store[i], BEFORE_RESPONSE);
	template_warn(conf, route, &route->respond.body, WITH_RESPONSE);
	fields_warn(conf, route, &route->request_headers, BEFORE_RESPONSE);
	fields_warn(conf, route, &route->response_headers, WITH_RESPONSE);
	if (route->proxy.split.by && route->proxy.split.by[0] &&
	    !strchr(route->proxy.split.by, '$'))
		conf_warn(conf, &route->proxy.split.by,
			  "`split_by` has no variable, so all clients get the same pool: write "
			  "one, such as $cookie_user");
}

/* ---- maps ---- */

/* `pattern`: the entry's regular expression; NULL: it has none. */
static void value_warn(struct conf *conf, const struct map_conf *map, const char *pattern,
		       const char *const *value)
{
	const struct edge_conf *edge = conf_root(conf);
	struct var_template *template = NULL;
	struct regex *regex = NULL;
	char reterr[REGEX_TEXT];

	if (!*value || !strchr(*value, '$') ||
	    (pattern && regex_new(span_str(pattern), &regex, reterr) < 0))
		return;
	if (map_value_compile(edge->maps, (size_t)(map - edge->maps), regex, *value, &template,
			      reterr) == -EINVAL) {
		(void)unknown_variable_explain(reterr, false);
		conf_warn(conf, value,
			  "this value is used as literal text (%s): correct the variable, or write "
			  "\"$$\" for a dollar sign",
			  reterr);
	}
	if (template)
		variables_warn(conf, template, value);
	var_free(template);
	regex_free(regex);
}

static void entries_warn(struct conf *conf, const struct map_conf *map,
			 const struct map_entry_conf *entries, size_t n)
{
	bool is_host = strcmp(map->from, "$host") == 0;

	for (size_t i = 0; i < n; i++) {
		const char *const *key = &entries[i].key;

		value_warn(conf, map, NULL, &entries[i].value);
		if (is_host && (strpbrk(*key, "ABCDEFGHIJKLMNOPQRSTUVWXYZ/") ||
				((*key)[0] != '[' && strchr(*key, ':'))))
			conf_warn(conf, key,
				  "\"%.80s\" can never match $host: write it in lower case, "
				  "without a port",
				  *key);
		else if (entries != map->wildcards &&
			 ((*key)[0] == '~' || span_starts(span_str(*key), SPAN_LIT("*."))))
			conf_warn(conf, key,
				  "\"%.80s\" is compared literally: move it to `regex` or "
				  "`wildcard`",
				  *key);
		else if (entries == map->prefixes && span_ends(span_str(*key), SPAN_LIT("*")))
			conf_warn(conf, key, "\"%.80s\" is compared literally: remove the \"*\"",
				  *key);
	}
}

void maps_warn(struct conf *conf, const struct edge_conf *edge)
{
	for (size_t i = 0; i < edge->n_maps; i++) {
		const struct map_conf *map = &edge->maps[i];

		if (!strchr(map->from, '$'))
			conf_warn(conf, &map->from,
				  "`from` has no variable, so the result never changes: write one, "
				  "such as $host");
		entries_warn(conf, map, map->exact, map->n_exact);
		entries_warn(conf, map, map->wildcards, map->n_wildcards);
		entries_warn(conf, map, map->prefixes, map->n_prefixes);
		value_warn(conf, map, NULL, &map->otherwise);
		for (size_t k = 0; k < map->n_regexes; k++) {
			const struct map_entry_conf *entry = &map->regexes[k];

			value_warn(conf, map, entry->key, &entry->value);
			if (entry->key[0] == '~')
				conf_warn(conf, &entry->key,
					  "the leading \"~\" is part of the regular expression: "
					  "remove it; nginx's \"~*\" is \"(?i)\"");
			else
				regex_syntax_warn(conf, &entry->key);
		}
	}
}
