/* SPDX-License-Identifier: Apache-2.0
 *
 * map: a lookup tries three hash tables, then each regular expression. A regex result is cached for
 * the request together with its input, because headers may change and the status is set late.
 */
#include "edge/route/map.h"

#include <ctype.h>
#include <stdio.h>

#include "core/base/error.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"
#include "edge/http/edge_metrics.h"
#include "edge/log/variables.h"

#define SET_KIND OBJ_KIND('m', 'a', 'p', 's')

enum { ENTRIES_MAX_BYTES = 256 << 20 };

struct entry {
	UT_hash_handle hh;
	struct span key; /* for a wildcard, the part after the asterisk: ".example.com" */
	struct span value;
	struct var_template *template; /* owned; NULL: `value` is literal */
	struct regex *regex;           /* owned; NULL: looked up by `key` */
};

struct map {
	const struct map_conf *conf;
	struct var_template *from;                  /* owned */
	struct entry *exact, *wildcards, *prefixes; /* in the set's arena */
	size_t *lengths, n_lengths;                 /* of the prefixes, longest first */
	struct entry *regexes, otherwise;           /* conf->n_regexes, in the set's arena */
};

struct map_set {
	uint32_t kind;
	struct arena arena;
	const struct map_conf *confs;
	size_t n;
	struct map maps[];
};

struct map_found {
	struct span text; /* .at NULL: no lookup yet */
	const struct entry *entry;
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

/* Writes `$1` and `$NAME` as `${capture_1}` and `${capture_NAME}`. */
static void groups_translate(const struct regex *regex, struct span text, struct buf *out)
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

/* A value names only earlier maps, so that no lookup can loop. */
static int variables_verify(const struct map_conf *confs, size_t at, const struct regex *regex,
			    const struct var_template *template, char *reterr)
{
	const struct var_def *def;
	struct span rest;

	for (size_t i = 0; (def = var_at(template, i, &rest)); i++) {
		size_t m = 0;

		if (regex && strcmp(def->name, "capture_*") == 0 && !regex_has_group(regex, rest)) {
			snprintf(reterr, REGEX_TEXT, "the regular expression has no group \"%.*s\"",
				 SPAN_FMT(rest));
			return err_new(-EINVAL);
		}
		if (strcmp(def->name, "map_*") != 0)
			continue;
		while (m < at && !span_eq(span_str(confs[m].name), rest))
			m++;
		if (m == at) {
			snprintf(reterr, REGEX_TEXT, "there is no map \"%.*s\" before this one",
				 SPAN_FMT(rest));
			return err_new(-EINVAL);
		}
	}
	return 0;
}

int map_value_compile(const struct map_conf *confs, size_t at, const struct regex *regex,
		      const char *text, struct var_template **ret_template, char *reterr)
{
	CLEANUP(buf_fini) struct buf translated;
	struct var_template *template = NULL;

	buf_init(&translated, ENTRIES_MAX_BYTES);
	if (!text || !strchr(text, '$'))
		return 0;
	groups_translate(regex, span_str(text), &translated);
	if (translated.failed)
		return err_new(-ENOMEM);
	int r = var_compile(edge_vars, buf_span(&translated), &template, reterr);
	if (r == 0)
		r = variables_verify(confs, at, regex, template, reterr);
	if (r == 0)
		*ret_template = TAKE(template);
	var_free(template);
	return err_pass(r);
}

/* Compiles a value of the set's last map, which is being built. */
static int value_make(const struct map_set *set, struct entry *entry, const char *text)
{
	char reterr[REGEX_TEXT];
	int r = map_value_compile(set->confs, set->n - 1, entry->regex, text, &entry->template,
				  reterr);

	entry->value = span_str(text);
	return r == -EINVAL ? 0 : err_pass(r);
}

/* ---- compilation ---- */

static int entries_add(struct map_set *set, struct entry **table,
		       const struct map_entry_conf *confs, size_t n, size_t skipped)
{
	for (size_t i = 0; i < n; i++) {
		struct entry *entry = ARENA_NEW(&set->arena, struct entry);
		if (!entry)
			return err_new(-ENOMEM);
		entry->key = span_from(span_str(confs[i].key), skipped);
		if (!TABLE_ADD(*table, entry->key, entry))
			return err_new(-ENOMEM);
		int r = value_make(set, entry, confs[i].value);
		if (r < 0)
			return err_pass(r);
	}
	return 0;
}

static int by_length(const void *a, const void *b)
{
	size_t left = *(const size_t *)a, right = *(const size_t *)b;

	return (left < right) - (left > right);
}

static int lengths_make(struct map_set *set, struct map *map)
{
	const struct map_conf *conf = map->conf;

	map->lengths = arena_take(&set->arena, (conf->n_prefixes + 1) * sizeof(size_t));
	if (!map->lengths)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < conf->n_prefixes; i++)
		map->lengths[i] = strlen(conf->prefixes[i].key);
	qsort(map->lengths, conf->n_prefixes, sizeof(size_t), by_length);
	for (size_t i = 0; i < conf->n_prefixes; i++) {
		if (i == 0 || map->lengths[i] != map->lengths[map->n_lengths - 1])
			map->lengths[map->n_lengths++] = map->lengths[i];
	}
	return 0;
}

