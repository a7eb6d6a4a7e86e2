/* SPDX-License-Identifier: Apache-2.0
 *
 * diagnose: says why an objective was not met, with the numbers. Pure.
 */
#pragma once

#include "ctl/drill/record.h"

/* `objective` is a row of objectives_list(), and `measures` is as in the report. Returns a JSON
 * string, or NULL without memory. */
json_t *diagnose(const struct record *record, const json_t *objective, const json_t *measures);
