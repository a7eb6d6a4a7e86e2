/* SPDX-License-Identifier: Apache-2.0
 *
 * redirect: keys, validation and warnings for a route's `redirect`, such as for a redirect loop.
 */
#include "edge/conf/conf_priv.h"
#include "edge/conf/service_listener_checks.h"
#include "edge/http/header_validation.h"

/* clang-format off */
static const struct conf_choice statuses[] = { { "301", 301 }, { "302", 302 }, { "303", 303 }, { "307", 307 }, { "308", 308 }, { NULL, 0 } };
const struct conf_choice schemes[] = { { "any", SCHEME_ANY }, { "http", SCHEME_HTTP }, { "https", SCHEME_HTTPS }, { NULL, 0 } };

static const struct conf_key redirect_keys[] = {
	CONF_CHOICE(struct route_redirect_conf, status, statuses, "302", "Redirect status. 301 and 308 are permanent; 302 and 307 are temporary. 307 and 308 preserve the method, and 303 changes it to GET."),
	CONF_CHOICE(struct route_redirect_conf, scheme, schemes, "any", "Redirects to the request's URL with this scheme and its default port. `any` keeps the client's scheme."),
	CONF_TEMPLATE(struct route_redirect_conf, host, CONF_OPTIONAL, CONF_NO_INITIAL, "Redirects to the request's URL on this host, with an optional port: `www.example.com` or `$host:8443`."),
	CONF_TEMPLATE(struct route_redirect_conf, location, CONF_OPTIONAL, CONF_NO_INITIAL, "The whole target URL or path, with variables, such as `https://example.com/u/$capture_1`. It cannot be combined with `scheme`, `host` or `rewrite`."),
	CONF_END
};
const struct conf_section redirect_section = {
	.name = "services[].routes[].redirect", .struct_size = sizeof(struct route_redirect_conf), .keys = redirect_keys,
	.help = "Redirects clients to another URL.",
};
/* clang-format on */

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
		conf_error(
			conf, redirect,
			"expected either \"location\", or \"scheme\", \"host\" or a \"rewrite\"");
	if (redirect->location && !http_value_is_valid(span_str(redirect->location)))
		conf_error(conf, &redirect->location, "expected a URL, on one line");
}

/* Whether some requests that match the route already have the target scheme. */
static bool redirect_keeps_scheme(const struct edge_conf *edge, const struct service_conf *service,
				  const struct route_conf *route)
{
	switch ((enum match_scheme)route->redirect.scheme) {
	case SCHEME_ANY:
		return true;
	case SCHEME_HTTP:
		return route->match.scheme != SCHEME_HTTPS;
	case SCHEME_HTTPS:
		return route->match.scheme != SCHEME_HTTP &&
		       service_has_tls_listener(edge, service);
	}
	UNREACHABLE();
}

static bool redirect_keeps_host(const struct service_conf *service, const char *host)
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
	    route->match.n_headers || route->match.n_variables)
		return;
	if (redirect_keeps_scheme(edge, service, route) &&
	    redirect_keeps_host(service, redirect->host))
		conf_warn(conf, redirect,
			  "redirect loop: some requests are redirected to their own URL%s",
			  redirect->scheme == SCHEME_HTTPS ? ": add \"match: {scheme: http}\", or "
							     "\"https_only\" to the service"
							   : "");
}

void redirect_target_warn(struct conf *conf, const struct route_redirect_conf *redirect)
{
	uint16_t port;

	if (redirect->host &&
	    (strchr(redirect->host, '/') || (!strchr(redirect->host, '$') &&
					     !authority_is_valid(span_str(redirect->host), &port))))
		conf_refuse(conf, &redirect->host, "requests get 400",
			    "`host` is not a host with an optional port: use `location` for a URL");
	if (span_starts(span_str(redirect->location), SPAN_LIT("www.")) ||
	    span_starts(span_str(redirect->location), SPAN_LIT("$host")))
		conf_refuse(conf, &redirect->location, "it is sent as written",
			    "clients read a location without a scheme as a relative path: begin it "
			    "with \"https://\"");
}