static int regexes_make(struct map_set *set, struct map *map, const void **ret_place, char *reterr)
{
	const struct map_conf *conf = map->conf;
	int r = 0;

	map->regexes = arena_take(&set->arena, (conf->n_regexes + 1) * sizeof(struct entry));
	if (!map->regexes)
		return err_new(-ENOMEM);
	memset(map->regexes, 0, (conf->n_regexes + 1) * sizeof(struct entry));
	for (size_t i = 0; r == 0 && i < conf->n_regexes; i++) {
		*ret_place = &conf->regexes[i].value;
		r = regex_new(span_str(conf->regexes[i].key), &map->regexes[i].regex, reterr);
		if (r == 0)
			r = value_make(set, &map->regexes[i], conf->regexes[i].value);
	}
	return err_pass(r);
}

static int map_make(struct map_set *set, struct map *map, const void **ret_place, char *reterr)
{
	const struct map_conf *conf = map->conf;
	int r = entries_add(set, &map->exact, conf->exact, conf->n_exact, 0);

	if (r == 0)
		r = entries_add(set, &map->wildcards, conf->wildcards, conf->n_wildcards, 1);
	if (r == 0)
		r = entries_add(set, &map->prefixes, conf->prefixes, conf->n_prefixes, 0);
	if (r == 0)
		r = lengths_make(set, map);
	if (r == 0)
		r = value_make(set, &map->otherwise, conf->otherwise);
	if (r == 0)
		r = regexes_make(set, map, ret_place, reterr);
	if (r < 0)
		return err_pass(r);
	*ret_place = &conf->from;
	return err_pass(var_compile(edge_vars, span_str(conf->from), &map->from, reterr));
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
		r = map_make(set, &set->maps[i], ret_place, reterr);
	}
	if (r < 0) {
		map_set_free(set);
		return err_pass(r);
	}
	*ret_set = set;
	return 0;
}

