/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_routes: a service's `routes`: which requests each is for, and what it does with them.
 */
#include "edge/conf/conf_priv.h"
#include "edge/guard/overload.h"

/* clang-format off */
static const struct conf_key path_keys[] = {
	CONF_STRING(struct route_path_conf, exact, CONF_OPTIONAL, CONF_NO_INITIAL, "the whole path; `/über` also matches its percent-encoded form"),
	CONF_STRING(struct route_path_conf, prefix, CONF_OPTIONAL, CONF_NO_INITIAL, "what the path begins with, likewise; `/api/*` is the same as `/api/`"),
	CONF_STRING(struct route_path_conf, regex, CONF_OPTIONAL, CONF_NO_INITIAL, "an expression (PCRE2) that fits anywhere in the path as it came; `^` and `$` are its ends, `(?i)` before it ignores case. With `prefix`: only paths that begin so are asked. What its groups capture: `$capture_1`, `$capture_NAME`"),
	CONF_BOOL  (struct route_path_conf, before_regex, "false", "with `prefix`: it comes before routes with expressions, as nginx's `^~` does"),
	CONF_END
};
static const struct conf_section path_section = {
	.name = "services[].routes[].path", .struct_size = sizeof(struct route_path_conf), .keys = path_keys,
	.help = "Which paths a route is for: `exact` alone, or `prefix`, `regex`, or both. Of all routes that fit a request one wins: exact paths come first, then prefixes with `before_regex`, the longest first, then expressions, then prefixes, the longest first; among these the one with more conditions in `match`; then the one that stands first in the file.",
};

static const struct conf_key match_value_keys[] = {
	CONF_STRING(struct match_value_conf, name, CONF_REQUIRED, CONF_NO_INITIAL, "of the field, parameter or cookie"),
	CONF_STRING(struct match_value_conf, value, CONF_OPTIONAL, CONF_NO_INITIAL, "it is this, byte for byte"),
	CONF_STRING(struct match_value_conf, prefix, CONF_OPTIONAL, CONF_NO_INITIAL, "it begins so"),
	CONF_STRING(struct match_value_conf, regex, CONF_OPTIONAL, CONF_NO_INITIAL, "an expression fits anywhere in it; named groups are captured: `$capture_NAME`"),
	{ .name = "not", .type = CONF_TYPE_BOOL, .offset = offsetof(struct match_value_conf, invert), .initial = "false", .help = "it holds when this does not" },
	CONF_END
};
const struct conf_section match_headers_section = {
	.name = "services[].routes[].match.headers[]", .struct_size = sizeof(struct match_value_conf), .keys = match_value_keys,
	.help = "A field of the request: one of its lines fits. With its name alone: it is there.",
};
static const struct conf_section match_query_section = {
	.name = "services[].routes[].match.query[]", .struct_size = sizeof(struct match_value_conf), .keys = match_value_keys,
	.help = "A parameter of the query, as it came: what is coded as `%61` is not decoded. With its name alone: it is there.",
};
static const struct conf_section match_cookies_section = {
	.name = "services[].routes[].match.cookies[]", .struct_size = sizeof(struct match_value_conf), .keys = match_value_keys,
	.help = "A cookie of the request. With its name alone: it is there.",
};

static const struct conf_key match_keys[] = {
	CONF_LIST_OF(struct match_conf, methods, n_methods, CONF_TYPE_STRING, CONF_OPTIONAL, "one of these: `[GET, HEAD]`"),
	CONF_CHOICE (struct match_conf, scheme, schemes, "any", "how the client came; behind `forwarded.trusted` proxies, as X-Forwarded-Proto says"),
	CONF_LIST_OF(struct match_conf, clients, n_clients, CONF_TYPE_PREFIX, CONF_OPTIONAL, "the client's address is in one of these: `[10.0.0.0/8]`; behind `forwarded.trusted` proxies, as they say"),
	CONF_LIST   (struct match_conf, headers, n_headers, &match_headers_section, CONF_OPTIONAL, "fields of the request, all of these"),
	CONF_LIST   (struct match_conf, query,   n_query,   &match_query_section,   CONF_OPTIONAL, "parameters of the query, all of these"),
	CONF_LIST   (struct match_conf, cookies, n_cookies, &match_cookies_section, CONF_OPTIONAL, "cookies, all of these"),
	CONF_END
};
static const struct conf_section match_section = {
	.name = "services[].routes[].match", .struct_size = sizeof(struct match_conf), .keys = match_keys,
	.help = "What a route asks of a request besides its path. All must hold; where they do not, the next route that fits is asked.",
};

