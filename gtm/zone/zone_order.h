/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_order: names as keys that memcmp() puts into canonical order (RFC 4034 6.1): the labels from
 * the last to the first, each with a zero behind it; a zero or one inside a label is two bytes.
 */
#pragma once

#include "core/base/span.h"

enum { ZONE_KEY_MAX = 512 };

/* `labels` without the root. The key's length. */
size_t zone_key_write(struct span labels, uint8_t key[ZONE_KEY_MAX]);
/* Back again: the length of the labels. Both at most ZONE_MAX_NAME bytes. */
size_t zone_key_read(struct span key, uint8_t *labels);
/* Is this the key of a name at or below that of `above`? */
static inline bool zone_key_is_below(struct span key, struct span above)
{
	return span_starts(key, above);
}
/* Less than, equal to or greater than 0, as by memcmp(). */
int zone_key_compare(struct span a, struct span b);
/* A key's first eight bytes, as a number that is in the same order. */
uint64_t zone_key_first(struct span key);
