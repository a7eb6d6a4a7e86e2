/* SPDX-License-Identifier: Apache-2.0
 *
 * map: a lookup tries four hash tables, then each regular expression. A regex result is cached for
 * the request together with its input, because headers may change and the status is set late.
 */
#include "edge/route/map.h"

#include <ctype.h>
#include <stdio.h>

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"
#include "edge/http/edge_metrics_list.h"
#include "edge/log/variables.h"

#define SET_KIND OBJ_KIND('m', 'a', 'p', 's')

enum { ENTRIES_MAX_BYTES = 256 << 20, MAX_NETWORK_BITS = 128 };

struct map_entry {
	UT_hash_handle hh;
	struct span key; /* for a wildcard, the part after the asterisk: ".example.com" */
	struct span value;
	struct var_template *template; /* owned; NULL: `value` is literal */
	struct regex *regex;           /* owned; NULL: looked up by `key` */
};

struct map {
	const struct map_conf *conf;
	struct var_template *from;                      /* owned */
	struct map_entry *exact, *wildcards, *prefixes; /* in the set's arena */
	struct map_entry *networks;                     /* likewise; the key is a struct prefix */
	bool has_bits[MAX_NETWORK_BITS + 1];            /* the prefix lengths among them */
	size_t *lengths, n_lengths;                     /* of the prefixes, longest first */
	struct map_entry *regexes, otherwise;           /* conf->n_regexes, in the set's arena */
	struct template_inputs inputs;
};

struct map_set {
	uint32_t kind;
	struct arena arena;
	const struct map_conf *confs;
	size_t n;
	struct map maps[];
};

struct map_result {
	struct span text; /* .at NULL: no lookup yet */
	const struct map_entry *entry;
};

/* The name at the start of `text`, which follows a dollar sign. As in nginx, "$12" is group 1. */
static struct span variable_name(struct span text)
{
	size_t len = 0;

	if (span_starts(text, SPAN_LIT("{")) && span_find(text, '}') < text.len)
		return span_from(span_first(text, span_find(text, '}')), 1);
	if (text.len && isdigit(text.at[0]))
		return span_first(text, 1);
	while (len < text.len && (isalnum(text.at[len]) || text.at[len] == '_'))
		len++;
	return span_first(text, len);
}

void map_groups_translate(const struct regex *regex, struct span text, struct buf *out)
{
	while (text.len) {
		struct span rest = span_from(text, 1);
		struct span name = text.at[0] == '$' ? variable_name(rest) : SPAN_NONE;
		size_t len = span_starts(text, SPAN_LIT("$$")) ? 2 : 1;

		if (regex_has_group(regex, name)) {
			buf_printf(out, "${capture_%.*s}", SPAN_FMT(name));
			len += name.len + (name.at == rest.at ? 0 : strlen("{}"));
		} else {
			buf_add(out, span_first(text, len));
		}
		text = span_from(text, len);
	}
}

int map_template_compile(const struct regex *regex, struct span text,
			 struct var_template **ret_template, char *reterr)
{
	CLEANUP(buf_fini) struct buf translated;

	buf_init(&translated, ENTRIES_MAX_BYTES);
	map_groups_translate(regex, text, &translated);
	if (translated.failed)
		return err_new(-ENOMEM);
	return err_pass(var_compile(edge_vars, buf_span(&translated), ret_template, reterr));
}

/* A value names only earlier maps, so that no lookup can loop. */
static int map_check_variables(const struct map_conf *confs, size_t at, const struct regex *regex,
			       const struct var_template *template, char *reterr)
{
	const struct var_def *def;
	struct span rest;

	for (size_t i = 0; (def = var_at(template, i, &rest)); i++) {
		size_t m = 0;

		if (regex && strcmp(def->name, "capture_*") == 0 && !regex_has_group(regex, rest)) {
			snprintf(reterr, REGEX_ERROR_BYTES,
				 "the regular expression has no group \"%.*s\"", SPAN_FMT(rest));
			return err_new(-EINVAL);
		}
		if (strcmp(def->name, "map_*") != 0)
			continue;
		while (m < at && !span_eq(span_str(confs[m].name), rest))
			m++;
		if (m == at) {
			snprintf(reterr, REGEX_ERROR_BYTES,
				 "there is no map \"%.*s\" before this one", SPAN_FMT(rest));
			return err_new(-EINVAL);
		}
	}
	return 0;
}

