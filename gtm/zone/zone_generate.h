/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_generate: the $GENERATE of BIND's zone files: a record written once for a range of numbers.
 * Any thread.
 */
#pragma once

#include "core/base/buf.h"

enum { ZONE_GENERATE_MAX = 1000000 };

struct zone_range {
	uint32_t first, last, step;
};

/* "1-100" or "0-254/2". *ret_why (static) says what is wrong when it is false. */
bool zone_range_read(struct span word, struct zone_range *ret_range, const char **ret_why);
/* Writes `template` for one number: $ is the number, ${offset,width,base} the number plus offset,
 * at least width digits wide, in base d, o, x, X, or n and N: nibbles parted by dots, the last
 * first;
 * \$ and $$ are a dollar. False: a brace is not closed, or what stands in it is none of these. */
bool zone_generate(struct span template, uint32_t number, struct buf *out);
