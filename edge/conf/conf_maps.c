/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_maps: `maps`.
 */
#include "edge/conf/conf_priv.h"

/* clang-format off */
static const struct conf_key entry_keys[] = {
	{ .name = "", .type = CONF_TYPE_STRING, .offset = offsetof(struct map_entry_conf, value), .help = "The result, which may use variables and earlier maps. In `regex`, `$1` to `$9`, `${10}` and `$NAME` are the entry's groups." },
	CONF_END
};
static const struct conf_section entry_section = {
	.name = "maps[].exact", .struct_size = sizeof(struct map_entry_conf), .keys = entry_keys, .key_offset = offsetof(struct map_entry_conf, key),
	.help = "A map from lookup keys to results.",
};

static const struct conf_key map_keys[] = {
	CONF_STRING(struct map_conf, name, CONF_REQUIRED, CONF_NO_INITIAL, "Name of the map, in lower-case letters, digits and `_`. The result is the variable `$map_NAME`."),
	CONF_STRING(struct map_conf, from, CONF_REQUIRED, CONF_NO_INITIAL, "Text to look up, with variables, such as `$host`. It may use only maps that are defined earlier."),
	CONF_MAP   (struct map_conf, exact, n_exact, &entry_section, "Entries that match the whole text, such as `{de: eu, us: us}`. They are tried first."),
	{ .name = "wildcard", .type = CONF_TYPE_MAP, .offset = offsetof(struct map_conf, wildcards), .n_offset = offsetof(struct map_conf, n_wildcards), .section = &entry_section,
	  .help = "Entries that match subdomains, such as `{\"*.example.com\": a}`. They are tried after `exact`, and the longest match wins." },
	{ .name = "prefix", .type = CONF_TYPE_MAP, .offset = offsetof(struct map_conf, prefixes), .n_offset = offsetof(struct map_conf, n_prefixes), .section = &entry_section,
	  .help = "Entries that match the start of the text. They are tried after `wildcard`, and the longest match wins." },
	{ .name = "regex", .type = CONF_TYPE_MAP, .offset = offsetof(struct map_conf, regexes), .n_offset = offsetof(struct map_conf, n_regexes), .section = &entry_section,
	  .help = "Entries that match by regular expression. They are tried last, in file order." },
	{ .name = "default", .type = CONF_TYPE_STRING, .offset = offsetof(struct map_conf, otherwise), .help = "Result when no entry matches, with variables. Without this key, the result is empty." },
	CONF_END
};
const struct conf_section map_section = {
	.name = "maps[]", .struct_size = sizeof(struct map_conf), .keys = map_keys,
	.help = "A case-sensitive lookup table that defines the custom variable `$map_NAME`, like nginx's `map`.",
};
/* clang-format on */
