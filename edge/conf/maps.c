/* SPDX-License-Identifier: Apache-2.0
 *
 * maps: keys and validation of `maps`, and warnings for entries that cannot match or expand.
 */
#include <ctype.h>

#include "edge/conf/conf_priv.h"
#include "edge/http/header_validation.h"
#include "edge/log/variables.h"

/* clang-format off */
static const struct conf_key entry_keys[] = {
	{ .name = "", .type = CONF_TYPE_STRING, .offset = offsetof(struct map_entry_conf, value), .is_template = true, .help = "The result, which may use variables and earlier maps. In `regex`, `$1` to `$9`, `${10}` and `$NAME` are the entry's groups." },
	CONF_END
};
static const struct conf_section entry_section = {
	.name = "maps[].exact", .struct_size = sizeof(struct map_entry_conf), .keys = entry_keys, .key_offset = offsetof(struct map_entry_conf, key),
	.help = "The keys `exact`, `wildcard`, `prefix`, `networks` and `regex` of a map each hold entries of the form `PATTERN: RESULT`. The edge matches the map's `from` value against the patterns. In a map named `tier`, the matching entry's result becomes the variable `$map_tier`.",
};

static const struct conf_key map_keys[] = {
	CONF_STRING(struct map_conf, name, CONF_REQUIRED, CONF_NO_INITIAL, "Name of the map, in lower-case letters, digits and `_`. The result is the variable `$map_NAME`."),
	CONF_TEMPLATE(struct map_conf, from, CONF_REQUIRED, CONF_NO_INITIAL, "Text to look up, with variables, such as `$host`. It may use only maps that are defined earlier."),
	CONF_MAP   (struct map_conf, exact, n_exact, &entry_section, "Entries that match the whole text, such as `{de: eu, us: us}`. They are tried first."),
	{ .name = "wildcard", .type = CONF_TYPE_MAP, .offset = offsetof(struct map_conf, wildcards), .n_offset = offsetof(struct map_conf, n_wildcards), .section = &entry_section,
	  .help = "Entries that match subdomains, such as `{\"*.example.com\": a}`. They are tried after `exact`, and the longest match wins." },
	{ .name = "prefix", .type = CONF_TYPE_MAP, .offset = offsetof(struct map_conf, prefixes), .n_offset = offsetof(struct map_conf, n_prefixes), .section = &entry_section,
	  .help = "Entries that match the start of the text. They are tried after `wildcard`, and the longest match wins." },
	CONF_MAP   (struct map_conf, networks, n_networks, &entry_section, "Entries that match an IP address by CIDR prefix, such as `{10.0.0.0/8: office}`, like nginx's `geo`. They are tried after `prefix`, and the longest match wins."),
	{ .name = "regex", .type = CONF_TYPE_MAP, .offset = offsetof(struct map_conf, regexes), .n_offset = offsetof(struct map_conf, n_regexes), .section = &entry_section,
	  .help = "Entries that match by regular expression. They are tried last, in file order." },
	{ .name = "default", .type = CONF_TYPE_STRING, .offset = offsetof(struct map_conf, otherwise), .is_template = true, .help = "Result when no entry matches, with variables. Without this key, the result is empty." },
	CONF_BOOL  (struct map_conf, ignore_case, "false", "Ignores ASCII case in `exact`, `wildcard` and `prefix`. A regular expression needs `(?i)`."),
	CONF_END
};
const struct conf_section map_section = {
	.name = "maps[]", .struct_size = sizeof(struct map_conf), .keys = map_keys,
	.help = "A lookup table that defines the custom variable `$map_NAME`, like nginx's `map`.",
};
/* clang-format on */

enum { NAME_MAX_BYTES = 48 };

/* A template could not refer to a map whose name has other characters. */
static void map_name_check(struct conf *conf, const char *const *name)
{
	struct span text = span_str(*name);
	bool is_valid = text.len > 0 && text.len <= NAME_MAX_BYTES;

	for (size_t i = 0; i < text.len; i++)
		is_valid &= islower(text.at[i]) || isdigit(text.at[i]) || text.at[i] == '_';
	if (*name && !is_valid)
		conf_error(conf, name,
			   "\"%.64s\" is not a valid map name: expected at most %d lower-case "
			   "letters, "
			   "digits and \"_\"",
			   *name, NAME_MAX_BYTES);
}

