/* SPDX-License-Identifier: Apache-2.0
 *
 * map: user-defined variables, like nginx's map. `$map_NAME` expands the `from` of that map and
 * looks up the result. Maps are evaluated only on use. A set is immutable; any thread. A view
 * belongs to one request.
 */
#pragma once

#include "core/conf/variable_template.h"
#include "core/metrics/metrics.h"
#include "edge/log/request_info.h"
#include "edge/match/regex.h"

struct map_entry_conf {
	const char *key, *value;
};

struct map_conf {
	const char *name, *from;
	const char *otherwise; /* NULL: empty */
	struct map_entry_conf *exact, *wildcards, *prefixes, *regexes, *networks;
	size_t n_exact, n_wildcards, n_prefixes, n_regexes, n_networks;
	bool ignore_case; /* except for `regexes` */
	bool is_used;     /* by a template; set by the configuration check */
};

/* Writes the groups `$1` and `$NAME` as `${capture_1}` and `${capture_NAME}`. */
void map_groups_translate(const struct regex *regex, struct span text, struct buf *out);
/* Like var_compile(), but `$1` and `$NAME` are groups of `regex`, which may be NULL. */
int map_template_compile(const struct regex *regex, struct span text,
			 struct var_template **ret_template, char *reterr);
/* Compiles a value of map `at`. `$1` and `$NAME` are groups of the entry's `regex`, which may be
 * NULL. *ret_template stays NULL without a dollar sign. Errors: -ENOMEM; -EINVAL, with the reason
 * in `reterr` (REGEX_ERROR_BYTES), after which a set uses the value as literal text. */
int map_value_compile(const struct map_conf *confs, size_t at, const struct regex *regex,
		      const char *text, struct var_template **ret_template, char *reterr);

struct map_set;

/* Borrows a checked configuration, in which `from` names only earlier maps. `reterr`
 * (REGEX_ERROR_BYTES) describes the invalid value at *ret_place. Errors: -EINVAL, -ENOMEM. */
int map_set_new(const struct map_conf *confs, size_t n, struct map_set **ret_set,
		const void **ret_place, char *reterr);
void map_set_free(struct map_set *set); /* accepts NULL */

/* What the value of a template depends on, directly or through maps. */
struct template_inputs {
	uint64_t maps_hash;   /* of the definitions of those maps */
	bool needs_unsampled; /* a variable that a struct request_sample does not determine */
};
/* `set` and `template` may be NULL. */
struct template_inputs map_set_inputs(const struct map_set *set,
				      const struct var_template *template);

struct map_view {
	struct request_maps maps;  /* for request_info.maps */
	const struct map_set *set; /* all of these are borrowed */
	struct regex_scratch *scratch;
	struct metric_block *metrics; /* NULL: nothing is counted */
	struct arena *arena;          /* outlives the view; NULL: no caching */
	struct map_result *found;     /* cached regex results, in the arena */
};

struct map_view map_view_of(const struct map_set *set, struct regex_scratch *scratch,
			    struct metric_block *metrics, struct arena *arena);