int map_value_compile(const struct map_conf *confs, size_t at, const struct regex *regex,
		      const char *text, struct var_template **ret_template, char *reterr)
{
	struct var_template *template = NULL;

	if (!text || !strchr(text, '$'))
		return 0;
	int r = map_template_compile(regex, span_str(text), &template, reterr);
	if (r == 0)
		r = map_check_variables(confs, at, regex, template, reterr);
	if (r == 0)
		*ret_template = TAKE(template);
	var_free(template);
	return err_pass(r);
}

/* Compiles a value of the set's last map, which is being built. */
static int map_entry_compile(const struct map_set *set, struct map_entry *entry, const char *text)
{
	char reterr[REGEX_ERROR_BYTES];
	int r = map_value_compile(set->confs, set->n - 1, entry->regex, text, &entry->template,
				  reterr);

	entry->value = span_str(text);
	return r == -EINVAL ? 0 : err_pass(r);
}

/* .at is NULL without memory. */
static struct span map_fold_case(const struct map *map, struct span text, struct arena *arena)
{
	if (!map->conf->ignore_case || !text.len)
		return text;
	uint8_t *lower = arena_take_bytes(arena, text.len);
	for (size_t i = 0; lower && i < text.len; i++)
		lower[i] = (uint8_t)tolower(text.at[i]);
	return span_of(lower, lower ? text.len : 0);
}

/* ---- compilation ---- */

/* .at is NULL without memory. */
static struct span map_network_key(struct map_set *set, struct map *map, struct span text)
{
	struct prefix network = { 0 };

	(void)prefix_parse(text, &network);
	map->has_bits[network.bits] = true;
	return arena_copy(&set->arena, span_of(&network, sizeof(network)));
}

static int map_add_entries(struct map_set *set, struct map_entry **table,
			   const struct map_entry_conf *confs, size_t n, size_t skipped)
{
	struct map *map = &set->maps[set->n - 1];

	for (size_t i = 0; i < n; i++) {
		struct map_entry *entry = ARENA_NEW(&set->arena, struct map_entry);
		if (!entry)
			return err_new(-ENOMEM);
		struct span key = span_from(span_str(confs[i].key), skipped);
		entry->key = table == &map->networks ? map_network_key(set, map, key)
						     : map_fold_case(map, key, &set->arena);
		if ((key.len && !entry->key.at) || !TABLE_ADD(*table, entry->key, entry))
			return err_new(-ENOMEM);
		int r = map_entry_compile(set, entry, confs[i].value);
		if (r < 0)
			return err_pass(r);
	}
	return 0;
}

static int compare_lengths_desc(const void *a, const void *b)
{
	size_t left = *(const size_t *)a, right = *(const size_t *)b;

	return (left < right) - (left > right);
}

static int map_index_prefixes(struct map_set *set, struct map *map)
{
	const struct map_conf *conf = map->conf;

	map->lengths = arena_take(&set->arena, (conf->n_prefixes + 1) * sizeof(size_t));
	if (!map->lengths)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < conf->n_prefixes; i++)
		map->lengths[i] = strlen(conf->prefixes[i].key);
	qsort(map->lengths, conf->n_prefixes, sizeof(size_t), compare_lengths_desc);
	for (size_t i = 0; i < conf->n_prefixes; i++) {
		if (i == 0 || map->lengths[i] != map->lengths[map->n_lengths - 1])
			map->lengths[map->n_lengths++] = map->lengths[i];
	}
	return 0;
}

