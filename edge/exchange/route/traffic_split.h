/* SPDX-License-Identifier: Apache-2.0
 *
 * traffic_split: splits a route's requests among pools by weight, as for a canary release.
 * Each client hashes to a point, and each pool has a range of points. A point selects the same pool
 * on every edge and after a reload, and stays in a range that grows at its other end. The split_
 * functions are pure.
 */
#pragma once

#include "edge/exchange/state_machine/api.h"

enum { SPLIT_POINTS = 1000000, SPLIT_DIGITS = 6 };

uint32_t split_point_of(struct span key, uint64_t seed);
/* Parses a cookie's decimal value. Returns false if it is invalid. */
bool split_point_parse(struct span text, uint32_t *ret_point);
/* Returns the index of the part that contains the point. At least one weight must be positive. */
size_t split_choose(const struct split_conf *split, uint32_t point);

/* Sets x->pool. Errors: -ENOBUFS. */
int sticky_select_pool(struct exchange *x);
/* Sets the split cookie on any response, if the client needs one. Errors: -ENOBUFS. */
int sticky_add_split_cookie(const struct exchange *x, struct http_head *head);
