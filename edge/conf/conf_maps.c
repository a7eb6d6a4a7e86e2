/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_maps: `maps`.
 */
#include "edge/conf/conf_priv.h"

/* clang-format off */
static const struct conf_key entry_keys[] = {
	{ .name = "", .type = CONF_TYPE_STRING, .offset = offsetof(struct map_entry_conf, value), .help = "the result, with variables; in `regex` also the groups, `$1` or `$NAME`" },
	CONF_END
};
static const struct conf_section entry_section = {
	.name = "maps[].exact", .struct_size = sizeof(struct map_entry_conf), .keys = entry_keys, .key_offset = offsetof(struct map_entry_conf, key),
	.help = "Texts, and what the variable is for each.",
};

static const struct conf_key map_keys[] = {
	CONF_STRING(struct map_conf, name, CONF_REQUIRED, CONF_NO_INITIAL, "the variable is `$map_NAME`: small letters, digits and `_`"),
	CONF_STRING(struct map_conf, from, CONF_REQUIRED, CONF_NO_INITIAL, "the text that is looked for, with variables: `$host`. Of maps only those that stand before this one"),
	CONF_MAP   (struct map_conf, exact, n_exact, &entry_section, "first, for the whole text: `{de: eu, us: us}`"),
	{ .name = "wildcard", .type = CONF_TYPE_MAP, .offset = offsetof(struct map_conf, wildcards), .n_offset = offsetof(struct map_conf, n_wildcards), .section = &entry_section,
	  .help = "then, for names below one: `{\"*.example.com\": a}`; the longest that fits" },
	{ .name = "prefix", .type = CONF_TYPE_MAP, .offset = offsetof(struct map_conf, prefixes), .n_offset = offsetof(struct map_conf, n_prefixes), .section = &entry_section,
	  .help = "then, for texts that begin so; the longest that fits" },
	{ .name = "regex", .type = CONF_TYPE_MAP, .offset = offsetof(struct map_conf, regexes), .n_offset = offsetof(struct map_conf, n_regexes), .section = &entry_section,
	  .help = "then, for texts that these expressions fit, as they stand in the file" },
	{ .name = "default", .type = CONF_TYPE_STRING, .offset = offsetof(struct map_conf, otherwise), .help = "for all other texts, with variables; not given: the variable has no value" },
	CONF_END
};
const struct conf_section map_section = {
	.name = "maps[]", .struct_size = sizeof(struct map_conf), .keys = map_keys,
	.help = "Variables of your own, made of others: `$map_NAME`, wherever variables may stand.",
};
/* clang-format on */
