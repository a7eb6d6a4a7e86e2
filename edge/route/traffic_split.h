/* SPDX-License-Identifier: Apache-2.0
 *
 * traffic_split: a route's requests are shared out among pools, by weight. Who asks has a point on
 * a line, on which each pool has a part as long as its weight: the same point is the same pool, on
 * every edge and after every reload; and whoever was in a part that grows at its other end stays in
 * it. Pure.
 */
#pragma once

#include "core/base/span.h"

struct split_part_conf {
	const char *pool;
	uint32_t weight;
};

struct split_conf {
	struct split_part_conf *parts;
	size_t n_parts; /* 0: there is none */
	const char
		*by; /* a template: the same text is the same point; NULL: the client's address */
	const char *cookie; /* that remembers the point; NULL: none */
};

enum { SPLIT_POINTS = 1000000, SPLIT_DIGITS = 6 };

/* `seed`: others have other points. */
uint32_t split_point_of(struct span key, uint64_t seed);
/* Of a cookie: digits. False: it is none. */
bool split_point_parse(struct span text, uint32_t *ret_point);
/* The place of the part that the point is in. Of the weights one is not 0. */
size_t split_choose(const struct split_conf *split, uint32_t point);
