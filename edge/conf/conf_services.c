/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_services: `services`, and the pages of errors. Their routes: conf_routes.c.
 */
#include "edge/conf/conf_priv.h"

/* clang-format off */
static const struct conf_key hsts_keys[] = {
	CONF_DURATION(struct hsts_conf, "max_age", max_age_ms, 0, 3 * 366LL * DAY_MS, "365d", "How long browsers use only HTTPS for the host. 0s makes them forget the policy."),
	CONF_BOOL    (struct hsts_conf, include_subdomains, "false", "Applies the HSTS policy to all subdomains as well."),
	CONF_BOOL    (struct hsts_conf, preload, "false", "Adds the `preload` directive, which permits inclusion in the browsers' HSTS preload list."),
	CONF_END
};
static const struct conf_section hsts_section = {
	.name = "services[].hsts", .struct_size = sizeof(struct hsts_conf), .keys = hsts_keys,
	.help = "Adds Strict-Transport-Security (HSTS, RFC 6797) to every response over TLS, replacing the origin's header.",
};

static const struct conf_key capacity_keys[] = {
	CONF_COUNT(struct service_capacity, requests_per_second, 0, 100000000, "0", "Requests per second that the service can handle through this edge. A region's capacity is the sum over its edges. With 0, only `node.capacity` applies."),
	CONF_END
};
static const struct conf_section capacity_section = {
	.name = "services[].capacity", .struct_size = sizeof(struct service_capacity), .keys = capacity_keys,
	.help = "Capacity of a service whose origins saturate before the edge does. See docs/guides/dns/capacity.md.",
};

static const struct conf_key error_page_keys[] = {
	{ .name = "status", .type = CONF_TYPE_LIST, .offset = offsetof(struct error_page_conf, status), .n_offset = offsetof(struct error_page_conf, n_status),
	  .item = CONF_TYPE_COUNT, .has_range = true, .min = 400, .max = 599, .max_items = 64, .required = true, .help = "The HTTP status codes that use this page." },
	CONF_PATH  (struct error_page_conf, file, CONF_OPTIONAL, CONF_NO_INITIAL, "File with the page, read at start and at each reload. Variables in it are expanded and HTML-escaped. Write `$$` for a dollar sign."),
	CONF_STRING(struct error_page_conf, body, CONF_OPTIONAL, CONF_NO_INITIAL, "Text of the page, with variables, as an alternative to `file`."),
	CONF_STRING(struct error_page_conf, content_type, CONF_OPTIONAL, "text/html; charset=utf-8", "Content-Type header of the page."),
	CONF_BOOL  (struct error_page_conf, intercept, "false", "Also replaces an origin's response with this status, except for gRPC (nginx `proxy_intercept_errors`). The origin's WWW-Authenticate, Allow and Retry-After headers are kept."),
	CONF_END
};
const struct conf_section error_page_section = {
	.name = "error_pages[]", .struct_size = sizeof(struct error_page_conf), .keys = error_page_keys,
	.help = "A custom error page. A service's pages take precedence over the top-level ones. Without a page, the body is one line of text.",
};

