/* SPDX-License-Identifier: Apache-2.0
 *
 * import_config: adds items to the edge configuration under construction, within what the edge
 * supports.
 */
#pragma once

#include "ctl/import/import.h"

/* Raises a key of `limits` for headers to `bytes`, with a warning above the edge's maximum. */
void import_config_raise_header_limit(struct import *import, const struct directive *directive,
				      const char *key, uint64_t bytes);
/* A new mapping, whose comment in the output points to the directive. */
json_t *import_config_node(struct import *import, const struct directive *directive);
/* Adds `item` to a top-level list such as "pools", under a unique name that is made from `name`.
 * An equal item that was added under the same `name` is reused. Takes `item`; returns its name. */
const char *import_config_add_named(struct import *import, const char *list, const char *name,
				    json_t *item);

/* Whether the edge discards this header when it parses a message, so that no variable has it. The
 * name has `_` for `-`. */
bool import_config_header_is_discarded(const char *name);
