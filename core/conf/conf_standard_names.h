/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_standard_names: replaces the former names of keys with the documented ones, for display.
 * JSON for programs keeps the former names, which a NULL `root` selects. Pure.
 * The caller owns each result; NULL: out of memory.
 */
#pragma once

#include "core/base/json.h"
#include "core/conf/conf.h"

/* `tree` is from conf_to_json(). */
json_t *conf_standard_tree(const struct conf_section *root, json_t *tree);
/* `paths` is an array of strings such as "pools[app].outliers". */
json_t *conf_standard_paths(const struct conf_section *root, const json_t *paths);
/* `changes` is from conf_diff(). */
json_t *conf_standard_changes(const struct conf_section *root, const json_t *changes);
/* The names of the keys that `changes` sets, removes or alters, also within a whole item, such as
 * "pools[].retry.budget". It leaves out those that match one of `patterns`, which are for fnmatch()
 * with FNM_EXTMATCH, have no "[]", and end with NULL. */
json_t *conf_changed_keys_except(const struct conf_section *root, const json_t *changes,
				 const char *const *patterns);
