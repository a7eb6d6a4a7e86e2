/* SPDX-License-Identifier: Apache-2.0
 *
 * report_json: a record as JSON (docs/internals/drills.md has its keys). Page and terminal are
 * made of that alone. Its times count from the fault. Pure.
 */
#pragma once

#include "ctl/drill/record.h"

enum { REPORT_VERSION = 1, REPORT_MAX_BYTES = 16 * 1024 * 1024 };

/* Of a record that has ended and has all its stamps. NULL: no memory. */
json_t *report_of(const struct record *record, const char *id, int64_t began_wall_ms);
/* What later runs are compared with. */
json_t *report_summary(const json_t *report);
/* As json_into(), without the digits that only binary fractions have, and with a line's end. */
void report_add_json(struct buf *out, const json_t *report);
