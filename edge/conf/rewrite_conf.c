/* SPDX-License-Identifier: Apache-2.0
 *
 * rewrite_conf: keys and validation of a route's `rewrite` and `mirror`.
 */
#include "edge/conf/conf_priv.h"
#include "edge/http/header_validation.h"
#include "edge/route/map.h"

/* clang-format off */
static const struct conf_key parameter_keys[] = {
	{ .name = "", .type = CONF_TYPE_STRING, .offset = offsetof(struct parameter_conf, value), .is_template = true, .help = "Parameter value, with variables. A parameter whose value is empty is not sent." },
	CONF_END
};
static const struct conf_section parameter_section = {
	.name = "services[].routes[].rewrite.query.set", .struct_size = sizeof(struct parameter_conf), .keys = parameter_keys, .key_offset = offsetof(struct parameter_conf, name),
	.help = "A map from query parameter names to values.",
};
static const struct conf_key query_keys[] = {
	CONF_TEMPLATE(struct rewrite_query_conf, replace, CONF_OPTIONAL, CONF_NO_INITIAL, "Replaces the whole query, before `remove` and `set` apply, such as `page=$capture_1&$query`. An empty string drops the query. An `&` at either end is trimmed."),
	CONF_LIST_OF(struct rewrite_query_conf, remove, n_remove, CONF_TYPE_STRING, CONF_OPTIONAL, "Query parameters to remove. A name may have one `*`, as in `utm_*`."),
	CONF_MAP    (struct rewrite_query_conf, set, n_set, &parameter_section, "Query parameters to set, such as `{lang: $cookie_lang}`. They replace existing values and go at the end."),
	CONF_END
};
static const struct conf_section query_section = {
	.name = "services[].routes[].rewrite.query", .struct_size = sizeof(struct rewrite_query_conf), .keys = query_keys,
	.help = "Changes to the request's query string. Parameters that you do not remove or set keep their text and order.",
};

static const struct conf_key response_rule_keys[] = {
	CONF_TEMPLATE(struct response_rule_conf, from, CONF_OPTIONAL, CONF_NO_INITIAL, "The prefix of the URL or path to replace, with variables. A domain must match entirely, ignoring case and a leading dot."),
	CONF_STRING  (struct response_rule_conf, regex, CONF_OPTIONAL, CONF_NO_INITIAL, "A regular expression, instead of `from`. If it matches, `to` replaces the whole value. For a domain it ignores case."),
	CONF_TEMPLATE(struct response_rule_conf, to, CONF_REQUIRED, CONF_NO_INITIAL, "The replacement, with variables. `$1` and `$NAME` are groups of `regex`."),
	CONF_END
};
static const struct conf_section response_rule_section = {
	.name = "services[].routes[].rewrite.locations[]", .struct_size = sizeof(struct response_rule_conf), .keys = response_rule_keys,
	.help = "A rule that rewrites part of an origin's response: a redirect URL in `locations`, a cookie's path in `cookie_paths`, or a cookie's domain in `cookie_domains`. The first rule that matches applies.",
};
#define RESPONSE_RULES_KEY(name_, part_, help_) \
	{ .name = (name_), .type = CONF_TYPE_LIST, CONF_AT(struct rewrite_conf, response[part_].at), .n_offset = offsetof(struct rewrite_conf, response[part_].n), \
	  .item = CONF_TYPE_SECTION, .section = &response_rule_section, .max_items = RESPONSE_MAX_RULES, .help = (help_) }

