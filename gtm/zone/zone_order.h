/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_order: sort keys that memcmp() puts into canonical order (RFC 4034 6.1). A key has the
 * labels in reverse order, each followed by a zero. A byte of 0 or 1 in a label becomes two bytes.
 */
#pragma once

#include "core/base/span.h"

enum { ZONE_KEY_MAX = 512 };

/* `labels` excludes the root. Returns the key's length. */
size_t zone_key_write(struct span labels, uint8_t key[ZONE_KEY_MAX]);
/* The inverse of zone_key_write(). Returns the labels' length, at most ZONE_MAX_NAME. */
size_t zone_key_read(struct span key, uint8_t *labels);
/* Also true for equal keys. */
static inline bool zone_key_is_below(struct span key, struct span above)
{
	return span_starts(key, above);
}
int zone_key_compare(struct span a, struct span b);
/* Returns the first eight bytes as a number with the same order. */
uint64_t zone_key_first(struct span key);
