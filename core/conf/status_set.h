/* SPDX-License-Identifier: Apache-2.0
 *
 * status_set: sets of HTTP status codes, configured as "200", "200-299" or "5xx". Pure.
 */
#pragma once

#include "core/base/span.h"

enum { STATUS_MIN = 100, STATUS_MAX = 599 };

struct status_range {
	uint16_t first, last;
};
/* False: the text has none of the three forms. */
bool status_range_parse(struct span text, struct status_range *ret_range);

/* One bit per status. */
struct status_set {
	uint64_t bits[(STATUS_MAX - STATUS_MIN) / 64 + 1];
};
void status_set_add(struct status_set *set, struct status_range range);
bool status_set_has(const struct status_set *set, long status);
/* The ranges must have passed status_ranges_check(). */
struct status_set status_set_of(const char *const *ranges, size_t n_ranges);

struct conf;
/* Adds a configuration error for each invalid range. */
void status_ranges_check(struct conf *conf, const char *const *statuses, size_t n);
