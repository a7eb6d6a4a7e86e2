/* SPDX-License-Identifier: Apache-2.0
 *
 * check_maps: `maps`, and the templates that speak of them.
 */
#include <ctype.h>

#include "edge/conf/check_priv.h"
#include "edge/conf/warn.h"
#include "edge/http/header_validation.h"
#include "edge/log/variables.h"

enum { NAME_MAX_BYTES = 48 };

/* As the names of variables are read: a map that has another is never found. */
static void map_name_check(struct conf *conf, const char *const *name)
{
	struct span text = span_str(*name);
	bool is_good = text.len > 0 && text.len <= NAME_MAX_BYTES;

	for (size_t i = 0; i < text.len; i++)
		is_good &= islower(text.at[i]) || isdigit(text.at[i]) || text.at[i] == '_';
	if (*name && !is_good)
		conf_fault(conf, name,
			   "\"%.64s\" is not a valid map name: expected at most %d lower-case "
			   "letters, "
			   "digits and \"_\"",
			   *name, NAME_MAX_BYTES);
}

/* Empty: the variable has no value then. */
static void value_check(struct conf *conf, const char *const *value)
{
	if (*value && !http_value_is_valid(span_str(*value)))
		conf_fault(conf, value,
			   "expected text without control characters or surrounding spaces");
}

static void entries_check(struct conf *conf, const struct map_entry_conf *entries, size_t n,
			  struct span begin)
{
	for (size_t i = 0; i < n; i++) {
		value_check(conf, &entries[i].value);
		if (!span_starts(span_str(entries[i].key), begin))
			conf_fault(conf, &entries[i].value,
				   "expected a name that begins with \"%.*s\"", SPAN_FMT(begin));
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
			conf_fault(conf, place, "there is no map \"%.*s\"%s", SPAN_FMT(rest),
				   n_known < edge->n_maps ? " before this one" : "");
	}
	variables_warn(conf, template, place);
}

static void from_check(struct conf *conf, const struct edge_conf *edge, size_t i)
{
	const char *const *from = &edge->maps[i].from;
	struct var_template *template = NULL;
	char reterr[REGEX_TEXT] = "out of memory";

	if (*from && var_compile(edge_vars, span_str(*from), &template, reterr) < 0) {
		(void)unknown_variable_explain(reterr, false);
		conf_fault(conf, from, "%s", reterr);
	}
	if (template)
		map_names_check(conf, template, from, i);
	var_free(template);
}

void maps_check(struct conf *conf, const struct edge_conf *edge)
{
	CLEANUP(names_free) struct name *names = NULL;

	for (size_t i = 0; i < edge->n_maps; i++) {
		const struct map_conf *map = &edge->maps[i];
		name_check(conf, &names, &map->name, "map");
		map_name_check(conf, &map->name);
		from_check(conf, edge, i);
		entries_check(conf, map->exact, map->n_exact, SPAN_LIT(""));
		entries_check(conf, map->wildcards, map->n_wildcards, SPAN_LIT("*."));
		entries_check(conf, map->prefixes, map->n_prefixes, SPAN_LIT(""));
		entries_check(conf, map->regexes, map->n_regexes, SPAN_LIT(""));
		value_check(conf, &map->otherwise);
	}
}
