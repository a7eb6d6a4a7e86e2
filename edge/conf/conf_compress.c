/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_compress: a route's `compress`.
 */
#include "edge/conf/conf_priv.h"

/* clang-format off */
#define LEVEL_KEY(field_, coding_, initial_, help_) \
	{ .name = #field_, .type = CONF_TYPE_COUNT, CONF_AT(struct compress_levels_conf, field_), .has_range = true, .min = 1, .max = coding_##_MAX_LEVEL, .initial = (initial_), \
	  .set_offset = offsetof(struct compress_levels_conf, is_set[coding_]), .help = (help_) }
static const struct conf_key compress_level_keys[] = {
	LEVEL_KEY(zstd, CODING_ZSTD, "3", ""),
	LEVEL_KEY(br,   CODING_BR,   "3", ""),
	LEVEL_KEY(gzip, CODING_GZIP, "1", "up to 3 by another library than above: level 1 costs a fourth of others' and makes bodies as small"),
	CONF_END
};
static const struct conf_section compress_levels_section = {
	.name = "services[].routes[].compress.levels", .struct_size = sizeof(struct compress_levels_conf), .keys = compress_level_keys,
	.help = "How much time is spent on what is compressed as it passes, 1 the least. What is stored is compressed once, at level 6.",
};

static const struct conf_choice codings[] = { { "zstd", CODING_ZSTD }, { "br", CODING_BR }, { "gzip", CODING_GZIP }, { NULL, 0 } };
/* All of it, or the codings alone, as a list in its place. */
#define CODINGS_KEY(name_, help_) \
	{ .name = (name_), .type = CONF_TYPE_LIST, CONF_AT(struct compress_conf, codings), .n_offset = offsetof(struct compress_conf, n_codings), .item = CONF_TYPE_CHOICE, .choices = codings, .max_items = N_CODINGS, .help = (help_) }
static const struct conf_key compress_keys[] = {
	CODINGS_KEY("", "short for `codings`"),
	CODINGS_KEY("codings", "those that are made; of what a client takes alike the first: `[zstd, br, gzip]`"),
	{ .name = "types", .type = CONF_TYPE_LIST, CONF_AT(struct compress_conf, types), .n_offset = offsetof(struct compress_conf, n_types), .item = CONF_TYPE_STRING,
	  .set_offset = offsetof(struct compress_conf, types_set), .max_items = 64, .help = "content types that are worth it, one `*` in each; not given: text, JSON, JavaScript, XML, SVG, fonts that are not compressed. `text/event-stream` has to be named in full" },
	CONF_SIZE   (struct compress_conf, "min_size", min_bytes, 1, 1 << 30, "1KiB", "a smaller body is left as it is, if it says how long it is"),
	CONF_SECTION(struct compress_conf, levels, &compress_levels_section, CONF_OPTIONAL, "how thoroughly"),
	CONF_END
};
const struct conf_section compress_section = {
	.name = "services[].routes[].compress", .struct_size = sizeof(struct compress_conf), .keys = compress_keys,
	.help = "Compresses responses for clients that take it, wherever they come from: as they pass, and what is stored once for all. Not what is compressed already, and not what says `no-transform`.",
};
/* clang-format on */
