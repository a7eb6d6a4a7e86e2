/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_cache: `stores`, and a route's `cache`.
 */
#include "edge/conf/conf_priv.h"

/* clang-format off */
static const struct conf_key store_disk_keys[] = {
	CONF_PATH (struct cache_disk_conf, path, CONF_REQUIRED, CONF_NO_INITIAL, "a folder of its own, made if its parent is there; one process at a time uses it"),
	CONF_SIZE (struct cache_disk_conf, "size", size_bytes, 64ULL << 20, 1ULL << 46, "10GiB", "of all its files"),
	CONF_COUNT(struct cache_disk_conf, readers, 1, 64, "4", "threads that read"),
	CONF_END
};
static const struct conf_section store_disk_section = {
	.name = "stores[].disk", .struct_size = sizeof(struct cache_disk_conf), .keys = store_disk_keys,
	.help = "What is stored is written here, too, and found again after a restart. A full or failing disk turns this off, and it tries again. A change needs a restart.",
};

static const struct conf_key store_keys[] = {
	CONF_STRING  (struct cache_conf, name, CONF_REQUIRED, CONF_NO_INITIAL, "used in routes and logs"),
	CONF_SIZE    (struct cache_conf, "memory", memory_bytes, 1 << 20, 1ULL << 44, "256MiB", "for what is stored, all counted; what is being fetched comes on top"),
	CONF_DURATION(struct cache_conf, "inactive", inactive_ms, 0, 3650.0 * DAY_MS, "0s", "what nobody asked for so long goes, fresh or not; 0s: it goes when there is no room"),
	CONF_SECTION_OPTIONAL(struct cache_conf, disk, &store_disk_section, "the larger and slower half"),
	CONF_END
};
const struct conf_section store_section = {
	.name = "stores[]", .struct_size = sizeof(struct cache_conf), .keys = store_keys,
	.help = "Memory for responses, shared by all workers. A reload keeps what is stored.",
};

static const struct conf_choice cache_queries[] = { { "all", CACHE_QUERY_ALL }, { "none", CACHE_QUERY_NONE }, { NULL, 0 } };
static const struct conf_key cache_key_keys[] = {
	CONF_BOOL   (struct cache_key_conf, scheme, "true",  "http and https are two"),
	CONF_BOOL   (struct cache_key_conf, host,   "true",  "each host, with its port, is another; false: all hosts of the service share what is stored, and a host that an origin reflects is reflected to all"),
	CONF_BOOL   (struct cache_key_conf, method, "false", "HEAD is another than GET: then it is not answered from a GET's response"),
	CONF_CHOICE (struct cache_key_conf, query, cache_queries, "all", "what follows the question mark: `all` of it as it came, or `none`"),
	CONF_LIST_OF(struct cache_key_conf, query_only, n_query_only, CONF_TYPE_STRING, CONF_OPTIONAL, "the parameters that count, `name` or `begin*`; the others do not reach the origin"),
	CONF_LIST_OF(struct cache_key_conf, query_except, n_query_except, CONF_TYPE_STRING, CONF_OPTIONAL, "the parameters that do not count, and do not reach the origin: `[utm_*, fbclid]`"),
	CONF_LIST_OF(struct cache_key_conf, headers, n_headers, CONF_TYPE_STRING, CONF_OPTIONAL, "fields of the request that count"),
	CONF_LIST_OF(struct cache_key_conf, cookies, n_cookies, CONF_TYPE_STRING, CONF_OPTIONAL, "cookies that are part of the key: `name`, or `prefix*` for all whose name begins with the prefix"),
	CONF_END
};
static const struct conf_section cache_key_section = {
	.name = "services[].routes[].cache.key", .struct_size = sizeof(struct cache_key_conf), .keys = cache_key_keys,
	.help = "What tells one stored response from another, beside what responses vary by. The path always counts, byte for byte. What does not count is not sent to the origin for a response that is shared.",
};

static const struct conf_key cache_valid_keys[] = {
	{ .name = "", .type = CONF_TYPE_DURATION, .offset = offsetof(struct cache_valid_conf, valid_ms), .has_range = true, .min = 0, .max = 3650.0 * DAY_MS, .help = "how long" },
	CONF_END
};
static const struct conf_section cache_valid_section = {
	.name = "services[].routes[].cache.valid", .struct_size = sizeof(struct cache_valid_conf), .keys = cache_valid_keys, .key_offset = offsetof(struct cache_valid_conf, status),
	.help = "How long a response is fresh that does not say so itself, by status: `200`, `4xx`, `any`; the first that fits.",
};