static const struct conf_key proxy_keys[] = {
	CONF_STRING(struct route_proxy_conf, pool, CONF_OPTIONAL, CONF_NO_INITIAL, "the pool that answers"),
	{ .name = "split", .type = CONF_TYPE_MAP, .offset = offsetof(struct route_proxy_conf, split.parts), .n_offset = offsetof(struct route_proxy_conf, split.n_parts), .section = &split_section,
	  .help = "or several pools, each with its weight: `{app: 95, app-next: 5}`. The same client gets the same pool, on all edges; one that has more weight than before keeps those that it had" },
	{ .name = "split_by", .type = CONF_TYPE_STRING, .offset = offsetof(struct route_proxy_conf, split.by), .help = "whose pool is the same, with variables: `$cookie_user`; not given, or empty: the client's address" },
	{ .name = "split_cookie", .type = CONF_TYPE_STRING, .offset = offsetof(struct route_proxy_conf, split.cookie), .help = "a cookie that remembers it for 30 days, by this name. `000000` is in the first pool, `999999` in the last, for who wants to choose" },
	{ .name = "upgrade", .type = CONF_TYPE_LIST, .offset = offsetof(struct route_proxy_conf, upgrade), .n_offset = offsetof(struct route_proxy_conf, n_upgrade), .item = CONF_TYPE_STRING,
	  .set_offset = offsetof(struct route_proxy_conf, upgrade_set), .max_items = 16, .help = "protocols that a client may ask for (Upgrade, or HTTP/2's extended CONNECT); not given: `websocket`; `[]`: none" },
	CONF_SIZE  (struct route_proxy_conf, "buffer_request", buffer_request_bytes, 0, 1 << 30, "0", "read a request's body whole, up to this size, before an origin is asked; a larger one gets 413. 0: hand it on as it comes"),
	CONF_SIZE  (struct route_proxy_conf, "buffer_response", buffer_response_bytes, 0, 1ULL << 40, "0", "of a response's body, for a client that is slower than its origin: so much is taken ahead, and the origin is free the sooner. What comes is always sent on at once. 0: 64 KiB at most"),
	CONF_END
};
static const struct conf_section proxy_section = {
	.name = "services[].routes[].proxy", .struct_size = sizeof(struct route_proxy_conf), .keys = proxy_keys,
	.help = "Hands requests on to an origin.",
};

static const struct conf_key respond_keys[] = {
	CONF_COUNT (struct route_respond_conf, status, 200, 599, "200", "of the answer"),
	CONF_STRING(struct route_respond_conf, body, CONF_OPTIONAL, "", "of the answer, with variables; what is foreign in them is escaped for HTML, XML, JSON and JavaScript, by its type"),
	CONF_STRING(struct route_respond_conf, content_type, CONF_OPTIONAL, "text/plain; charset=utf-8", "of the body"),
	CONF_END
};
static const struct conf_section respond_section = {
	.name = "services[].routes[].respond", .struct_size = sizeof(struct route_respond_conf), .keys = respond_keys,
	.help = "Answers by itself.",
};

static const struct conf_choice priorities[] = { { "low", OVERLOAD_LOW }, { "normal", OVERLOAD_NORMAL }, { "high", OVERLOAD_HIGH }, { NULL, 0 } };
static const struct conf_key route_keys[] = {
	CONF_SECTION(struct route_conf, path, &path_section, CONF_REQUIRED, "which paths it is for"),
	CONF_SECTION(struct route_conf, match, &match_section, CONF_OPTIONAL, "what else must hold"),
	CONF_SECTION_OPTIONAL(struct route_conf, proxy,   &proxy_section,   "hand on to a pool"),
	CONF_SECTION_OPTIONAL(struct route_conf, respond, &respond_section, "answer by itself"),
	CONF_SECTION_OPTIONAL(struct route_conf, files,   &files_section,   "answer with files of a folder"),
	CONF_SECTION_OPTIONAL(struct route_conf, redirect, &redirect_section, "send clients elsewhere"),
	{ .name = "guards", .type = CONF_TYPE_LIST, CONF_AT(struct route_conf, guards), .n_offset = offsetof(struct route_conf, n_guards), .item = CONF_TYPE_STRING,
	  .set_offset = offsetof(struct route_conf, guards_set), .help = "names of `guards` that hold for it, behind the service's" },
	CONF_SECTION(struct route_conf, rewrite, &rewrite_section, CONF_OPTIONAL, "another path and other parameters, for an origin, a file or in a redirect"),
	CONF_SECTION(struct route_conf, request_headers,  &request_headers_section,  CONF_OPTIONAL, "what changes in a request's fields, after the service's"),
	CONF_SECTION(struct route_conf, response_headers, &response_headers_section, CONF_OPTIONAL, "what changes in a response's fields, after the service's"),
	POLISH_KEYS(struct route_conf),
	CONF_SECTION_OPTIONAL(struct route_conf, mirror,  &mirror_section,  "what `proxy` gets another pool gets, too"),
	CONF_SECTION_OPTIONAL(struct route_conf, cache,   &cache_section,   "store what `proxy` brings"),
	CONF_SECTION_OPTIONAL(struct route_conf, compress, &compress_section, "compress responses: `[zstd, br, gzip]`"),
	CONF_CHOICE (struct route_conf, priority, priorities, "normal", "of its requests when more come than can be served (`limits.lag`): `low` ones are the first that are turned away, `high` ones the last"),
	{ .name = "max_body", .type = CONF_TYPE_SIZE, CONF_AT(struct route_conf, max_body_bytes), .has_range = true, .min = 0, .max = 1ULL << 50, .set_offset = offsetof(struct route_conf, max_body_set),
	  .help = "the largest request body; a larger one gets 413. 0: no limit; not given: the service's `max_body`" },
	{ .name = "access_log", .type = CONF_TYPE_BOOL, .offset = offsetof(struct route_conf, access_log), .set_offset = offsetof(struct route_conf, access_log_set),
	  .help = "its requests get lines in access logs; not given: as the service says" },
	CONF_END
};
const struct conf_section route_section = {
	.name = "services[].routes[]", .struct_size = sizeof(struct route_conf), .keys = route_keys,
	.help = "What is done with some requests: exactly one of the actions; or `files` and `proxy`, which then answers for what is not there.",
};
/* clang-format on */