static const struct conf_key rewrite_keys[] = {
	CONF_TEMPLATE(struct rewrite_conf, prefix, CONF_OPTIONAL, CONF_NO_INITIAL, "Replaces the route's `path.prefix` in the path. `/` strips the prefix. On a route for `/`, the value `/app/` turns `/a` into `/app/a`."),
	CONF_TEMPLATE(struct rewrite_conf, path, CONF_OPTIONAL, CONF_NO_INITIAL, "Replaces the whole path. It may use variables and captured groups, such as `/items/$capture_1`."),
	CONF_SECTION(struct rewrite_conf, query, &query_section, CONF_OPTIONAL, "Replaces the query, or removes or sets parameters."),
	{ .name = "redirects", .type = CONF_TYPE_BOOL, CONF_AT(struct rewrite_conf, redirects), .set_offset = offsetof(struct rewrite_conf, redirects_set),
	  .help = "Rewrites an origin's `Location` and `Refresh` headers to the public URL. This applies if they contain the origin's address, or a prefix or Host that the route has changed. Like nginx's `proxy_redirect default`. It is on unless `locations` is set; then set `true` to also rewrite the URLs that match none of its rules." },
	RESPONSE_RULES_KEY("locations", RESPONSE_LOCATION, "Rules for the URL in an origin's `Location` and `Refresh` headers (nginx `proxy_redirect`)."),
	RESPONSE_RULES_KEY("cookie_paths", RESPONSE_COOKIE_PATH, "Rules for the `Path` of an origin's cookies (nginx `proxy_cookie_path`)."),
	RESPONSE_RULES_KEY("cookie_domains", RESPONSE_COOKIE_DOMAIN, "Rules for the `Domain` of an origin's cookies (nginx `proxy_cookie_domain`)."),
	CONF_END
};
const struct conf_section rewrite_section = {
	.name = "services[].routes[].rewrite", .struct_size = sizeof(struct rewrite_conf), .keys = rewrite_keys,
	.help = "URL rewrite: changes a request's path or query before the route's `proxy`, `files` or `redirect` uses it. `rewrite` can also change redirects and cookies in the origin's response. Values may use variables. If the rewritten path has a `..` segment, the request gets 400.",
};

static const struct conf_key mirror_keys[] = {
	CONF_STRING(struct mirror_conf, pool, CONF_REQUIRED, CONF_NO_INITIAL, "Name of the pool that receives the copies."),
	CONF_REAL  (struct mirror_conf, percent, CONF_OPTIONAL, 0, 100, "100", "Percentage of requests to copy, chosen at random."),
	CONF_SIZE  (struct mirror_conf, "max_body", max_body_bytes, 0, 16 << 20, "64KiB", "Maximum body size of a copied request. A request with a larger body is not copied."),
	CONF_END
};
const struct conf_section mirror_section = {
	.name = "services[].routes[].mirror", .struct_size = sizeof(struct mirror_conf), .keys = mirror_keys,
	.help = "Traffic mirroring: sends copies of requests to another pool and discards its responses. Clients never wait for a copy. See docs/guides/proxy/canary.md.",
};
/* clang-format on */

/* A variable may supply the leading slash. */
static void path_template_check(struct conf *conf, const char *const *text)
{
	if (!*text)
		return;
	template_check(conf, text);
	if ((*text)[0] != '/' && (*text)[0] != '$')
		conf_error(conf, text, "expected a path that begins with \"/\"");
	else if (strchr(*text, '?'))
		conf_error(conf, text,
			   "a path cannot contain \"?\": use \"rewrite.query.set\" for query "
			   "parameters");
}

static void parameter_name_check(struct conf *conf, const char *const *name)
{
	if (*name && (!(*name)[0] || strpbrk(*name, "&=#? \t\r\n")))
		conf_error(conf, name,
			   "expected a query parameter name, percent-encoded as clients send it");
}

static void replacement_check(struct conf *conf, const struct regex *regex, const char *const *to)
{
	const struct edge_conf *edge = conf_root(conf);
	struct var_template *template = NULL;
	char reterr[REGEX_ERROR_BYTES] = "out of memory";

	if (!*to)
		return;
	if (!http_value_is_valid(span_trim(span_str(*to))))
		conf_error(conf, to, "expected text on one line, without control characters");
	if (map_template_compile(regex, span_str(*to), &template, reterr) == 0) {
		map_names_check(conf, template, to, edge->n_maps);
	} else {
		bool is_explained = unknown_variable_explain(*to, regex, !regex, reterr);

		conf_error(conf, to, "%s%s", reterr,
			   regex && !is_explained ? "; `regex` has no such group either" : "");
	}
	var_free(template);
}

