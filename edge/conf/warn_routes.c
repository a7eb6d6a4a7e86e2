/* SPDX-License-Identifier: Apache-2.0
 *
 * warn_routes: a route's path, conditions and action. Routes that hide each other are found by
 * edge/route/unreachable.c.
 */
#include <ctype.h>

#include "core/base/obj.h"
#include "edge/conf/warn.h"

static bool is_ascii(const char *text)
{
	while (*text && isascii(*text))
		text++;
	return !*text;
}

/* A glob, a regular expression, or a placeholder such as "/{id}" or "/:id". */
static bool looks_like_pattern(const char *path)
{
	const char *colon = strstr(path, "/:");

	return strpbrk(path, "*\\") || strstr(path, "/{") || strstr(path, "/(") ||
	       strstr(path, "/[") || span_ends(span_str(path), SPAN_LIT("$")) ||
	       (colon && isalpha((unsigned char)colon[2]));
}

/* "\?" outside a character class. */
static bool has_literal_question_mark(const char *regex)
{
	bool in_class = false;

	for (const char *at = regex; *at; at++) {
		if (*at == '[' || *at == ']')
			in_class = *at == '[';
		else if (*at == '\\' && at[1] && *++at == '?' && !in_class)
			return true;
	}
	return false;
}

static bool has_nginx_operator(struct span regex)
{
	static const char *const operators[] = {
		"~ ", "~*", "~^", "~/", "~\\.", "^~ ", "= /", "!~"
	};

	for (size_t i = 0; i < ARRAY_LEN(operators); i++) {
		if (span_starts(regex, span_str(operators[i])))
			return true;
	}
	return false;
}

/* A slash is also how paths begin and end, so it takes an anchor inside the delimiters, or a flag
 * after an expression with escapes. */
static bool has_delimiters(const char *regex)
{
	if (!regex[0] || !strchr("/#@!~\"'", regex[0]))
		return false;
	const char *last = strrchr(regex, regex[0]);
	if (last == regex || last[1 + strspn(last + 1, "gimsux")])
		return false;
	return regex[1] == '^' || (last[-1] == '$' && last[-2] != '\\') ||
	       (strcmp(last + 1, "i") == 0 && strchr(regex, '\\'));
}

void regex_syntax_warn(struct conf *conf, const char *const *regex)
{
	if (has_delimiters(*regex))
		conf_warn(conf, regex,
			  "the delimiters of \"%.80s\" are part of the regular expression: remove "
			  "them and any flags; \"(?i)\" at the start ignores case",
			  *regex);
	else if (has_nginx_operator(span_str(*regex)))
		conf_warn(conf, regex,
			  "the nginx operator at the start of \"%.80s\" is part of the regular "
			  "expression: remove it; nginx's \"~*\" is \"(?i)\"",
			  *regex);
}

static bool serves_files(const struct service_conf *service)
{
	for (size_t i = 0; i < service->n_routes; i++) {
		if (service->routes[i].files.set)
			return true;
	}
	return false;
}

static void path_warn(struct conf *conf, const struct service_conf *service,
		      const struct route_path_conf *path)
{
	const char *const *text = path->exact ? &path->exact : &path->prefix;

	if (*text && looks_like_pattern(*text))
		conf_warn(conf, text,
			  "\"%.80s\" is compared literally, not as a pattern: use `prefix` for all "
			  "paths below one, or `regex`",
			  *text);
	if (!path->regex)
		return;
	if (has_literal_question_mark(path->regex))
		conf_warn(conf, &path->regex,
			  "\"\\?\" never matches, because the path excludes the query: use "
			  "`match.query`");
	/* Paths of files are matched again after decoding. */
	if (!is_ascii(path->regex) && !strchr(path->regex, '%') && !serves_files(service))
		conf_warn(conf, &path->regex,
			  "a regular expression sees the path percent-encoded, as clients send it: "
			  "write non-ASCII characters as their UTF-8 escapes, such as %%C3%%BC");
}