/* An empty result is valid. */
static void map_value_check(struct conf *conf, const char *const *value)
{
	if (*value && !http_value_is_valid(span_str(*value)))
		conf_error(conf, value,
			   "expected text without control characters or surrounding spaces");
}

static void map_entries_check(struct conf *conf, const struct map_entry_conf *entries, size_t n,
			      struct span begin)
{
	for (size_t i = 0; i < n; i++) {
		map_value_check(conf, &entries[i].value);
		if (!span_starts(span_str(entries[i].key), begin))
			conf_error(conf, &entries[i].value,
				   "expected a name that begins with \"%.*s\"", SPAN_FMT(begin));
	}
}

static void map_key_check_unique(struct conf *conf, struct name_set **keys, struct span key,
				 const struct map_entry_conf *entry)
{
	if (!name_set_add(conf, keys, key))
		conf_error(conf, &entry->value,
			   "\"%.64s\" is listed already, in another spelling: remove one",
			   entry->key);
}

static void map_case_check(struct conf *conf, const struct map_entry_conf *entries, size_t n)
{
	CLEANUP(name_set_free) struct name_set *keys = NULL;

	for (size_t i = 0; i < n; i++) {
		struct span key = span_str(entries[i].key);
		uint8_t *lower = conf_alloc(conf, key.len + 1);

		if (!lower)
			return;
		for (size_t k = 0; k < key.len; k++)
			lower[k] = (uint8_t)tolower(key.at[k]);
		map_key_check_unique(conf, &keys, span_of(lower, key.len), &entries[i]);
	}
}

static void map_networks_check(struct conf *conf, const struct map_conf *map)
{
	CLEANUP(name_set_free) struct name_set *keys = NULL;
	struct prefix *networks =
		map->n_networks ? conf_alloc(conf, map->n_networks * sizeof(*networks)) : NULL;

	map_entries_check(conf, map->networks, map->n_networks, SPAN_LIT(""));
	for (size_t i = 0; networks && i < map->n_networks; i++) {
		if (prefix_parse(span_str(map->networks[i].key), &networks[i]))
			map_key_check_unique(conf, &keys, span_of(&networks[i], sizeof(*networks)),
					     &map->networks[i]);
		else
			conf_error(conf, &map->networks[i].value,
				   "\"%.64s\" is not a CIDR prefix: expected a network such as "
				   "10.0.0.0/8, without host bits",
				   map->networks[i].key);
	}
}

void map_names_check(struct conf *conf, const struct var_template *template,
		     const char *const *place, size_t n_known)
{
	const struct edge_conf *edge = conf_root(conf);
	const struct var_def *def;
	struct span rest;

	for (size_t i = 0; (def = var_at(template, i, &rest)); i++) {
		bool is_known = strcmp(def->name, "map_*") != 0;
		for (size_t m = 0; !is_known && m < n_known; m++)
			is_known = span_eq(span_str(edge->maps[m].name), rest);
		if (!is_known)
			conf_error(conf, place, "there is no map \"%.*s\"%s", SPAN_FMT(rest),
				   n_known < edge->n_maps ? " before this one" : "");
	}
	variables_warn(conf, template, place);
}

static void map_from_check(struct conf *conf, const struct edge_conf *edge, size_t i)
{
	const char *const *from = &edge->maps[i].from;
	struct var_template *template = NULL;
	char reterr[REGEX_ERROR_BYTES] = "out of memory";

	if (*from && var_compile(edge_vars, span_str(*from), &template, reterr) < 0) {
		(void)unknown_variable_explain(*from, NULL, false, reterr);
		conf_error(conf, from, "%s", reterr);
	}
	if (template)
		map_names_check(conf, template, from, i);
	var_free(template);
}

void maps_check(struct conf *conf, const struct edge_conf *edge)
{
	CLEANUP(name_set_free) struct name_set *names = NULL;

	for (size_t i = 0; i < edge->n_maps; i++) {
		const struct map_conf *map = &edge->maps[i];
		unique_name_check(conf, &names, &map->name, "map");
		map_name_check(conf, &map->name);
		map_from_check(conf, edge, i);
		map_entries_check(conf, map->exact, map->n_exact, SPAN_LIT(""));
		map_entries_check(conf, map->wildcards, map->n_wildcards, SPAN_LIT("*."));
		map_entries_check(conf, map->prefixes, map->n_prefixes, SPAN_LIT(""));
		map_entries_check(conf, map->regexes, map->n_regexes, SPAN_LIT(""));
		map_networks_check(conf, map);
		map_value_check(conf, &map->otherwise);
		if (map->ignore_case) {
			map_case_check(conf, map->exact, map->n_exact);
			map_case_check(conf, map->wildcards, map->n_wildcards);
			map_case_check(conf, map->prefixes, map->n_prefixes);
		}
	}
}

