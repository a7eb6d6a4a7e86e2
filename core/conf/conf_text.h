/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_text: the text of a configuration, for who has not got its tables.
 */
#pragma once

#include "core/base/json.h"

/* JSON as one would write it there, and a newline. Sets out->failed on failure. */
void conf_text_print(struct buf *out, json_t *json, bool in_one_line);
/* At its top, before any mistake. */
bool conf_text_has_key(struct span text, const char *key);
