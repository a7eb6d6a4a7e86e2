/* SPDX-License-Identifier: Apache-2.0
 *
 * status_problems: what needs an operator's attention, one line each, from /status and /overview.
 */
#pragma once

#include "core/base/json.h"

/* Prints a summary line, then the problems. `overview` is NULL if its request failed. Unless
 * `lists_all`, only the first few problems of each kind are listed. Failed reloads are found in
 * `status.metrics` (the text of /metrics) and `status.timeline` (/events). */
void problems_print(struct buf *out, const json_t *status, const json_t *overview, bool lists_all);
/* Only the lines on overrides, drills, incidents, warnings and drift. */
void problems_print_notices(struct buf *out, const json_t *overview);
