/* SPDX-License-Identifier: Apache-2.0
 *
 * report_json: builds the JSON report (docs/internals/drills.md), the only input of the HTML and
 * text reports. Its times are relative to the start of the fault. Pure.
 */
#pragma once

#include "ctl/drill/measurements.h"

enum { REPORT_VERSION = 1, REPORT_MAX_BYTES = 16 * 1024 * 1024 };

/* The record must be finished and have all its stamps. Returns NULL without memory. */
json_t *report_build(const struct record *record, const char *id, int64_t began_wall_ms);
/* Returns the fields that later runs are compared with. */
json_t *report_summary(const json_t *report);
/* Like json_into(), but rounds reals to 9 digits and appends a newline. */
void report_add_json(struct buf *out, const json_t *report);
