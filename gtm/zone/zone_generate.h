/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_generate: BIND's $GENERATE, which repeats a record over a range of numbers. Any thread.
 */
#pragma once

#include "core/base/buf.h"

enum { ZONE_GENERATE_MAX = 1000000 };

struct zone_range {
	uint32_t first, last, step;
};

/* Parses "1-100" or "0-254/2". On failure, *ret_why is a static message. */
bool zone_range_read(struct span word, struct zone_range *ret_range, const char **ret_reason);
/* Expands `template`. $ is the number; ${offset,width,base} adds an offset and pads to a width, in
 * base d, o, x, X, or n and N (dotted nibbles, lowest first). \$ and $$ are a dollar sign. Returns
 * false if a modifier is unclosed or invalid. */
bool zone_generate(struct span template, uint32_t number, struct buf *out);
/* Returns the inside of quoted data with each \" as a quote, in `scratch`. */
struct span zone_generate_unescape(struct span inner, struct buf *scratch);