static int map_compile_regexes(struct map_set *set, struct map *map, const void **ret_place,
			       char *reterr)
{
	const struct map_conf *conf = map->conf;
	int r = 0;

	map->regexes = arena_take(&set->arena, (conf->n_regexes + 1) * sizeof(struct map_entry));
	if (!map->regexes)
		return err_new(-ENOMEM);
	memset(map->regexes, 0, (conf->n_regexes + 1) * sizeof(struct map_entry));
	for (size_t i = 0; r == 0 && i < conf->n_regexes; i++) {
		*ret_place = &conf->regexes[i].value;
		r = regex_new(span_str(conf->regexes[i].key), &map->regexes[i].regex, reterr);
		if (r == 0)
			r = map_entry_compile(set, &map->regexes[i], conf->regexes[i].value);
	}
	return err_pass(r);
}

static int map_compile(struct map_set *set, struct map *map, const void **ret_place, char *reterr)
{
	const struct map_conf *conf = map->conf;
	int r = map_add_entries(set, &map->exact, conf->exact, conf->n_exact, 0);

	if (r == 0)
		r = map_add_entries(set, &map->wildcards, conf->wildcards, conf->n_wildcards, 1);
	if (r == 0)
		r = map_add_entries(set, &map->prefixes, conf->prefixes, conf->n_prefixes, 0);
	if (r == 0)
		r = map_add_entries(set, &map->networks, conf->networks, conf->n_networks, 0);
	if (r == 0)
		r = map_index_prefixes(set, map);
	if (r == 0)
		r = map_entry_compile(set, &map->otherwise, conf->otherwise);
	if (r == 0)
		r = map_compile_regexes(set, map, ret_place, reterr);
	if (r < 0)
		return err_pass(r);
	*ret_place = &conf->from;
	return err_pass(var_compile(edge_vars, span_str(conf->from), &map->from, reterr));
}

static const struct map *map_named(const struct map_set *set, struct span name)
{
	for (size_t i = 0; i < set->n; i++) {
		if (span_eq(span_str(set->maps[i].conf->name), name))
			return &set->maps[i];
	}
	return NULL;
}

static bool variable_is_sampled(const struct var_def *def, struct span rest)
{
	static const char *const names[] = { "client_address", "client_subscriber",
					     "client_net",     "peer_address",
					     "server_port",    "method",
					     "scheme",         "host",
					     "path",           "normalized_path",
					     "service",        "node",
					     "region" };
	uint64_t number;

	for (size_t i = 0; i < ARRAY_LEN(names); i++) {
		if (strcmp(def->name, names[i]) == 0)
			return true;
	}
	/* Numbered captures come from the path, or from the map's key. */
	return strstr(def->name, "capture_*") && span_to_u64(rest, UINT32_MAX, &number);
}

static void add_template_inputs(const struct map_set *set, const struct var_template *template,
				struct template_inputs *inputs)
{
	const struct var_def *def;
	struct span rest;

	for (size_t i = 0; template && (def = var_at(template, i, &rest)); i++) {
		const struct map *map =
			set && strcmp(def->name, "map_*") == 0 ? map_named(set, rest) : NULL;

		inputs->maps_hash += map ? map->inputs.maps_hash : 0;
		inputs->needs_unsampled |=
			map ? map->inputs.needs_unsampled : !variable_is_sampled(def, rest);
	}
}

struct template_inputs map_set_inputs(const struct map_set *set,
				      const struct var_template *template)
{
	struct template_inputs inputs = { 0 };

	add_template_inputs(set, template, &inputs);
	return inputs;
}

static void add_entry_inputs(const struct map_set *set, struct map *map,
			     const struct map_entry *entry, struct span key, uint64_t seed)
{
	map->inputs.maps_hash += hash_fixed(entry->value, hash_fixed(key, seed));
	add_template_inputs(set, entry->template, &map->inputs);
}

