/* SPDX-License-Identifier: Apache-2.0
 *
 * report_text: prints plans, reports and leases for a terminal. Any JSON is safe. Pure.
 */
#pragma once

#include "core/base/json.h"

/* Appends one line, with '?' for unprintable characters. */
__attribute__((format(printf, 2, 3))) void drill_line(struct buf *out, const char *fmt, ...);

/* Errors: -ENOMEM. */
int drill_print_plan(struct buf *out, const json_t *plan);
int drill_print_report(struct buf *out, const json_t *report);
int drill_print_leases(struct buf *out, const json_t *answer); /* of a GTM's /drill */
