/* SPDX-License-Identifier: Apache-2.0
 *
 * warn_services: `services` and `error_pages`. Routes are in warn_routes.c.
 */
#include "core/base/clock.h"
#include "core/base/obj.h"
#include "edge/conf/warn.h"
#include "edge/http/host.h"

enum { HOST_ARENA_BYTES = 64 << 10, MAX_STATUS = 599, PRELOAD_MIN_S = 365 * 86400 };

void seconds_warn(struct conf *conf, const int64_t *value_ms)
{
	if (*value_ms % MS_PER_S)
		conf_warn(conf, value_ms,
			  "this setting counts whole seconds, so %lldms is rounded: write %llds",
			  (long long)*value_ms, (long long)MAX(*value_ms / MS_PER_S, 1));
}

bool authority_is_valid(struct span text, uint16_t *ret_port)
{
	CLEANUP(arena_fini) struct arena arena;
	struct http_host host = { .port = 0 };

	arena_init(&arena, HOST_ARENA_BYTES);
	int r = http_host_parse(text, &arena, &host);
	*ret_port = host.port;
	return r != HTTP_HOST_BAD;
}

/* `wildcards` has the hosts that begin with an asterisk, without it. */
static void host_warn(struct conf *conf, const char *const *host, struct name *wildcards)
{
	struct span text = span_str(*host);
	uint16_t port;

	if (!authority_is_valid(span_from(text, text.at[0] == '.'), &port))
		conf_warn(conf, host,
			  "the host \"%s\" can never match: write a DNS name, an IPv4 address, or "
			  "an IPv6 address in brackets",
			  *host);
	else if (port || span_ends(text, SPAN_LIT(":")))
		conf_warn(conf, host,
			  "the host \"%s\" can never match: hosts are compared without the port, "
			  "on all listeners; remove the port",
			  *host);
	else if (span_eq(text, SPAN_LIT("_")) && name_known(wildcards, SPAN_LIT("")))
		conf_warn(conf, host,
			  "the host \"_\" has no effect, because \"*\" takes all other hosts: "
			  "remove one of them");
	else if (text.at[0] == '.' && name_known(wildcards, text))
		conf_warn(
			conf, host,
			"the host \"%s\" matches no subdomain, because \"*%s\" takes them: remove "
			"the leading dot",
			*host, *host);
}

static void error_pages_warn(struct conf *conf, const struct error_page_conf *pages, size_t n)
{
	bool seen[MAX_STATUS + 1] = { false };

	for (size_t i = 0; i < n; i++) {
		if (pages[i].n_status == 0)
			conf_warn(conf, &pages[i].status,
				  "this page is never used, because `status` is empty: list one");
		for (size_t k = 0; k < pages[i].n_status; k++) {
			if (seen[pages[i].status[k]])
				conf_warn(conf, &pages[i].status[k],
					  "status %u is listed already, and its first page is "
					  "used: remove one",
					  pages[i].status[k]);
			seen[pages[i].status[k]] = true;
		}
	}
}

static void hsts_warn(struct conf *conf, const struct listener_summary *listeners,
		      const struct hsts_conf *hsts)
{
	if (!hsts->set)
		return;
	seconds_warn(conf, &hsts->max_age_ms);
	if (!listeners->has_https)
		conf_warn(conf, hsts,
			  "`hsts` is sent only over TLS, and no HTTP listener has `tls`: behind a "
			  "TLS proxy, set Strict-Transport-Security in `response_headers`");
	if (hsts->preload &&
	    (!hsts->include_subdomains || hsts->max_age_ms / MS_PER_S < PRELOAD_MIN_S))
		conf_warn(conf, &hsts->preload,
			  "the HSTS preload list refuses this policy: set `include_subdomains: "
			  "true` and a `max_age` of at least 365d");
}

static bool has_changes(const struct fields_conf *fields)
{
	return fields->n_remove || fields->n_set || fields->n_append || fields->n_add;
}

