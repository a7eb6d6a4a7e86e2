/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_routes: a service's `routes`: which requests each is for, and what it does with them.
 */
#include "edge/conf/conf_priv.h"
#include "edge/guard/load_shed.h"

/* clang-format off */
static const struct conf_key path_keys[] = {
	CONF_STRING(struct route_path_conf, exact, CONF_OPTIONAL, CONF_NO_INITIAL, "Matches this whole path. `/über` also matches its percent-encoded form."),
	CONF_STRING(struct route_path_conf, prefix, CONF_OPTIONAL, CONF_NO_INITIAL, "Matches paths that begin with this text. Characters that need percent-encoding, such as `ü`, also match in their encoded form. `/api/*` is the same as `/api/`."),
	CONF_STRING(struct route_path_conf, regex, CONF_OPTIONAL, CONF_NO_INITIAL, "Matches paths by an unanchored PCRE2 regular expression, without decoding them. `(?i)` ignores case. With `prefix`, both must match. Groups become `$capture_1` and `$capture_NAME`."),
	CONF_BOOL  (struct route_path_conf, before_regex, "false", "Gives this `prefix` precedence over routes with a `regex`, like nginx's `^~`."),
	CONF_END
};
static const struct conf_section path_section = {
	.name = "services[].routes[].path", .struct_size = sizeof(struct route_path_conf), .keys = path_keys,
	.help = "The paths that a route matches: either `exact`, or one or both of `prefix` and `regex`. See docs/guides/proxy/routing.md for the order of precedence.",
};

static const struct conf_key match_value_keys[] = {
	CONF_STRING(struct match_value_conf, name, CONF_REQUIRED, CONF_NO_INITIAL, "Name of the header, query parameter or cookie."),
	CONF_STRING(struct match_value_conf, value, CONF_OPTIONAL, CONF_NO_INITIAL, "Matches a value that equals this text, byte for byte."),
	CONF_STRING(struct match_value_conf, prefix, CONF_OPTIONAL, CONF_NO_INITIAL, "Matches a value that begins with this text."),
	CONF_STRING(struct match_value_conf, regex, CONF_OPTIONAL, CONF_NO_INITIAL, "Matches a value by an unanchored regular expression. Named groups become `$capture_NAME`."),
	{ .name = "not", .type = CONF_TYPE_BOOL, .offset = offsetof(struct match_value_conf, invert), .initial = "false", .help = "Negates the condition, so that it matches the requests that it otherwise would not." },
	CONF_END
};
const struct conf_section match_headers_section = {
	.name = "services[].routes[].match.headers[]", .struct_size = sizeof(struct match_value_conf), .keys = match_value_keys,
	.help = "A condition on a request header. One matching line of a repeated header is enough. With only `name`, the header must be present.",
};
static const struct conf_section match_query_section = {
	.name = "services[].routes[].match.query[]", .struct_size = sizeof(struct match_value_conf), .keys = match_value_keys,
	.help = "A condition on a query parameter, compared without percent-decoding. One matching occurrence is enough. With only `name`, the parameter must be present.",
};
static const struct conf_section match_cookies_section = {
	.name = "services[].routes[].match.cookies[]", .struct_size = sizeof(struct match_value_conf), .keys = match_value_keys,
	.help = "A condition on a request cookie. One matching occurrence is enough. With only `name`, the cookie must be present.",
};

