/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_text: prints and inspects configuration YAML without the key tables.
 */
#pragma once

#include "core/base/json.h"

/* Prints `json` as YAML, with a final newline. Sets out->failed on failure. */
void conf_text_print(struct buf *out, json_t *json, bool in_one_line);
/* Whether `key` appears at the top level, before any syntax error. */
bool conf_text_has_key(struct span text, const char *key);