/* For a service that has only `pools`. */
static void http_keys_warn(struct conf *conf, const struct service_conf *service)
{
	const struct polish_conf *polish = &service->polish;
	const struct {
		bool is_set;
		const void *place;
		const char *key;
	} keys[] = {
		{ service->n_guards, &service->guards, "guards" },
		{ service->max_body_bytes, &service->max_body_bytes, "max_body" },
		{ service->hsts.set, &service->hsts, "hsts" },
		{ service->https_only, &service->https_only, "https_only" },
		{ service->trace, &service->trace, "trace" },
		{ service->n_error_pages, &service->error_pages, "error_pages" },
		{ has_changes(&service->request_headers), &service->request_headers,
		  "request_headers" },
		{ has_changes(&service->response_headers), &service->response_headers,
		  "response_headers" },
		{ polish->security_headers, &polish->security_headers, "security_headers" },
		{ polish->cors.set, &polish->cors, "cors" },
		{ polish->cookies.set, &polish->cookies, "cookies" },
		{ polish->hide_server, &polish->hide_server, "hide_server" },
	};

	for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
		if (keys[i].is_set)
			conf_warn(conf, keys[i].place,
				  "`%s` applies only to HTTP, and this service has no routes: %s",
				  keys[i].key,
				  keys[i].place == &service->guards
					  ? "set `guards` on the TCP listener"
					  : "remove it");
	}
}

static void steering_warn(struct conf *conf, const struct service_conf *service)
{
	if (service->stall_timeout_set && service->stall_timeout_ms && !service->error_steering)
		conf_warn(conf, &service->stall_timeout_ms,
			  "`stall_timeout` has no effect with `error_steering: false`: remove it");
	if (service->degraded_below_set && service->degraded_below_pct &&
	    service->degraded_below_pct <= service->down_below_pct)
		conf_warn(conf, &service->degraded_below_pct,
			  "the service is down before it is degraded: set `degraded_below` above "
			  "`down_below` (%u)",
			  service->down_below_pct);
}

static void service_warn(struct conf *conf, const struct listener_summary *listeners,
			 const struct service_conf *service)
{
	bool proxies = false;

	steering_warn(conf, service);
	if (service->n_routes == 0) {
		http_keys_warn(conf, service);
		return;
	}
	if (!listeners->has_http)
		conf_warn(conf, &service->routes,
			  "these routes are never used, because every listener has `tcp`: add an "
			  "HTTP listener");
	hsts_warn(conf, listeners, &service->hsts);
	headers_warn(conf, &service->request_headers);
	headers_warn(conf, &service->response_headers);
	polish_warn(conf, listeners, &service->polish);
	error_pages_warn(conf, service->error_pages, service->n_error_pages);
	for (size_t i = 0; i < service->n_routes; i++) {
		const struct route_conf *route = &service->routes[i];

		route_warn(conf, listeners, service, route);
		proxies |= route->proxy.set;
		if (!route->proxy.set && has_changes(&route->request_headers))
			conf_warn(conf, &route->request_headers,
				  "`request_headers` has no effect without `proxy`: use "
				  "`response_headers` for what the client receives");
	}
	if (!proxies && has_changes(&service->request_headers))
		conf_warn(conf, &service->request_headers,
			  "`request_headers` has no effect, because no route has `proxy`: use "
			  "`response_headers` for what the client receives");
}

void services_warn_ignored(struct conf *conf, const struct edge_conf *edge)
{
	const struct listener_summary listeners = listeners_summarize(edge);
	CLEANUP(names_free) struct name *wildcards = NULL;

	for (size_t i = 0; i < edge->n_services; i++) {
		for (size_t k = 0; k < edge->services[i].n_hosts; k++) {
			const char *host = edge->services[i].hosts[k];

			if (host[0] == '*')
				(void)name_add(conf, &wildcards, span_str(host + 1));
		}
	}
	for (size_t i = 0; i < edge->n_services; i++) {
		service_warn(conf, &listeners, &edge->services[i]);
		for (size_t k = 0; k < edge->services[i].n_hosts; k++)
			host_warn(conf, &edge->services[i].hosts[k], wildcards);
	}
	error_pages_warn(conf, edge->error_pages, edge->n_error_pages);
}
