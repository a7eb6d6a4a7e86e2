/* SPDX-License-Identifier: Apache-2.0
 *
 * status_set: statuses of HTTP as a configuration lists them: "200", "200-299", "5xx". Pure.
 */
#pragma once

#include "core/base/span.h"

enum { STATUS_MIN = 100, STATUS_MAX = 599 };

struct status_range {
	uint16_t first, last;
};
/* False: it is none of the three. */
bool status_range_parse(struct span text, struct status_range *ret_range);

/* One bit a status. */
struct status_set {
	uint64_t bits[(STATUS_MAX - STATUS_MIN) / 64 + 1];
};
void status_set_add(struct status_set *set, struct status_range range);
bool status_set_has(const struct status_set *set, long status);
/* Of ranges that were checked. */
struct status_set status_set_of(const char *const *ranges, size_t n_ranges);

struct conf;
/* Adds to its errors those that are no ranges. */
void statuses_check(struct conf *conf, const char *const *statuses, size_t n);
