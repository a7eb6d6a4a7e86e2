/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_diff: what differs between two configurations (core/conf/conf_json.h). Pure.
 */
#pragma once

#include "core/base/json.h"

/* An array of {"key": "pools[app].origins[1].weight", "from": …, "to": …}. What is new has no
 * "from", what is gone no "to"; where names have changed places, both are lists of names, and
 * "order" is true. Owned by the caller; NULL: no memory. */
json_t *diff_trees(json_t *from, json_t *to);
/* Is the key this one, or below it? "[]" in the pattern stands for any item. */
bool diff_key_is_under(const char *key, const char *pattern);
/* Of one of those: '+' new, '-' gone, '~' changed. */
char diff_sign(const json_t *change);
