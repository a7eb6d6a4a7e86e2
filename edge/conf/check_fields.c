/* SPDX-License-Identifier: Apache-2.0
 *
 * check_fields: what may be said of fields, and in templates.
 */
#include "edge/conf/check_priv.h"
#include "edge/conf/warn.h"
#include "edge/http/header_validation.h"
#include "edge/log/redact.h"
#include "edge/log/variables.h"

void template_check(struct conf *conf, const char *const *text)
{
	const struct edge_conf *edge = conf_root(conf);
	struct var_template *template = NULL;
	char reterr[FIELDS_TEXT] = "out of memory";

	if (*text && var_compile(edge_vars, span_str(*text), &template, reterr) < 0) {
		(void)unknown_variable_explain(reterr, true);
		conf_fault(conf, text, "%s", reterr);
	}
	if (template)
		map_names_check(conf, template, text, edge->n_maps);
	var_free(template);
}

/* What says how a message is framed, or speaks of the connection, has left the fields. */
void field_name_check(struct conf *conf, const char *const *name)
{
	struct span text = span_str(*name);
	enum http_name id = http_name_lookup(text);

	if (!*name || !(*name)[0])
		return;
	if (!http_token_is_valid(text))
		conf_fault(conf, name, "\"%s\" is not a valid header name", *name);
	else if (id != HTTP_NAME_UPGRADE &&
		 (id == HTTP_NAME_CONTENT_LENGTH || id == HTTP_NAME_TE ||
		  http2_field_is_connection_specific(id, text, SPAN_NONE)))
		conf_fault(conf, name,
			   "\"%s\" is a hop-by-hop or framing header, which the edge handles "
			   "itself: remove it",
			   *name);
}

/* Those that the message's own form decides, too: they would say what is not so. */
static bool is_ours(enum http_name id)
{
	return id == HTTP_NAME_UPGRADE || id == HTTP_NAME_TRAILER || id == HTTP_NAME_EXPECT;
}

static void changed_check(struct conf *conf, const char *const *name)
{
	if (!*name)
		return;
	if (is_ours(http_name_lookup(span_str(*name))))
		conf_fault(conf, name,
			   "the edge manages the header \"%s\", so it cannot be changed: remove it",
			   *name);
	else
		field_name_check(conf, name);
}

/* What is wrong with a template is told by its words: of a password with a dollar sign, a part. */
static void value_template_check(struct conf *conf, const struct field_conf *field)
{
	const struct scrub scrub = scrub_of(&(struct scrub_conf){ 0 });
	struct var_template *template = NULL;
	char reterr[FIELDS_TEXT];

	if (!field->name || !scrub_hides_field(&scrub, span_str(field->name)))
		template_check(conf, &field->value);
	else if (field->value &&
		 var_compile(edge_vars, span_str(field->value), &template, reterr) < 0)
		conf_fault(conf, &field->value, "%s",
			   unknown_variable_explain(reterr, false)
				   ? reterr
				   : "a \"$\" in this value does not start a variable: write "
				     "\"$$\" for a dollar sign");
	if (template)
		variables_warn(conf, template, &field->value);
	var_free(template);
}

static void values_check(struct conf *conf, const struct field_conf *values, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		const char *const *value = &values[i].value;
		changed_check(conf, &values[i].name);
		if (*value && !http_value_is_valid(span_trim(span_str(*value))))
			conf_fault(
				conf, value,
				"expected a header value on one line, without control characters");
		value_template_check(conf, &values[i]);
	}
}

/* Host can be set, and no more. */
static void host_check(struct conf *conf, const struct field_conf *values, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (http_name_lookup(span_str(values[i].name)) == HTTP_NAME_HOST)
			conf_fault(conf, &values[i].name,
				   "\"Host\" can be changed only with \"request_headers.set\"");
	}
}

void fields_check(struct conf *conf, const struct fields_conf *fields, enum fields_side side)
{
	for (size_t i = 0; i < fields->n_remove; i++) {
		const char *const *name = &fields->remove[i];
		changed_check(conf, name);
		if (*name && http_name_lookup(span_str(*name)) == HTTP_NAME_HOST)
			conf_fault(conf, name,
				   "\"Host\" can be changed only with \"request_headers.set\"");
	}
	values_check(conf, fields->set, fields->n_set);
	values_check(conf, fields->append, fields->n_append);
	values_check(conf, fields->add, fields->n_add);
	host_check(conf, fields->append, fields->n_append);
	host_check(conf, fields->add, fields->n_add);
	if (side == FIELDS_OF_RESPONSE)
		host_check(conf, fields->set, fields->n_set);
}

void redirect_check(struct conf *conf, const struct route_conf *route)
{
	const struct route_redirect_conf *redirect = &route->redirect;
	bool changes = redirect->scheme != SCHEME_ANY || redirect->host || route->rewrite.path ||
		       route->rewrite.prefix;

	if (!redirect->set)
		return;
	template_check(conf, &redirect->location);
	template_check(conf, &redirect->host);
	if (!redirect->location == !changes)
		conf_fault(
			conf, redirect,
			"expected either \"location\", or \"scheme\", \"host\" or a \"rewrite\"");
	if (redirect->location && !http_value_is_valid(span_str(redirect->location)))
		conf_fault(conf, &redirect->location, "expected a URL, on one line");
}

static bool has_tls(const struct edge_conf *edge)
{
	for (size_t i = 0; i < edge->n_listeners; i++) {
		if (edge->listeners[i].tls.set)
			return true;
	}
	return false;
}

/* For some of those whom the route is for. */
static bool same_scheme(const struct edge_conf *edge, const struct route_conf *route)
{
	switch ((enum match_scheme)route->redirect.scheme) {
	case SCHEME_ANY:
		return true;
	case SCHEME_HTTP:
		return route->match.scheme != SCHEME_HTTPS;
	case SCHEME_HTTPS:
		return route->match.scheme != SCHEME_HTTP && has_tls(edge);
	}
	UNREACHABLE();
}

static bool same_host(const struct service_conf *service, const char *host)
{
	for (size_t i = 0; host && i < service->n_hosts; i++) {
		if (service->hosts[i] && strcasecmp(host, service->hosts[i]) == 0)
			return true;
	}
	return !host;
}

void redirect_warn(struct conf *conf, const struct edge_conf *edge,
		   const struct service_conf *service, const struct route_conf *route)
{
	const struct route_redirect_conf *redirect = &route->redirect;

	if (!redirect->set || redirect->location || route->rewrite.path || route->rewrite.prefix ||
	    route->match.n_headers)
		return;
	if (same_scheme(edge, route) && same_host(service, redirect->host))
		conf_warn(conf, redirect,
			  "redirect loop: some requests are redirected to their own URL%s",
			  redirect->scheme == SCHEME_HTTPS ? ": add \"match: {scheme: http}\", or "
							     "\"https_only\" to the service"
							   : "");
}