static const struct conf_key match_keys[] = {
	CONF_LIST_OF(struct match_conf, methods, n_methods, CONF_TYPE_STRING, CONF_OPTIONAL, "Matches requests with one of these methods, such as `[GET, HEAD]`. Standard methods may be written in lower case."),
	CONF_CHOICE (struct match_conf, scheme, schemes, "any", "Matches requests by their scheme. Behind a `forwarded.trusted` proxy, X-Forwarded-Proto gives the scheme."),
	CONF_LIST_OF(struct match_conf, clients, n_clients, CONF_TYPE_PREFIX, CONF_OPTIONAL, "Matches clients in one of these networks, such as `[10.0.0.0/8]`. Behind a `forwarded.trusted` proxy, the real client IP is used."),
	CONF_LIST   (struct match_conf, headers, n_headers, &match_headers_section, CONF_OPTIONAL, "Conditions on request headers, all of which must match."),
	CONF_LIST   (struct match_conf, query,   n_query,   &match_query_section,   CONF_OPTIONAL, "Conditions on query parameters, all of which must match."),
	CONF_LIST   (struct match_conf, cookies, n_cookies, &match_cookies_section, CONF_OPTIONAL, "Conditions on cookies, all of which must match."),
	CONF_END
};
static const struct conf_section match_section = {
	.name = "services[].routes[].match", .struct_size = sizeof(struct match_conf), .keys = match_keys,
	.help = "Conditions that a request must meet besides the path. If one fails, the next route is tried.",
};

static const struct conf_key proxy_keys[] = {
	CONF_STRING(struct route_proxy_conf, pool, CONF_OPTIONAL, CONF_NO_INITIAL, "Name of the pool that receives the requests. Set either this or `split`."),
	{ .name = "split", .type = CONF_TYPE_MAP, .offset = offsetof(struct route_proxy_conf, split.parts), .n_offset = offsetof(struct route_proxy_conf, split.n_parts), .section = &split_section,
	  .help = "Splits traffic between pools by weight, such as `{app: 95, app-next: 5}`, for canary releases. A client gets the same pool on all edges. See docs/guides/proxy/canary.md." },
	{ .name = "split_by", .type = CONF_TYPE_STRING, .offset = offsetof(struct route_proxy_conf, split.by), .help = "Text with variables, such as `$cookie_user`, whose hash selects the pool of a `split`. If it is absent or empty, the client's address is used." },
	{ .name = "split_cookie", .type = CONF_TYPE_STRING, .offset = offsetof(struct route_proxy_conf, split.cookie), .help = "Name of a cookie that keeps a client in its pool of the `split` for 30 days. The cookie holds a six-digit number: `000000` selects the first pool with a non-zero weight, and `999999` the last." },
	{ .name = "upgrade", .type = CONF_TYPE_LIST, .offset = offsetof(struct route_proxy_conf, upgrade), .n_offset = offsetof(struct route_proxy_conf, n_upgrade), .item = CONF_TYPE_STRING,
	  .set_offset = offsetof(struct route_proxy_conf, upgrade_set), .max_items = 16, .help = "Protocols that clients may switch to with Upgrade or HTTP/2 extended CONNECT. The default is `websocket`. `[]` allows none." },
	CONF_SIZE  (struct route_proxy_conf, "buffer_request", buffer_request_bytes, 0, 1 << 30, "0", "Buffers a whole request body of up to this size in memory before contacting an origin. A larger body gets 413. 0 streams the body."),
	CONF_SIZE  (struct route_proxy_conf, "buffer_response", buffer_response_bytes, 0, 1ULL << 40, "0", "How much of a response is read ahead for a slow client, which frees the origin sooner. The edge still forwards data as soon as the client can take it. 0 means 64 KiB."),
	CONF_END
};
static const struct conf_section proxy_section = {
	.name = "services[].routes[].proxy", .struct_size = sizeof(struct route_proxy_conf), .keys = proxy_keys,
	.help = "Forwards requests to the origins of a pool (nginx `proxy_pass`).",
};

static const struct conf_key respond_keys[] = {
	CONF_COUNT (struct route_respond_conf, status, 200, 599, "200", "HTTP status code of the response."),
	CONF_STRING(struct route_respond_conf, body, CONF_OPTIONAL, "", "Response body, with variables. Their values are escaped if `content_type` is HTML, XML, JSON or JavaScript."),
	CONF_STRING(struct route_respond_conf, content_type, CONF_OPTIONAL, "text/plain; charset=utf-8", "Content-Type header of the response."),
	CONF_END
};
static const struct conf_section respond_section = {
	.name = "services[].routes[].respond", .struct_size = sizeof(struct route_respond_conf), .keys = respond_keys,
	.help = "Sends a fixed response without contacting an origin (nginx `return`).",
};

