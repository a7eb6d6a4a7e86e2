/* SPDX-License-Identifier: Apache-2.0
 *
 * yaml_text: JSON as one would write it into a configuration.
 */
#pragma once

#include "core/json.h"

/* Ends with a newline. Sets out->failed on failure. */
void yaml_text(struct buf *out, json_t *json, bool in_one_line);