static void query_warn(struct conf *conf, const struct match_value_conf *query)
{
	const char *const *value = query->value ? &query->value : &query->prefix;

	if (strpbrk(query->name, "?&=# ") || !is_ascii(query->name))
		conf_warn(conf, &query->name,
			  "no query parameter is named \"%.80s\": write only the name, "
			  "percent-encoded, and the value in `value`",
			  query->name);
	if (*value && (strpbrk(*value, "&# ") || !is_ascii(*value)))
		conf_warn(conf, value,
			  "the query is compared without decoding: percent-encode \"%.80s\" as "
			  "clients do",
			  *value);
}

static void match_warn(struct conf *conf, const struct match_conf *match)
{
	for (size_t i = 0; i < match->n_query; i++)
		query_warn(conf, &match->query[i]);
	for (size_t i = 0; i < match->n_cookies; i++) {
		if (strpbrk(match->cookies[i].name, "=;"))
			conf_warn(conf, &match->cookies[i].name,
				  "no cookie name contains \"=\" or \";\": write only the name, "
				  "and the value in `value`");
	}
	for (size_t i = 0; i < match->n_methods; i++) {
		const char *method = match->methods[i];

		if (strpbrk(method, "*|") || strcasecmp(method, "any") == 0 ||
		    strcasecmp(method, "all") == 0)
			conf_warn(conf, &match->methods[i],
				  "\"%.80s\" is compared literally: list each method, or remove "
				  "`methods` to match all",
				  method);
	}
}

static void scheme_warn(struct conf *conf, const struct listener_summary *listeners,
			const struct service_conf *service, const struct route_conf *route)
{
	const char *path = route->path.exact ?: route->path.prefix ?: route->path.regex ?: "";

	if (route->match.scheme == SCHEME_HTTPS && !listeners->may_be_secure)
		conf_warn(conf, &route->match.scheme,
			  "this route can never match: no request arrives by HTTPS; add `tls` to a "
			  "listener, or list the TLS proxy in `forwarded.trusted`");
	if (route->match.scheme == SCHEME_HTTP && service->https_only &&
	    !strstr(path, "well-known"))
		conf_warn(conf, &route->match.scheme,
			  "`https_only` redirects HTTP requests before this route is tried: remove "
			  "one of the two");
}

static void redirect_target_warn(struct conf *conf, const struct route_redirect_conf *redirect)
{
	uint16_t port;

	if (redirect->host &&
	    (strchr(redirect->host, '/') || (!strchr(redirect->host, '$') &&
					     !authority_is_valid(span_str(redirect->host), &port))))
		conf_warn(conf, &redirect->host,
			  "`host` is not a host with an optional port, so requests get 400: use "
			  "`location` for a URL");
	if (span_starts(span_str(redirect->location), SPAN_LIT("www.")) ||
	    span_starts(span_str(redirect->location), SPAN_LIT("$host")))
		conf_warn(conf, &redirect->location,
			  "clients read a location without a scheme as a relative path: begin it "
			  "with \"https://\"");
}

static bool has_location(const struct field_conf *fields, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (strcasecmp(fields[i].name, "Location") == 0)
			return true;
	}
	return false;
}

static bool sets_location(const struct fields_conf *headers)
{
	return has_location(headers->set, headers->n_set) ||
	       has_location(headers->add, headers->n_add) ||
	       has_location(headers->append, headers->n_append);
}

static void respond_warn(struct conf *conf, const struct service_conf *service,
			 const struct route_conf *route)
{
	uint32_t status = route->respond.status;
	bool is_redirect = (status >= 301 && status <= 303) || status == 307 || status == 308;

	if (route->respond.set && is_redirect && !sets_location(&route->response_headers) &&
	    !sets_location(&service->response_headers))
		conf_warn(conf, &route->respond.status,
			  "`respond` sends status %u without a Location header, so clients are not "
			  "redirected: use `redirect: {status: %u, location: URL}`",
			  status, status);
}

