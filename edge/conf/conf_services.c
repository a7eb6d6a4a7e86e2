/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_services: `services`, and the pages of errors. Their routes: conf_routes.c.
 */
#include "edge/conf/conf_priv.h"

/* clang-format off */
static const struct conf_key hsts_keys[] = {
	CONF_DURATION(struct hsts_conf, "max_age", max_age_ms, 0, 3 * 366LL * DAY_MS, "365d", "how long a browser comes by TLS alone; 0s: no longer"),
	CONF_BOOL    (struct hsts_conf, include_subdomains, "false", "also to all names below"),
	CONF_BOOL    (struct hsts_conf, preload, "false", "may be built into browsers"),
	CONF_END
};
static const struct conf_section hsts_section = {
	.name = "services[].hsts", .struct_size = sizeof(struct hsts_conf), .keys = hsts_keys,
	.help = "Strict-Transport-Security (RFC 6797), on every response that goes over TLS; an origin's gives way.",
};

static const struct conf_key capacity_keys[] = {
	CONF_COUNT(struct service_capacity, requests_per_second, 0, 100000000, "0", "through this edge: a region's is the sum of its edges'; 0: no limit but `node.capacity`"),
	CONF_END
};
static const struct conf_section capacity_section = {
	.name = "services[].capacity", .struct_size = sizeof(struct service_capacity), .keys = capacity_keys,
	.help = "For a service whose origins are full before the edge is. See docs/capacity.md.",
};

static const struct conf_key error_page_keys[] = {
	{ .name = "status", .type = CONF_TYPE_LIST, .offset = offsetof(struct error_page_conf, status), .n_offset = offsetof(struct error_page_conf, n_status),
	  .item = CONF_TYPE_COUNT, .has_range = true, .min = 400, .max = 599, .max_items = 64, .required = true, .help = "for which it is" },
	CONF_PATH  (struct error_page_conf, file, CONF_OPTIONAL, CONF_NO_INITIAL, "the page; variables in it are expanded, and what is foreign in them is escaped for HTML. Read with the configuration"),
	CONF_STRING(struct error_page_conf, body, CONF_OPTIONAL, CONF_NO_INITIAL, "the page itself, instead of a file"),
	CONF_STRING(struct error_page_conf, content_type, CONF_OPTIONAL, "text/html; charset=utf-8", "of the page"),
	CONF_BOOL  (struct error_page_conf, intercept, "false", "also in place of an origin's answer with that status, whose WWW-Authenticate, Allow and Retry-After stay"),
	CONF_END
};
const struct conf_section error_page_section = {
	.name = "error_pages[]", .struct_size = sizeof(struct error_page_conf), .keys = error_page_keys,
	.help = "What an error's answer says. A service's come before those of the whole edge; without any it is a line of text.",
};

static const struct conf_key service_keys[] = {
	CONF_STRING (struct service_conf, name, CONF_REQUIRED, CONF_NO_INITIAL, "the name that GTMs steer by"),
	CONF_LIST_OF(struct service_conf, hosts, n_hosts, CONF_TYPE_STRING, CONF_OPTIONAL, "`www.example.com`, `*.example.com` for all below it, `.example.com` for both the domain and all below it, `*` or `_` for all other hosts. No port"),
	CONF_LIST   (struct service_conf, routes, n_routes, &route_section, CONF_OPTIONAL, "at least one, but for a service of `pools`"),
	CONF_LIST_OF(struct service_conf, pools, n_pools, CONF_TYPE_STRING, CONF_OPTIONAL, "those that `listeners[].tcp` uses for it: GTMs steer by their health, and hosts and routes are not needed"),
	CONF_SECTION(struct service_conf, capacity, &capacity_section, CONF_OPTIONAL, "what it can carry"),
	CONF_SIZE   (struct service_conf, "max_body", max_body_bytes, 0, 1ULL << 50, "0", "of a request's body; a larger one gets 413. 0: no limit, for bodies are streamed and cost no memory"),
	CONF_LIST_OF(struct service_conf, guards, n_guards, CONF_TYPE_STRING, CONF_OPTIONAL, "names of `guards` that hold for all its routes"),
	CONF_SECTION_OPTIONAL(struct service_conf, hsts, &hsts_section, "browsers come by TLS alone"),
	CONF_BOOL   (struct service_conf, https_only, "false", "who comes by http is sent to the same URL by https, with 308; tokens (letters, digits, `-`, `_`) in `/.well-known/acme-challenge/` are served as they are"),
	CONF_SECTION(struct service_conf, request_headers,  &request_headers_section,  CONF_OPTIONAL, "what changes in a request's fields"),
	CONF_SECTION(struct service_conf, response_headers, &response_headers_section, CONF_OPTIONAL, "what changes in a response's fields"),
	POLISH_KEYS(struct service_conf),
	CONF_LIST   (struct service_conf, error_pages, n_error_pages, &error_page_section, CONF_OPTIONAL, "what an error's answer says"),
	CONF_BOOL   (struct service_conf, access_log, "true", "its requests get lines in access logs, where their route does not say"),
	CONF_BOOL   (struct service_conf, rescue, "true", "where a listener has `rescue`: what cannot be served here is taken to another region, and what others cannot is served here"),
	CONF_BOOL   (struct service_conf, error_steering, "true", "report failed requests to the cluster, so that GTMs move clients away from a region that fails while others work; see docs/error-steering.md"),
	{ .name = "stall_timeout", .type = CONF_TYPE_DURATION, CONF_AT(struct service_conf, stall_timeout_ms), .has_range = true, .min = 0, .max = DAY_MS, .initial = "3s",
	  .set_offset = offsetof(struct service_conf, stall_timeout_set), .help = "for `error_steering`: a request counts as failed when it has waited this long for a response, and twice as long as its path has recently taken. The request is not aborted. 0s: waiting never counts" },
	CONF_BOOL   (struct service_conf, ignore_client_abort, "false", "let the origin request of an HTTP/1 client that has closed its connection run on, instead of cancelling it. Like nginx's `proxy_ignore_client_abort on`"),
	CONF_BOOL   (struct service_conf, trace, "false", "hand TRACE on to origins, which may reflect what it carries; else it gets 405"),
	{ .name = "degraded_below", .type = CONF_TYPE_COUNT, .offset = offsetof(struct service_conf, degraded_below_pct), .suffix = "%", .has_range = true, .min = 0, .max = 100,
	  .initial = "50", .set_offset = offsetof(struct service_conf, degraded_below_set), .help = "percent of its origins' weight that must be up, or the cluster hears that the service is degraded" },
	{ .name = "down_below", .type = CONF_TYPE_COUNT, .offset = offsetof(struct service_conf, down_below_pct), .suffix = "%", .has_range = true, .min = 1, .max = 100,
	  .initial = "1", .help = "likewise, or the cluster hears that it is down, and clients are sent to another region; who comes all the same is served" },
	CONF_END
};
const struct conf_section service_section = {
	.name = "services[]", .struct_size = sizeof(struct service_conf), .keys = service_keys,
	.help = "Hosts and routes under one name.",
};
