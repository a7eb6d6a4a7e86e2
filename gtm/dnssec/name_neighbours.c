/* SPDX-License-Identifier: Apache-2.0
 *
 * name_neighbours: adjacent names. Canonical order has no capitals, so '[' follows '@'.
 */
#include "gtm/dnssec/name_neighbours.h"

#include <string.h>

enum { MAX_LABEL = 63, LAST_OCTET = 255 };

static uint8_t octet_after(uint8_t octet)
{
	return octet == '@' ? '[' : (uint8_t)(octet + 1);
}

static uint8_t octet_before(uint8_t octet)
{
	return octet == '[' ? '@' : (uint8_t)(octet - 1);
}

static bool label_can_grow(struct span labels, size_t apex_len)
{
	return labels.at[0] < MAX_LABEL && labels.len + apex_len < ZONE_MAX_NAME;
}

/* Copies the name with its first label resized to `len` and ending in `last`. */
static size_t write_neighbour(struct span labels, size_t len, uint8_t last, uint8_t *to)
{
	size_t rest_at = (size_t)labels.at[0] + 1;

	to[0] = (uint8_t)len;
	memcpy(to + 1, labels.at + 1, len - 1);
	to[len] = last;
	memcpy(to + len + 1, labels.at + rest_at, labels.len - rest_at);
	return len + 1 + labels.len - rest_at;
}

size_t neighbour_after(struct span labels, size_t apex_len, uint8_t after[ZONE_MAX_NAME])
{
	for (; labels.len; labels = span_from(labels, (size_t)labels.at[0] + 1)) {
		size_t len = labels.at[0];
		if (label_can_grow(labels, apex_len))
			return write_neighbour(labels, len + 1, 0, after);
		while (len && labels.at[len] == LAST_OCTET)
			len--;
		if (len)
			return write_neighbour(labels, len, octet_after(labels.at[len]), after);
	}
	return 0;
}

size_t neighbour_next(struct span labels, size_t apex_len, uint8_t next[ZONE_MAX_NAME])
{
	if (labels.len + 2 + apex_len > ZONE_MAX_NAME)
		return neighbour_after(labels, apex_len, next);
	next[0] = 1;
	next[1] = 0;
	if (labels.len)
		memcpy(next + 2, labels.at, labels.len);
	return labels.len + 2;
}

static size_t stem_len(struct span labels)
{
	size_t len = labels.len ? labels.at[0] : 0;

	while (len && labels.at[len] == 0)
		len--;
	return len;
}

size_t neighbour_below_stem(struct span labels, size_t apex_len, uint8_t below[ZONE_MAX_NAME])
{
	size_t len = stem_len(labels);

	if (len == 0 || len == labels.at[0] ||
	    2 + labels.len - (labels.at[0] - len) + apex_len > ZONE_MAX_NAME)
		return 0;
	below[0] = 1;
	below[1] = LAST_OCTET;
	return 2 + write_neighbour(labels, len, labels.at[len], below + 2);
}

size_t neighbour_before(struct span labels, size_t apex_len, uint8_t before[ZONE_MAX_NAME])
{
	size_t len = stem_len(labels);

	if (len == 0)
		return 0;
	bool grows = len < labels.at[0] || label_can_grow(labels, apex_len);
	size_t new_len = write_neighbour(labels, len + grows, LAST_OCTET, before);
	before[len] = octet_before(labels.at[len]);
	return new_len;
}
