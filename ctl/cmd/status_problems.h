/* SPDX-License-Identifier: Apache-2.0
 *
 * status_problems: prints a daemon's list of problems.
 */
#pragma once

#include "core/base/json.h"

/* The overview's list, or else one line that says that it is unknown. The caller owns the result,
 * which is NULL without memory. */
json_t *status_problems_get(const json_t *overview);
/* Prints "OK" or the number of problems. */
void status_problems_print_verdict(struct buf *out, const json_t *problems);
/* Unless `lists_all`, only the first few problems of each kind are printed. */
void status_problems_print(struct buf *out, const json_t *problems, bool lists_all);
