/* SPDX-License-Identifier: Apache-2.0
 *
 * map: variables of the configuration's own. `$map_NAME` is what stands in the map of that name for
 * what its `from` comes out as. Nothing is done for a request that nobody asks it of.
 *
 * A set is made once and then only read: any thread. A view is a request's.
 */
#pragma once

#include "core/conf/variables.h"
#include "core/metrics/metrics.h"
#include "edge/log/request_info.h"
#include "edge/match/regex.h"

struct map_entry_conf {
	const char *key, *value;
};

struct map_conf {
	const char *name, *from;
	const char *otherwise; /* NULL: nothing */
	struct map_entry_conf *exact, *wildcards, *prefixes, *regexes;
	size_t n_exact, n_wildcards, n_prefixes, n_regexes;
	bool is_used; /* by a template; set by the configuration check */
};

/* Compiles a value of map `at`. `regex`: the entry's, whose groups are `$1` and `$NAME`; NULL:
 * none. *ret_template stays NULL without a dollar sign. -EINVAL: `reterr` (REGEX_TEXT) says why the
 * value is no template; a set then uses it as literal text. Other errors: -ENOMEM. */
int map_value_compile(const struct map_conf *confs, size_t at, const struct regex *regex,
		      const char *text, struct var_template **ret_template, char *reterr);

struct map_set;

/* The configuration is borrowed and was checked: a map's `from` names earlier ones alone. `reterr`
 * (REGEX_TEXT) says what is wrong with the value at *ret_place. Errors: -EINVAL, -ENOMEM. */
int map_set_new(const struct map_conf *confs, size_t n, struct map_set **ret_set,
		const void **ret_place, char *reterr);
void map_set_free(struct map_set *set); /* NULL is fine */

struct map_view {
	struct facts_maps maps;    /* for `facts.maps` */
	const struct map_set *set; /* all of these are borrowed */
	struct regex_scratch *scratch;
	struct metric_block *metrics;
	struct arena *arena;     /* lives as long as the view; NULL: nothing is kept */
	struct map_found *found; /* in it: what expressions have found already */
};

struct map_view map_view_of(const struct map_set *set, struct regex_scratch *scratch,
			    struct metric_block *metrics, struct arena *arena);