static void map_find_inputs(const struct map_set *set, struct map *map)
{
	struct map_entry *tables[] = { map->exact, map->wildcards, map->prefixes, map->networks };
	const struct map_conf *conf = map->conf;
	struct map_entry *entry, *next;

	add_template_inputs(set, map->from, &map->inputs);
	add_entry_inputs(set, map, &map->otherwise, span_str(conf->from), conf->ignore_case);
	for (size_t i = 0; i < ARRAY_LEN(tables); i++) {
		TABLE_FOREACH (tables[i], entry, next)
			add_entry_inputs(set, map, entry, entry->key, i);
	}
	for (size_t i = 0; i < conf->n_regexes; i++)
		add_entry_inputs(set, map, &map->regexes[i], span_str(conf->regexes[i].key),
				 ARRAY_LEN(tables) + i);
}

int map_set_new(const struct map_conf *confs, size_t n, struct map_set **ret_set,
		const void **ret_place, char *reterr)
{
	struct map_set *set = calloc(1, sizeof(*set) + n * sizeof(struct map));
	int r = 0;

	if (!set)
		return err_new(-ENOMEM);
	set->kind = SET_KIND;
	set->confs = confs;
	arena_init(&set->arena, ENTRIES_MAX_BYTES);
	for (size_t i = 0; r == 0 && i < n; i++) {
		set->maps[i].conf = &confs[i];
		set->n = i + 1;
		r = map_compile(set, &set->maps[i], ret_place, reterr);
		if (r == 0)
			map_find_inputs(set, &set->maps[i]);
	}
	if (r < 0) {
		map_set_free(set);
		return err_pass(r);
	}
	*ret_set = set;
	return 0;
}

static void map_table_free(struct map_entry **table)
{
	struct map_entry *entry, *next;

	TABLE_FOREACH (*table, entry, next) {
		TABLE_DELETE(*table, entry);
		var_free(entry->template);
	}
}

void map_set_free(struct map_set *set)
{
	if (!set)
		return;
	for (size_t i = 0; i < set->n; i++) {
		struct map *map = &set->maps[i];
		map_table_free(&map->exact);
		map_table_free(&map->wildcards);
		map_table_free(&map->prefixes);
		map_table_free(&map->networks);
		for (size_t e = 0; map->regexes && e < map->conf->n_regexes; e++) {
			regex_free(map->regexes[e].regex);
			var_free(map->regexes[e].template);
		}
		var_free(map->otherwise.template);
		var_free(map->from);
	}
	arena_fini(&set->arena);
	OBJ_FREE(set);
}

/* ---- lookup ---- */

/* Returns the longest match. */
static const struct map_entry *map_find_wildcard(const struct map *map, struct span text)
{
	struct map_entry *found = NULL;

	if (!map->wildcards)
		return NULL;
	for (size_t at = span_find(text, '.'); !found && at < text.len;
	     at += 1 + span_find(span_from(text, at + 1), '.')) {
		if (at > 0) /* the asterisk must match at least one byte */
			TABLE_FIND(map->wildcards, span_from(text, at), found);
	}
	return found;
}

static const struct map_entry *map_find_prefix(const struct map *map, struct span text)
{
	struct map_entry *found = NULL;

	for (size_t i = 0; !found && i < map->n_lengths; i++) {
		if (map->lengths[i] <= text.len)
			TABLE_FIND(map->prefixes, span_first(text, map->lengths[i]), found);
	}
	return found;
}

static const struct map_entry *map_find_network(const struct map *map, struct span text)
{
	struct map_entry *found = NULL;
	struct addr address;

	if (!map->networks || !addr_parse_ip(text, &address))
		return NULL;
	for (int bits = prefix_of(&address, MAX_NETWORK_BITS).bits; !found && bits >= 0; bits--) {
		if (!map->has_bits[bits])
			continue;
		const struct prefix network = prefix_of(&address, (uint8_t)bits);
		TABLE_FIND(map->networks, span_of(&network, sizeof(network)), found);
	}
	return found;
}

