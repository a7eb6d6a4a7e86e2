/* SPDX-License-Identifier: Apache-2.0
 *
 * check_routes: a service's `routes`.
 */
#include "edge/conf/check_priv.h"
#include "edge/conf/spelling.h"
#include "edge/conf/warn.h"
#include "edge/http/header_validation.h"

/* ---- which requests ----------------------------------------------------------------------------
 */

static void path_text_check(struct conf *conf, const char *const *text, const char *what)
{
	path_check(conf, text, what);
	if (*text && strchr(*text, '?'))
		conf_fault(conf, text,
			   "a path cannot contain \"?\": use \"match.query\" for query parameters");
}

static void regex_check(struct conf *conf, const char *const *text)
{
	struct regex *regex = NULL;
	char reterr[REGEX_TEXT] = "out of memory";

	if (*text && regex_new(span_str(*text), &regex, reterr) < 0)
		conf_fault(conf, text, "%s", reterr);
	if (*text)
		regex_syntax_warn(conf, text);
	regex_free(regex);
}

static void route_path_check(struct conf *conf, const struct route_path_conf *path)
{
	path_text_check(conf, &path->exact, "path");
	path_text_check(conf, &path->prefix, "prefix");
	regex_check(conf, &path->regex);
	if (path->exact ? path->prefix || path->regex : !path->prefix && !path->regex)
		conf_fault(conf, path,
			   "expected either \"exact\", or \"prefix\", \"regex\" or both");
	if (path->before_regex && (!path->prefix || path->regex))
		conf_fault(conf, &path->before_regex,
			   "\"before_regex\" needs a \"prefix\" without a \"regex\"");
}

static void value_check(struct conf *conf, const struct match_value_conf *value)
{
	unsigned n = (value->value != NULL) + (value->prefix != NULL) + (value->regex != NULL);

	if (n > 1)
		conf_fault(conf, value,
			   "expected at most one of \"value\", \"prefix\" and \"regex\"");
	if (value->name && !value->name[0])
		conf_fault(conf, &value->name, "expected a name");
	regex_check(conf, &value->regex);
}

void match_values_check(struct conf *conf, const struct match_value_conf *values, size_t n)
{
	for (size_t i = 0; i < n; i++)
		value_check(conf, &values[i]);
}

static void match_check(struct conf *conf, const struct match_conf *match, bool trace)
{
	size_t n_refused = 0;

	for (size_t i = 0; i < match->n_methods; i++) {
		const char *const *method = &match->methods[i];
		if (!*method)
			continue;
		if (!http_token_is_valid(span_str(*method)))
			conf_fault(conf, method, "\"%s\" is not a valid method", *method);
		n_refused += strcmp(*method, "CONNECT") == 0 ||
			     (!trace && strcmp(*method, "TRACE") == 0);
	}
	if (n_refused && n_refused == match->n_methods)
		conf_warn(conf, &match->methods,
			  "this route can never match: CONNECT is always refused, and TRACE needs "
			  "`trace: true` on the service");
	match_values_check(conf, match->headers, match->n_headers);
	match_values_check(conf, match->query, match->n_query);
	match_values_check(conf, match->cookies, match->n_cookies);
	for (size_t i = 0; i < match->n_headers; i++)
		field_name_check(conf, &match->headers[i].name);
}

/* ---- what is done ------------------------------------------------------------------------------
 */

static void action_check(struct conf *conf, const struct route_conf *route)
{
	const struct route_respond_conf *respond = &route->respond;
	const struct route_proxy_conf *proxy = &route->proxy;

	for (size_t i = 0; i < proxy->n_upgrade; i++)
		protocol_check(conf, &proxy->upgrade[i]);
	if (respond->set) {
		field_value_check(conf, &respond->content_type);
		template_check(conf, &respond->body);
	}
	redirect_check(conf, route);
	rewrite_check(conf, route);
	if ((proxy->set || route->files.set) + respond->set + route->redirect.set != 1)
		conf_fault(conf, route,
			   "expected exactly one of \"proxy\", \"files\", \"respond\" and "
			   "\"redirect\", "
			   "or \"files\" and \"proxy\"");
	if (respond->set && respond->body && respond->body[0] &&
	    (respond->status == 204 || respond->status == 304))
		conf_fault(conf, &respond->body, "a response with status %u has no body",
			   respond->status);
}

void routes_check(struct conf *conf, const struct edge_conf *edge,
		  const struct service_conf *service)
{
	for (size_t i = 0; i < service->n_routes; i++) {
		struct route_conf *route = &service->routes[i];
		spelling_fix_prefix(conf, &route->path.prefix);
		spelling_fix_methods(route->match.methods, route->match.n_methods);
		route_path_check(conf, &route->path);
		match_check(conf, &route->match, service->trace);
		action_check(conf, route);
		fields_check(conf, &route->request_headers, FIELDS_OF_REQUEST);
		fields_check(conf, &route->response_headers, FIELDS_OF_RESPONSE);
		polish_check(conf, &route->polish);
		guard_names_check(conf, edge, route->guards, route->n_guards);
		cache_check(conf, edge, route);
		files_check(conf, route);
		mirror_check(conf, edge, route);
		redirect_warn(conf, edge, service, route);
		compress_check(conf, &route->compress);
		if (route->proxy.set)
			proxy_pools_check(conf, edge, &route->proxy);
	}
	if (service->n_routes == 0)
		conf_fault(conf, &service->routes, "expected at least one route");
}

static void on_shadow(void *arg, enum route_shadow shadow, const void *place,
		      const struct route *by)
{
	struct conf *conf = arg;

	switch (shadow) {
	case ROUTE_SHADOW_COVERED:
		conf_warn(conf, place,
			  "this route can never match: the route on line %u takes precedence for "
			  "all of its requests",
			  conf_line(conf, route_place(by)));
		return;
	case ROUTE_SHADOW_CONTRADICTION:
		conf_warn(conf, place,
			  "this route can never match: its conditions contradict each other");
		return;
	case ROUTE_SHADOW_NO_PATH:
		conf_warn(conf, place,
			  "this route can never match: no path matches its regular expression "
			  "(paths begin "
			  "with \"/\")");
		return;
	}
	UNREACHABLE();
}

void routes_warn(struct conf *conf, const struct route_table *table, struct regex_scratch *scratch)
{
	route_shadows_find(table, scratch, on_shadow, conf);
}