static void file_types_warn(struct conf *conf, const struct files_conf *files)
{
	for (size_t i = 0; i < files->n_types; i++) {
		const char *const *extension = &files->types[i].extension;

		if (strpbrk(*extension, "./*, "))
			conf_warn(conf, extension,
				  "\"%.80s\" can never match: write one extension, the text after "
				  "the last dot of a file name",
				  *extension);
		for (size_t k = 0; k < i; k++) {
			if (strcasecmp(*extension, files->types[k].extension) == 0)
				conf_warn(conf, extension,
					  "\"%.80s\" is listed twice, because extensions are "
					  "case-insensitive: remove one",
					  *extension);
		}
	}
}

static void files_warn(struct conf *conf, const struct route_conf *route)
{
	const struct files_conf *files = &route->files;
	bool tries_directory = files->n_try == 0;

	seconds_warn(conf, &files->expires_ms);
	file_types_warn(conf, files);
	if (files->expires_ms && files->cache_control &&
	    strcasestr(files->cache_control, "max-age"))
		conf_warn(conf, &files->cache_control,
			  "`expires` adds a second max-age to Cache-Control: remove one of them");
	for (size_t i = 0; i < files->n_try; i++) {
		tries_directory |= span_ends(span_str(files->try[i]), SPAN_LIT("/"));
		if (route->proxy.set && isdigit((unsigned char)files->try[i][0]))
			conf_warn(conf, &files->try[i],
				  "this status is never sent, because `proxy` answers for missing "
				  "files: remove it");
	}
	if (files->n_index && !tries_directory)
		conf_warn(conf, &files->index,
			  "`index` has no effect, because `try` has no directory: add \"$path/\"");
}

static void compress_warn(struct conf *conf, const struct compress_conf *compress)
{
	const struct compress_levels_conf *levels = &compress->levels;
	const uint32_t *const places[N_CODINGS] = {
		[CODING_ZSTD] = &levels->zstd,
		[CODING_BR] = &levels->br,
		[CODING_GZIP] = &levels->gzip,
	};
	bool is_used[N_CODINGS] = { false };

	for (size_t i = 0; i < compress->n_codings; i++)
		is_used[compress->codings[i]] = true;
	for (size_t i = 0; i < N_CODINGS; i++) {
		if (levels->is_set[i] && !is_used[i])
			conf_warn(conf, places[i],
				  "this level has no effect, because its encoding is not in "
				  "`encodings`: add it there, or remove the level");
	}
	if (compress->types_set && compress->n_types == 0)
		conf_warn(conf, &compress->types,
			  "nothing is compressed, because `types` is empty: remove it to use the "
			  "default types");
	for (size_t i = 0; i < compress->n_types; i++) {
		if (strncasecmp(compress->types[i], "application/grpc",
				strlen("application/grpc")) == 0)
			conf_warn(conf, &compress->types[i],
				  "gRPC responses are never compressed by the edge: remove this "
				  "type, and use gRPC's own compression");
	}
}

void route_warn(struct conf *conf, const struct listener_summary *listeners,
		const struct service_conf *service, const struct route_conf *route)
{
	uint64_t buffer_bytes = route->proxy.buffer_request_bytes;

	path_warn(conf, service, &route->path);
	match_warn(conf, &route->match);
	scheme_warn(conf, listeners, service, route);
	redirect_target_warn(conf, &route->redirect);
	respond_warn(conf, service, route);
	wildcards_warn(conf, route->rewrite.query.remove, route->rewrite.query.n_remove);
	headers_warn(conf, &route->request_headers);
	headers_warn(conf, &route->response_headers);
	polish_warn(conf, listeners, &route->polish);
	route_variables_warn(conf, route);
	if (route->files.set)
		files_warn(conf, route);
	if (route->cache.set)
		cache_warn(conf, route);
	if (route->compress.set)
		compress_warn(conf, &route->compress);
	if (route->guards_set && route->n_guards == 0 && service->n_guards)
		conf_warn(conf, &route->guards,
			  "an empty list does not turn off the service's guards: move those to the "
			  "routes that need them");
	if (route->max_body_set && buffer_bytes &&
	    (route->max_body_bytes == 0 || route->max_body_bytes > buffer_bytes))
		conf_warn(conf, &route->max_body_bytes,
			  "bodies larger than `proxy.buffer_request` get 413 despite `max_body`: "
			  "raise `buffer_request`, or remove it");
}
