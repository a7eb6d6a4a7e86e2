/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_rewrite: a route's `rewrite`, and which other pools get its requests: `split`, `mirror`.
 */
#include "edge/conf/conf_priv.h"

/* clang-format off */
static const struct conf_key parameter_keys[] = {
	{ .name = "", .type = CONF_TYPE_STRING, .offset = offsetof(struct parameter_conf, value), .help = "its value, with variables; one that comes out empty is none" },
	CONF_END
};
static const struct conf_section parameter_section = {
	.name = "services[].routes[].rewrite.query.set", .struct_size = sizeof(struct parameter_conf), .keys = parameter_keys, .key_offset = offsetof(struct parameter_conf, name),
	.help = "Parameters by their names, and the value of each.",
};
static const struct conf_key query_keys[] = {
	CONF_LIST_OF(struct rewrite_query_conf, remove, n_remove, CONF_TYPE_STRING, CONF_OPTIONAL, "these parameters go; `utm_*` for all that begin so"),
	CONF_MAP    (struct rewrite_query_conf, set, n_set, &parameter_section, "these are put in place of what is there, at the end: `{lang: $cookie_lang}`"),
	CONF_END
};
static const struct conf_section query_section = {
	.name = "services[].routes[].rewrite.query", .struct_size = sizeof(struct rewrite_query_conf), .keys = query_keys,
	.help = "What changes in the query. The others stay as they came, in their order.",
};

static const struct conf_key rewrite_keys[] = {
	CONF_STRING (struct rewrite_conf, prefix, CONF_OPTIONAL, CONF_NO_INITIAL, "what takes the place of the route's own `path.prefix`: `/` takes that away, for a route of `/` `/app/` is put before all"),
	CONF_STRING (struct rewrite_conf, path, CONF_OPTIONAL, CONF_NO_INITIAL, "or the whole path, with what the route's expression has captured: `/items/$capture_1`"),
	CONF_SECTION(struct rewrite_conf, query, &query_section, CONF_OPTIONAL, "what changes in the query"),
	CONF_BOOL   (struct rewrite_conf, redirects, "true", "rewrite `Location` and `Refresh` headers that name an origin's address, or the `prefix` or `Host` that the origin received, to the URL that the client uses. Like nginx's `proxy_redirect default`"),
	CONF_END
};
const struct conf_section rewrite_section = {
	.name = "services[].routes[].rewrite", .struct_size = sizeof(struct rewrite_conf), .keys = rewrite_keys,
	.help = "Asks the origin for another path, or other parameters, than the client has asked for; with `redirect` the client is sent there. Values may hold variables; what must not stand in a URL is encoded, and a path with `..` in it gets 400.",
};

static const struct conf_key split_keys[] = {
	{ .name = "", .type = CONF_TYPE_COUNT, .offset = offsetof(struct split_part_conf, weight), .has_range = true, .min = 0, .max = 1000000, .required = true, .help = "its weight" },
	CONF_END
};
const struct conf_section split_section = {
	.name = "services[].routes[].proxy.split", .struct_size = sizeof(struct split_part_conf), .keys = split_keys, .key_offset = offsetof(struct split_part_conf, pool),
	.help = "Pools by their names, and the weight of each.",
};

static const struct conf_key mirror_keys[] = {
	CONF_STRING(struct mirror_conf, pool, CONF_REQUIRED, CONF_NO_INITIAL, "the pool that gets the copies"),
	CONF_REAL  (struct mirror_conf, percent, CONF_OPTIONAL, 0, 100, "100", "of the requests, by chance"),
	CONF_SIZE  (struct mirror_conf, "max_body", max_body_bytes, 0, 16 << 20, "64KiB", "a request with a larger body is not copied"),
	CONF_END
};
const struct conf_section mirror_section = {
	.name = "services[].routes[].mirror", .struct_size = sizeof(struct mirror_conf), .keys = mirror_keys,
	.help = "Sends copies of requests to another pool, too, whose answers nobody hears. No request waits for its copy; one that could make others wait is dropped, and counted.",
};
/* clang-format on */
