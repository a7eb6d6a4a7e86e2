/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_json: a configuration as JSON, to be shown and compared: the keys that were given, in the
 * order of the reference, with aliases and merges filled in.
 */
#pragma once

#include "core/base/json.h"
#include "core/base/siphash.h"
#include "core/conf/conf.h"

/* Of one that was read without errors. What may be a secret is replaced by a short hash under
 * `salt`, so that a change still shows. Owned by the caller; NULL: no memory. */
json_t *conf_tree(const struct conf *conf, const uint8_t salt[SIPHASH_KEY_BYTES]);
