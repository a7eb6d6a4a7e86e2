/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_fields: `request_headers` and `response_headers`, of a service and of a route.
 */
#include "edge/conf/conf_priv.h"

/* clang-format off */
static const struct conf_key field_keys[] = {
	{ .name = "", .type = CONF_TYPE_STRING, .offset = offsetof(struct field_conf, value), .help = "Header value, with variables. A header whose value is empty is not sent." },
	CONF_END
};
static const struct conf_section field_section = {
	.name = "request_headers.set", .struct_size = sizeof(struct field_conf), .keys = field_keys, .key_offset = offsetof(struct field_conf, name),
	.help = "A map from header names to values.",
};

#define FIELDS_KEYS                                                                                                                                        \
	CONF_LIST_OF(struct fields_conf, remove, n_remove, CONF_TYPE_STRING, CONF_OPTIONAL, "Headers to remove; this step runs first. `X-Debug-*` matches all names with that prefix."),         \
	CONF_MAP(struct fields_conf, set,    n_set,    &field_section, "Headers to set, replacing existing values, such as `{X-Region: $region}`. This step runs after `remove`."),             \
	CONF_MAP(struct fields_conf, append, n_append, &field_section, "Values to append to a header's comma-separated list: `a` becomes `a, b`. This step runs after `set`."),            \
	CONF_MAP(struct fields_conf, add,    n_add,    &field_section, "Headers to add as separate lines, beside existing ones of the same name. This step runs last.")

static const struct conf_key request_headers_keys[] = {
	FIELDS_KEYS,
	CONF_END
};
const struct conf_section request_headers_section = {
	.name = "request_headers", .struct_size = sizeof(struct fields_conf), .keys = request_headers_keys,
	.help = "Changes to request headers before they reach the cache and the origin (nginx `proxy_set_header`). The service's changes apply first, then the route's. `Host` can be set.",
};

static const struct conf_key response_headers_keys[] = {
	FIELDS_KEYS,
	CONF_BOOL(struct fields_conf, on_errors, "true", "Also changes responses with status 400 or above, from origins or from the edge."),
	CONF_END
};
const struct conf_section response_headers_section = {
	.name = "response_headers", .struct_size = sizeof(struct fields_conf), .keys = response_headers_keys,
	.help = "Changes to the headers of every response, including cache hits, redirects and errors (nginx `add_header`). The service's changes apply first, then the route's. Cached copies are not changed.",
};
/* clang-format on */