static void table_free(struct entry **table)
{
	struct entry *entry, *next;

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
		table_free(&map->exact);
		table_free(&map->wildcards);
		table_free(&map->prefixes);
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
static const struct entry *wildcard_find(const struct map *map, struct span text)
{
	struct entry *found = NULL;

	if (!map->wildcards)
		return NULL;
	for (size_t at = span_find(text, '.'); !found && at < text.len;
	     at += 1 + span_find(span_from(text, at + 1), '.')) {
		if (at > 0) /* the asterisk must match at least one byte */
			TABLE_FIND(map->wildcards, span_from(text, at), found);
	}
	return found;
}

static const struct entry *prefix_find(const struct map *map, struct span text)
{
	struct entry *found = NULL;

	for (size_t i = 0; !found && i < map->n_lengths; i++) {
		if (map->lengths[i] <= text.len)
			TABLE_FIND(map->prefixes, span_first(text, map->lengths[i]), found);
	}
	return found;
}

static const struct entry *regex_find(const struct map_view *view, const struct map *map,
				      struct span text)
{
	for (size_t i = 0; i < map->conf->n_regexes; i++) {
		enum regex_outcome outcome =
			regex_match(map->regexes[i].regex, view->scratch, text, NULL);
		if (outcome == REGEX_FITS)
			return &map->regexes[i];
		if (outcome == REGEX_LIMIT)
			metric_add(view->metrics, EDGE_METRIC_REGEX_LIMITS, 1);
	}
	return &map->otherwise;
}

/* Without memory, the result is not cached. */
static const struct entry *regex_find_once(struct map_view *view, const struct map *map,
					   struct span text)
{
	size_t bytes = view->set->n * sizeof(struct map_found);

	if (view->arena && !view->found && (view->found = arena_take(view->arena, bytes)))
		memset(view->found, 0, bytes);
	if (!view->found)
		return regex_find(view, map, text);
	struct map_found *found = &view->found[map - view->set->maps];
	if (!found->text.at || !span_eq(found->text, text))
		*found = (struct map_found){ .text = arena_copy(view->arena, text),
					     .entry = regex_find(view, map, text) };
	return found->entry;
}

static const struct map *map_named(const struct map_set *set, struct span name)
{
	for (size_t i = 0; i < set->n; i++) {
		if (span_eq(span_str(set->maps[i].conf->name), name))
			return &set->maps[i];
	}
	return NULL;
}

/* For a log, the groups are taken from the redacted text, so that secrets stay hidden. */
static struct span value_expand(const struct map_view *view, const struct map *map,
				const struct entry *entry, struct facts facts, struct arena *arena)
{
	struct span names[REGEX_MAX_GROUPS + 1], groups[REGEX_MAX_GROUPS + 1];
	struct facts_captures captures = { .names = names, .values = groups };

	if (entry->regex) {
		if (regex_match(entry->regex, view->scratch, var_expand(map->from, &facts, arena),
				groups) == REGEX_FITS)
			captures.n = captures.n_numbered = regex_n_groups(entry->regex) + 1;
		for (uint32_t i = 0; i < captures.n; i++)
			names[i] = regex_group_name(entry->regex, i);
		facts.captures = &captures;
	}
	return var_expand(entry->template, &facts, arena);
}

static struct span find(struct facts_maps *maps, struct span name, const struct facts *facts,
			struct arena *arena)
{
	struct map_view *view = CONTAINER_OF(maps, struct map_view, maps);
	const struct map *map = map_named(view->set, name);
	struct facts bare = *facts; /* the lookup key must not be redacted or escaped */
	struct entry *exact;

	if (!map)
		return SPAN_NONE;
	bare.escape = FACTS_ESCAPE_NONE;
	bare.scrub = NULL;
	bare.max_value_bytes = 0;
	struct span text = var_expand(map->from, &bare, arena);
	TABLE_FIND(map->exact, text, exact);
	const struct entry *entry = exact ? exact : wildcard_find(map, text);
	if (!entry)
		entry = prefix_find(map, text);
	if (!entry)
		entry = map->conf->n_regexes ? regex_find_once(view, map, text) : &map->otherwise;
	bare.scrub = facts->scrub;
	return entry->template ? value_expand(view, map, entry, bare, arena) : entry->value;
}

struct map_view map_view_of(const struct map_set *set, struct regex_scratch *scratch,
			    struct metric_block *metrics, struct arena *arena)
{
	return (struct map_view){ .maps = { .find = find },
				  .set = set,
				  .scratch = scratch,
				  .metrics = metrics,
				  .arena = arena };
}
