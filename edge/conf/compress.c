/* SPDX-License-Identifier: Apache-2.0
 *
 * compress: keys, validation and warnings for a route's `compress`.
 */
#include "edge/conf/conf_priv.h"

/* clang-format off */
#define LEVEL_KEY(field_, coding_, initial_, help_) \
	{ .name = #field_, .type = CONF_TYPE_COUNT, CONF_AT(struct compress_levels_conf, field_), .has_range = true, .min = 1, .max = coding_##_MAX_LEVEL, .initial = (initial_), \
	  .set_offset = offsetof(struct compress_levels_conf, is_set[coding_]), .help = (help_) }
static const struct conf_key compress_level_keys[] = {
	LEVEL_KEY(zstd, CODING_ZSTD, "3", "Compression level for Zstandard (`zstd`)."),
	LEVEL_KEY(br,   CODING_BR,   "3", "Compression level for Brotli (`br`)."),
	LEVEL_KEY(gzip, CODING_GZIP, "1", "Compression level for gzip. Levels 1 to 3 use the fast ISA-L library, and higher levels use zlib."),
	CONF_END
};
static const struct conf_section compress_levels_section = {
	.name = "services[].routes[].compress.levels", .struct_size = sizeof(struct compress_levels_conf), .keys = compress_level_keys,
	.help = "Compression levels for responses that are compressed as they are sent; 1 is the fastest. These levels do not apply to cached responses, which are compressed once, at level 6.",
};

static const struct conf_choice codings[] = { { "zstd", CODING_ZSTD }, { "br", CODING_BR }, { "gzip", CODING_GZIP }, { NULL, 0 } };
/* `compress` is either a section or only the list of encodings. */
#define CODINGS_KEY(name_, help_) \
	{ .name = (name_), .type = CONF_TYPE_LIST, CONF_AT(struct compress_conf, codings), .n_offset = offsetof(struct compress_conf, n_codings), .item = CONF_TYPE_CHOICE, .choices = codings, .max_items = N_CODINGS, .help = (help_) }
static const struct conf_key compress_keys[] = {
	CODINGS_KEY("", "A list in place of the section is short for `encodings`."),
	CODINGS_KEY("encodings", "Encodings to offer, such as `[zstd, br, gzip]`. Among those that a client prefers equally, the first is used."),
	{ .name = "types", .type = CONF_TYPE_LIST, CONF_AT(struct compress_conf, types), .n_offset = offsetof(struct compress_conf, n_types), .item = CONF_TYPE_STRING,
	  .set_offset = offsetof(struct compress_conf, types_set), .max_items = 64, .help = "Content types to compress, each with at most one `*`. The list replaces the default: `text/*`, JSON, JavaScript, XML, SVG, WebAssembly, TTF and OTF. `text/event-stream` must be named in full." },
	CONF_SIZE   (struct compress_conf, "min_size", min_bytes, 1, 1 << 30, "1KiB", "Minimum body size to compress. A body of unknown length is compressed whatever its size."),
	CONF_SECTION(struct compress_conf, levels, &compress_levels_section, CONF_OPTIONAL, "The compression level of each encoding."),
	CONF_END
};
const struct conf_section compress_section = {
	.name = "services[].routes[].compress", .struct_size = sizeof(struct compress_conf), .keys = compress_keys,
	.help = "Compresses responses with gzip, Brotli or Zstandard for clients that accept it. See docs/guides/proxy/compression.md.",
};
/* clang-format on */

/* Accepts "*", or a type and a subtype that together have at most one asterisk. */
static bool is_content_type_pattern(const char *text)
{
	const char *star = strchr(text, '*');

	if (strcmp(text, "*") == 0)
		return true;
	return strchr(text, '/') && !strpbrk(text, "; ,") && !(star && strchr(star + 1, '*'));
}

void compress_check(struct conf *conf, const struct compress_conf *compress)
{
	unsigned seen = 0;

	if (!compress->set)
		return;
	if (compress->n_codings == 0)
		conf_error(conf, compress,
			   "expected a list of encodings, such as [zstd, br, gzip]");
	for (size_t i = 0; i < compress->n_codings; i++) {
		unsigned bit = 1u << compress->codings[i];
		if (seen & bit)
			conf_error(conf, &compress->codings[i],
				   "this encoding is listed twice: remove one");
		seen |= bit;
	}
	for (size_t i = 0; i < compress->n_types; i++) {
		const char *const *type = &compress->types[i];
		if (*type && !is_content_type_pattern(*type))
			conf_error(conf, type,
				   "\"%s\" is not a valid content type: expected text/html, text/* "
				   "or *",
				   *type);
	}
}

void compress_warn(struct conf *conf, const struct compress_conf *compress)
{
	const struct compress_levels_conf *levels = &compress->levels;
	const uint32_t *const places[N_CODINGS] = {
		[CODING_ZSTD] = &levels->zstd,
		[CODING_BR] = &levels->br,
		[CODING_GZIP] = &levels->gzip,
	};
	bool is_used[N_CODINGS] = { false };

	for (size_t i = 0; i < compress->n_codings; i++)
		is_used[compress->codings[i]] = true;
	for (size_t i = 0; i < N_CODINGS; i++) {
		if (levels->is_set[i] && !is_used[i])
			conf_warn(conf, places[i],
				  "this level has no effect, because its encoding is not in "
				  "`encodings`: add it there, or remove the level");
	}
	if (compress->types_set && compress->n_types == 0)
		conf_warn(conf, &compress->types,
			  "nothing is compressed, because `types` is empty: remove it to use the "
			  "default types");
	for (size_t i = 0; i < compress->n_types; i++) {
		if (strncasecmp(compress->types[i], "application/grpc",
				strlen("application/grpc")) == 0)
			conf_warn(conf, &compress->types[i],
				  "gRPC responses are never compressed by the edge: remove this "
				  "type, and use gRPC's own compression");
	}
}