static const struct conf_choice priorities[] = { { "low", OVERLOAD_LOW }, { "normal", OVERLOAD_NORMAL }, { "high", OVERLOAD_HIGH }, { NULL, 0 } };
static const struct conf_key route_keys[] = {
	CONF_SECTION(struct route_conf, path, &path_section, CONF_REQUIRED, "The paths that this route matches."),
	CONF_SECTION(struct route_conf, match, &match_section, CONF_OPTIONAL, "Further conditions on the method, scheme, client, headers, query or cookies."),
	CONF_SECTION_OPTIONAL(struct route_conf, proxy,   &proxy_section,   "Forwards requests to the origins of a pool."),
	CONF_SECTION_OPTIONAL(struct route_conf, respond, &respond_section, "Sends a fixed response from the edge."),
	CONF_SECTION_OPTIONAL(struct route_conf, files,   &files_section,   "Serves static files from a directory."),
	CONF_SECTION_OPTIONAL(struct route_conf, redirect, &redirect_section, "Redirects clients to another URL."),
	{ .name = "guards", .type = CONF_TYPE_LIST, CONF_AT(struct route_conf, guards), .n_offset = offsetof(struct route_conf, n_guards), .item = CONF_TYPE_STRING,
	  .set_offset = offsetof(struct route_conf, guards_set), .help = "Names of `guards` that apply to this route, after those of the service." },
	CONF_SECTION(struct route_conf, rewrite, &rewrite_section, CONF_OPTIONAL, "Rewrites the path and query for `proxy`, `files` or `redirect`."),
	CONF_SECTION(struct route_conf, request_headers,  &request_headers_section,  CONF_OPTIONAL, "Changes request headers, after the service's changes."),
	CONF_SECTION(struct route_conf, response_headers, &response_headers_section, CONF_OPTIONAL, "Changes response headers, after the service's changes."),
	POLISH_KEYS(struct route_conf),
	CONF_SECTION_OPTIONAL(struct route_conf, mirror,  &mirror_section,  "Sends copies of the proxied requests to another pool."),
	CONF_SECTION_OPTIONAL(struct route_conf, cache,   &cache_section,   "Caches the responses of `proxy` in a cache store."),
	CONF_SECTION_OPTIONAL(struct route_conf, compress, &compress_section, "Compresses responses. Give a list of encodings, such as `[zstd, br, gzip]`, or a section with further options."),
	CONF_CHOICE (struct route_conf, priority, priorities, "normal", "Load shedding priority of this route. Above `limits.max_queue_delay`, `low` requests are refused first and `high` requests last."),
	{ .name = "max_body", .type = CONF_TYPE_SIZE, CONF_AT(struct route_conf, max_body_bytes), .has_range = true, .min = 0, .max = 1ULL << 50, .set_offset = offsetof(struct route_conf, max_body_set),
	  .help = "Maximum request body (upload) size; a larger body gets 413. 0 means no limit. The default is the service's `max_body`." },
	{ .name = "access_log", .type = CONF_TYPE_BOOL, .offset = offsetof(struct route_conf, access_log), .set_offset = offsetof(struct route_conf, access_log_set),
	  .help = "Whether this route's requests are written to the access logs. The default is the service's setting." },
	CONF_END
};
const struct conf_section route_section = {
	.name = "services[].routes[]", .struct_size = sizeof(struct route_conf), .keys = route_keys,
	.help = "A route matches requests and has one action: `proxy`, `files`, `respond` or `redirect`. With both `files` and `proxy`, requests for missing files are proxied.",
};
/* clang-format on */
