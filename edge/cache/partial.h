/* SPDX-License-Identifier: Apache-2.0
 *
 * partial: which bytes of which representation a 206 holds, so that parts which came one by one can
 * be told to be of the same (RFC 9110 15.3.7.3). Pure.
 */
#pragma once

#include "edge/http/message.h"

struct cache_part {
	/* The representation: equal for the same strong entity tag, else for the same
	 * Last-Modified, and the same length in both; 0: nothing strong enough is said. */
	uint64_t of;
	uint64_t first, end; /* its bytes: [first, end) */
	uint64_t complete;   /* the representation's length */
};

/* Of the fields of a 206. False: it says no range, or not how long the whole is. */
bool cache_part_read(const struct http_head *response, struct cache_part *ret_part);
/* Is it all of this slice of `bytes` bytes each, the last one shorter? */
bool cache_part_is_slice(const struct cache_part *part, uint64_t index, uint64_t bytes);