/* `pattern`: the entry's regular expression; NULL: it has none. */
static void map_value_warn(struct conf *conf, const struct map_conf *map, const char *pattern,
			   const char *const *value)
{
	const struct edge_conf *edge = conf_root(conf);
	struct var_template *template = NULL;
	struct regex *regex = NULL;
	char reterr[REGEX_ERROR_BYTES];

	if (!*value || !strchr(*value, '$') ||
	    (pattern && regex_new(span_str(pattern), &regex, reterr) < 0))
		return;
	if (map_value_compile(edge->maps, (size_t)(map - edge->maps), regex, *value, &template,
			      reterr) == -EINVAL) {
		(void)unknown_variable_explain(*value, regex, false, reterr);
		conf_warn(conf, value,
			  "this value is used as literal text (%s): correct the variable, or write "
			  "\"$$\" for a dollar sign",
			  reterr);
	}
	if (template)
		variables_warn(conf, template, value);
	var_free(template);
	regex_free(regex);
}

static void map_entries_warn(struct conf *conf, const struct map_conf *map,
			     const struct map_entry_conf *entries, size_t n)
{
	bool is_host = strcmp(map->from, "$host") == 0;

	for (size_t i = 0; i < n; i++) {
		const char *const *key = &entries[i].key;

		map_value_warn(conf, map, NULL, &entries[i].value);
		if (is_host &&
		    (strpbrk(*key, map->ignore_case ? "/" : "ABCDEFGHIJKLMNOPQRSTUVWXYZ/") ||
		     ((*key)[0] != '[' && strchr(*key, ':'))))
			conf_warn(conf, key,
				  "\"%.80s\" can never match $host: write it in lower case, "
				  "without a port",
				  *key);
		else if (entries != map->wildcards &&
			 ((*key)[0] == '~' || span_starts(span_str(*key), SPAN_LIT("*."))))
			conf_warn(conf, key,
				  "\"%.80s\" is compared literally: move it to `regex` or "
				  "`wildcard`",
				  *key);
		else if (entries == map->prefixes && span_ends(span_str(*key), SPAN_LIT("*")))
			conf_warn(conf, key, "\"%.80s\" is compared literally: remove the \"*\"",
				  *key);
	}
}

void maps_warn(struct conf *conf, const struct edge_conf *edge)
{
	for (size_t i = 0; i < edge->n_maps; i++) {
		const struct map_conf *map = &edge->maps[i];

		if (!strchr(map->from, '$'))
			conf_warn(conf, &map->from,
				  "`from` has no variable, so the result never changes: write one, "
				  "such as $host");
		map_entries_warn(conf, map, map->exact, map->n_exact);
		map_entries_warn(conf, map, map->wildcards, map->n_wildcards);
		map_entries_warn(conf, map, map->prefixes, map->n_prefixes);
		if (map->ignore_case && !map->n_exact && !map->n_wildcards && !map->n_prefixes)
			conf_warn(conf, &map->ignore_case,
				  "`ignore_case` applies only to `exact`, `wildcard` and `prefix`: "
				  "remove it, and begin a regular expression with \"(?i)\"");
		for (size_t k = 0; k < map->n_networks; k++)
			map_value_warn(conf, map, NULL, &map->networks[k].value);
		map_value_warn(conf, map, NULL, &map->otherwise);
		for (size_t k = 0; k < map->n_regexes; k++) {
			const struct map_entry_conf *entry = &map->regexes[k];

			map_value_warn(conf, map, entry->key, &entry->value);
			if (entry->key[0] == '~')
				conf_warn(conf, &entry->key,
					  "the leading \"~\" is part of the regular expression: "
					  "remove it; nginx's \"~*\" is \"(?i)\"");
			else
				regex_syntax_warn(conf, &entry->key);
		}
	}
}
