/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_changed_keys: names the keys of the schema that a change affects. Pure.
 */
#pragma once

#include "core/base/json.h"
#include "core/conf/conf.h"

/* The names of the keys that `changes` sets, removes or alters, also within a whole item, such as
 * "pools[].retry.budget". It leaves out those that match one of `patterns`, which are for fnmatch()
 * with FNM_EXTMATCH, have no "[]", and end with NULL. The caller owns the result. */
json_t *conf_changed_keys_except(const struct conf_section *root, const json_t *changes,
				 const char *const *patterns);