/* Returns NULL if a match is aborted. */
static const struct map_entry *map_find_regex(const struct map_view *view, const struct map *map,
					      struct span text)
{
	for (size_t i = 0; i < map->conf->n_regexes; i++) {
		enum regex_outcome outcome =
			regex_match(map->regexes[i].regex, view->scratch, text, NULL);
		if (outcome == REGEX_MATCH)
			return &map->regexes[i];
		if (outcome == REGEX_NO_MATCH)
			continue;
		if (view->metrics)
			metric_add(view->metrics, EDGE_METRIC_REGEX_LIMITS, 1);
		return NULL;
	}
	return &map->otherwise;
}

/* Without memory, the result is not cached. */
static const struct map_entry *map_find_regex_cached(struct map_view *view, const struct map *map,
						     struct span text)
{
	size_t bytes = view->set->n * sizeof(struct map_result);

	if (view->arena && !view->found && (view->found = arena_take(view->arena, bytes)))
		memset(view->found, 0, bytes);
	if (!view->found)
		return map_find_regex(view, map, text);
	struct map_result *found = &view->found[map - view->set->maps];
	if (!found->text.at || !span_eq(found->text, text))
		*found = (struct map_result){ .text = arena_copy(view->arena, text),
					      .entry = map_find_regex(view, map, text) };
	return found->entry;
}

/* For a log, the groups are taken from the redacted text, so that secrets stay hidden. */
static struct span map_entry_expand(const struct map_view *view, const struct map *map,
				    const struct map_entry *entry, struct request_info info,
				    struct arena *arena)
{
	struct span names[REGEX_MAX_GROUPS + 1], groups[REGEX_MAX_GROUPS + 1];
	struct request_captures captures = { .names = names, .values = groups };

	if (entry->regex) {
		if (regex_match(entry->regex, view->scratch, var_expand(map->from, &info, arena),
				groups) == REGEX_MATCH)
			captures.n = captures.n_numbered = regex_n_groups(entry->regex) + 1;
		for (uint32_t i = 0; i < captures.n; i++)
			names[i] = regex_group_name(entry->regex, i);
		info.captures = &captures;
	}
	return var_expand(entry->template, &info, arena);
}

static struct span map_lookup(struct request_maps *maps, struct span name,
			      const struct request_info *info, struct arena *arena)
{
	struct map_view *view = CONTAINER_OF(maps, struct map_view, maps);
	const struct map *map = map_named(view->set, name);
	struct request_info bare = *info; /* the lookup key must not be redacted or escaped */
	struct map_entry *exact;

	if (!map)
		return SPAN_NONE;
	bare.escape = VALUE_ESCAPE_NONE;
	bare.redact = NULL;
	bare.max_value_bytes = 0;
	struct span text = var_expand(map->from, &bare, arena);
	struct span key = map_fold_case(map, text, arena);
	TABLE_FIND(map->exact, key, exact);
	const struct map_entry *entry = exact ? exact : map_find_wildcard(map, key);
	if (!entry)
		entry = map_find_prefix(map, key);
	if (!entry)
		entry = map_find_network(map, text);
	if (!entry)
		entry = map->conf->n_regexes ? map_find_regex_cached(view, map, text)
					     : &map->otherwise;
	if (!entry)
		return var_fail(arena);
	bare.redact = info->redact;
	return entry->template ? map_entry_expand(view, map, entry, bare, arena) : entry->value;
}

struct map_view map_view_of(const struct map_set *set, struct regex_scratch *scratch,
			    struct metric_block *metrics, struct arena *arena)
{
	return (struct map_view){ .maps = { .find = map_lookup },
				  .set = set,
				  .scratch = scratch,
				  .metrics = metrics,
				  .arena = arena };
}