static void response_rule_check(struct conf *conf, const struct response_rule_conf *rule,
				enum response_part part)
{
	const size_t max_bytes = REGEX_MAX_BYTES - strlen("(?i)");
	struct regex *regex = NULL;
	char reterr[REGEX_ERROR_BYTES] = "out of memory";

	if (!rule->from == !rule->regex)
		conf_error(conf, rule, "expected either \"from\" or \"regex\"");
	template_check(conf, &rule->from);
	if (rule->from && rule->from[0] == '~')
		conf_warn(conf, &rule->from,
			  "`from` is compared literally: move a regular expression to `regex`, "
			  "without the \"~\"");
	if (rule->regex && regex_new(span_str(rule->regex), &regex, reterr) < 0) {
		conf_error(conf, &rule->regex, "%s", reterr);
		return;
	}
	if (regex && part == RESPONSE_COOKIE_DOMAIN &&
	    (strlen(rule->regex) > max_bytes || span_starts(span_str(rule->regex), SPAN_LIT("(*"))))
		conf_error(conf, &rule->regex,
			   "expected a regular expression of at most %zu bytes that does not begin "
			   "with \"(*\", because \"(?i)\" is put before it",
			   max_bytes);
	if (regex)
		regex_syntax_warn(conf, &rule->regex);
	replacement_check(conf, regex, &rule->to);
	regex_free(regex);
}

static void response_rules_check(struct conf *conf, const struct route_conf *route)
{
	for (size_t part = 0; part < RESPONSE_N_PARTS; part++) {
		const struct response_rules_conf *rules = &route->rewrite.response[part];

		for (size_t i = 0; i < rules->n; i++)
			response_rule_check(conf, &rules->at[i], (enum response_part)part);
		if (rules->n && !route->proxy.set)
			conf_error(conf, &rules->at,
				   "these rules change only the responses of origins: add "
				   "\"proxy\", or remove them");
	}
}

void rewrite_check(struct conf *conf, const struct route_conf *route)
{
	const struct rewrite_conf *rewrite = &route->rewrite;

	path_template_check(conf, &rewrite->prefix);
	path_template_check(conf, &rewrite->path);
	response_rules_check(conf, route);
	template_check(conf, &rewrite->query.replace);
	if (rewrite->query.replace && rewrite->query.replace[0] == '?')
		conf_error(conf, &rewrite->query.replace,
			   "expected a query without its leading \"?\"");
	for (size_t i = 0; i < rewrite->query.n_remove; i++)
		parameter_name_check(conf, &rewrite->query.remove[i]);
	for (size_t i = 0; i < rewrite->query.n_set; i++) {
		parameter_name_check(conf, &rewrite->query.set[i].name);
		template_check(conf, &rewrite->query.set[i].value);
	}
	if (rewrite->prefix && rewrite->path)
		conf_error(conf, &rewrite->path, "expected \"prefix\" or \"path\", not both");
	if (rewrite->prefix && !route->path.prefix)
		conf_error(conf, &rewrite->prefix,
			   "\"rewrite.prefix\" needs a route with \"path.prefix\": use "
			   "\"rewrite.path\" instead");
	if (rewrite_changes_url(rewrite) && !route->proxy.set && !route->files.set &&
	    (!route->redirect.set || route->redirect.location))
		conf_error(conf, rewrite,
			   "\"rewrite\" needs \"proxy\", \"files\", or a \"redirect\" without "
			   "\"location\"");
}

/* ---- mirroring ---- */

void mirror_check(struct conf *conf, const struct edge_conf *edge, const struct route_conf *route)
{
	if (!route->mirror.set)
		return;
	pool_name_check(conf, edge, &route->mirror.pool);
	if (!route->proxy.set)
		conf_error(conf, &route->mirror, "\"mirror\" needs \"proxy\" on the same route");
}