static const struct conf_key service_keys[] = {
	CONF_STRING (struct service_conf, name, CONF_REQUIRED, CONF_NO_INITIAL, "Unique name of the service. Use the same name on all edges, because GTMs steer by it."),
	CONF_LIST_OF(struct service_conf, hosts, n_hosts, CONF_TYPE_STRING, CONF_OPTIONAL, "Host names of the service, without a port. `*.example.com` matches all subdomains, and `.example.com` also the domain itself. `*` or `_` matches all other hosts."),
	CONF_LIST   (struct service_conf, routes, n_routes, &route_section, CONF_OPTIONAL, "The routes of the service. At least one is required, unless the service only has `pools`."),
	CONF_LIST_OF(struct service_conf, pools, n_pools, CONF_TYPE_STRING, CONF_OPTIONAL, "Pools of TCP listeners whose health determines this service's health for GTMs. Such a service needs no hosts or routes."),
	CONF_SECTION(struct service_conf, capacity, &capacity_section, CONF_OPTIONAL, "The request rate that the service can handle. Above it, DNS moves clients to other regions (spillover)."),
	CONF_SIZE   (struct service_conf, "max_body", max_body_bytes, 0, 1ULL << 50, "0", "Maximum request body (upload) size; a larger body gets 413. 0 means no limit. Like nginx's `client_max_body_size`."),
	CONF_LIST_OF(struct service_conf, guards, n_guards, CONF_TYPE_STRING, CONF_OPTIONAL, "Names of `guards` that apply to all routes of the service."),
	CONF_SECTION_OPTIONAL(struct service_conf, hsts, &hsts_section, "Sends the Strict-Transport-Security (HSTS) header over TLS."),
	CONF_BOOL   (struct service_conf, https_only, "false", "Redirects HTTP requests to the same URL over HTTPS, with status 308. ACME challenges under `/.well-known/acme-challenge/` are exempt."),
	CONF_SECTION(struct service_conf, request_headers,  &request_headers_section,  CONF_OPTIONAL, "Changes request headers on all routes of the service."),
	CONF_SECTION(struct service_conf, response_headers, &response_headers_section, CONF_OPTIONAL, "Changes response headers on all routes of the service."),
	POLISH_KEYS(struct service_conf),
	CONF_LIST   (struct service_conf, error_pages, n_error_pages, &error_page_section, CONF_OPTIONAL, "Custom error pages for this service."),
	CONF_BOOL   (struct service_conf, access_log, "true", "Whether the service's requests are written to the access logs. A route can override it."),
	CONF_BOOL   (struct service_conf, rescue, "true", "Lets this service use rescue (cross-region request forwarding), both to and from other regions. It needs a listener with `rescue`."),
	CONF_BOOL   (struct service_conf, error_steering, "true", "Reports failed requests to the cluster, so that GTMs move clients away from a region that fails while others work. See docs/guides/dns/error-steering.md."),
	{ .name = "stall_timeout", .type = CONF_TYPE_DURATION, CONF_AT(struct service_conf, stall_timeout_ms), .has_range = true, .min = 0, .max = DAY_MS, .initial = "3s",
	  .set_offset = offsetof(struct service_conf, stall_timeout_set), .help = "How long a request may wait for a response before `error_steering` counts it as failed. The wait must also be twice as long as the slowest recent response for that path. The request is not aborted. 0s turns this off." },
	CONF_BOOL   (struct service_conf, ignore_client_abort, "false", "Lets the origin request continue when an HTTP/1 client closes its connection, instead of cancelling it. Like nginx's `proxy_ignore_client_abort on`."),
	CONF_BOOL   (struct service_conf, trace, "false", "Forwards TRACE requests to origins, which may echo their headers. Otherwise TRACE gets 405."),
	{ .name = "degraded_below", .type = CONF_TYPE_COUNT, .offset = offsetof(struct service_conf, degraded_below_pct), .suffix = "%", .has_range = true, .min = 0, .max = 100,
	  .initial = "50", .set_offset = offsetof(struct service_conf, degraded_below_set), .help = "The service is reported as degraded when its healthy origins make up less than this percentage of the total origin weight." },
	{ .name = "down_below", .type = CONF_TYPE_COUNT, .offset = offsetof(struct service_conf, down_below_pct), .suffix = "%", .has_range = true, .min = 1, .max = 100,
	  .initial = "1", .help = "The service is reported as down when its healthy origins make up less than this percentage of the total origin weight. DNS then fails over, but requests that still arrive are served." },
	CONF_END
};
const struct conf_section service_section = {
	.name = "services[]", .struct_size = sizeof(struct service_conf), .keys = service_keys,
	.help = "A virtual host: host names and their routes, under the name by which the cluster tracks its health.",
};