static const struct conf_choice cache_set_cookies[] = { { "explicit", CACHE_COOKIE_EXPLICIT }, { "refuse", CACHE_COOKIE_REFUSE }, { "strip", CACHE_COOKIE_STRIP }, { NULL, 0 } };
static const struct conf_key cache_keys[] = {
	CONF_STRING  (struct cache_rules_conf, store, CONF_REQUIRED, CONF_NO_INITIAL, "the store, by its name in `stores`"),
	CONF_MAP     (struct cache_rules_conf, valid, n_valid, &cache_valid_section, "how long a response is fresh that does not say so itself: `{\"200\": 60m, \"404\": 1m, any: 10s}`. `any` and `4xx` leave out what speaks of one request alone: 400, 406, 408, 411 to 417, 421 to 431"),
	CONF_SECTION (struct cache_rules_conf, key, &cache_key_section, CONF_OPTIONAL, "what tells one stored response from another"),
	CONF_LIST_OF (struct cache_rules_conf, bypass, n_bypass, CONF_TYPE_STRING, CONF_OPTIONAL, "ask the origin, and store what it says, when one of these, variables expanded, is neither empty nor `0`: `[$header_x_refresh]`"),
	CONF_LIST_OF (struct cache_rules_conf, no_store, n_no_store, CONF_TYPE_STRING, CONF_OPTIONAL, "store nothing of it, likewise"),
	CONF_LIST_OF (struct cache_rules_conf, ignore, n_ignore, CONF_TYPE_STRING, CONF_OPTIONAL, "fields of the response that have no say: `Cache-Control`, `Expires`, `Age`, `Vary`. What is private stays so only if the origin is asked"),
	{ .name = "targets", .type = CONF_TYPE_LIST, .offset = offsetof(struct cache_rules_conf, targets), .n_offset = offsetof(struct cache_rules_conf, n_targets), .item = CONF_TYPE_STRING,
	  .set_offset = offsetof(struct cache_rules_conf, targets_set), .max_items = 8, .help = "targeted fields (RFC 9213) that take the place of Cache-Control and Expires, the first that is there; not given: `[CDN-Cache-Control]`" },
	CONF_BOOL    (struct cache_rules_conf, requests, "true", "a client's Cache-Control has a say: it may ask for a fresher response, or for a stored one alone"),
	CONF_CHOICE  (struct cache_rules_conf, set_cookie, cache_set_cookies, "refuse", "what happens to a response with Set-Cookie. `refuse`: it is not stored. `strip`: it is stored without the cookie. `explicit`: it is stored if it states its own lifetime, and every client receives the cookie"),
	CONF_COUNT   (struct cache_rules_conf, min_uses, 1, 1000000, "1", "requests before a response is stored"),
	CONF_SIZE    (struct cache_rules_conf, "max_object", max_object_bytes, 0, 1ULL << 40, "64MiB", "a larger response passes through"),
	CONF_SIZE    (struct cache_rules_conf, "slice", slice_bytes, 0, CACHE_SLICE_MAX_BYTES, "0", "fetch and store what a GET asks for in parts of this size, 64KiB to 64MiB, each when it is needed; `max_object` is for all of them together, and each must fit into half of the store. 0: whole"),
	CONF_DURATION(struct cache_rules_conf, "stale_while_revalidate", swr_ms, 0, 3650.0 * DAY_MS, "0s", "how long a stale response may be served during revalidation, unless the response has its own `stale-while-revalidate`. Also covers responses without a lifetime, which may be personal"),
	{ .name = "stale_if_error", .type = CONF_TYPE_DURATION, CONF_AT(struct cache_rules_conf, sie_ms), .has_range = true, .min = 0, .max = 3650.0 * DAY_MS, .initial = "1h",
	  .set_offset = offsetof(struct cache_rules_conf, sie_set), .help = "how long a stale response may be served when the origin fails or answers 500, 502, 503 or 504, unless the response has its own `stale-if-error`. The default covers only responses that were once fresh. A value set here also covers those without a lifetime, which may be personal" },
	CONF_DURATION(struct cache_rules_conf, "pass",  pass_ms,  0, DAY_MS, "10s", "how long it is remembered that a response was not to be stored: until then nobody waits for another's"),
	{ .name = "heuristic_pct", .type = CONF_TYPE_COUNT, CONF_AT(struct cache_rules_conf, heuristic_pct), .suffix = "%", .has_range = true, .min = 0, .max = 100, .initial = "10",
	  .set_offset = offsetof(struct cache_rules_conf, heuristic_pct_set), .help = "heuristic freshness: the lifetime of a response that states none, as a percentage of the time since its Last-Modified; 0: off. The default applies only to `public` responses. Setting this key or `heuristic_max` applies it to all, and shares them between clients" },
	{ .name = "heuristic_max", .type = CONF_TYPE_DURATION, CONF_AT(struct cache_rules_conf, heuristic_max_ms), .has_range = true, .min = 0, .max = 3650.0 * DAY_MS, .initial = "1d",
	  .set_offset = offsetof(struct cache_rules_conf, heuristic_max_set), .help = "the longest heuristic lifetime" },
	CONF_BOOL    (struct cache_rules_conf, status_field, "true", "say in Cache-Status (RFC 9211) of what use the cache was"),
	CONF_END
};
const struct conf_section cache_section = {
	.name = "services[].routes[].cache", .struct_size = sizeof(struct cache_rules_conf), .keys = cache_keys,
	.help = "Stores responses by RFC 9111, and answers from what is stored.",
};
