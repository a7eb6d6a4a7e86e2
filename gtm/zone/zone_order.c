/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_order: converts between names and canonical sort keys.
 */
#include "gtm/zone/zone_order.h"

#include "core/base/obj.h"
#include "gtm/zone/wire.h"

enum { ESCAPE = 1 };

static size_t write_key_label(struct span label, uint8_t *key)
{
	size_t len = 0;

	for (size_t i = 0; i < label.len; i++) {
		if (label.at[i] <= ESCAPE)
			key[len++] = ESCAPE;
		key[len++] = (uint8_t)(label.at[i] + (label.at[i] <= ESCAPE));
	}
	key[len++] = 0;
	return len;
}

size_t zone_key_write(struct span labels, uint8_t key[ZONE_KEY_MAX])
{
	struct span found[WIRE_MAX_NAME / 2 + 1];
	size_t n = 0, len = 0;

	for (; labels.len; labels = wire_parent(labels))
		found[n++] = span_of(labels.at + 1, labels.at[0]);
	while (n > 0)
		len += write_key_label(found[--n], key + len);
	return len;
}

static size_t read_key_label(struct span label, uint8_t *at)
{
	size_t len = 1;

	for (size_t i = 0; i < label.len; i++) {
		if (label.at[i] == ESCAPE)
			at[len++] = (uint8_t)(label.at[++i] - 1);
		else
			at[len++] = label.at[i];
	}
	at[0] = (uint8_t)(len - 1);
	return len;
}

size_t zone_key_read(struct span key, uint8_t *labels)
{
	size_t len = 0;
	struct span label;

	while (key.len && span_cut(&key, 0, &label)) {
		uint8_t one[WIRE_MAX_LABEL + 1];
		size_t n = read_key_label(label, one);
		memmove(labels + n, labels, len);
		memcpy(labels, one, n);
		len += n;
	}
	return len;
}

int zone_key_compare(struct span a, struct span b)
{
	return span_compare(a, b);
}

uint64_t zone_key_first(struct span key)
{
	uint64_t first = 0;

	for (size_t i = 0; i < sizeof(first); i++)
		first = first << 8 | (i < key.len ? key.at[i] : 0);
	return first;
}
