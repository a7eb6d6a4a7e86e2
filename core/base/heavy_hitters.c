/* SPDX-License-Identifier: Apache-2.0
 *
 * heavy_hitters: a new key replaces the lightest one, and inherits its weight.
 */
#include "core/base/heavy_hitters.h"

#include "core/base/obj.h"

void heavy_hitters_clear(struct heavy_hitters *hitters)
{
	TABLE_CLEAR(hitters->table);
	hitters->n = 0;
}

static void heavy_hitters_place(struct heavy_hitters *hitters, struct heavy_hitter *entry,
				size_t at)
{
	hitters->heap[at] = entry;
	entry->heap_at = (uint16_t)at;
}

static void heavy_hitters_sift(struct heavy_hitters *hitters, struct heavy_hitter *entry)
{
	struct heavy_hitter **heap = hitters->heap;
	size_t at = entry->heap_at;

	for (; at > 0 && heap[(at - 1) / 2]->weight > entry->weight; at = (at - 1) / 2)
		heavy_hitters_place(hitters, heap[(at - 1) / 2], at);
	for (size_t child; (child = 2 * at + 1) < hitters->n; at = child) {
		child += child + 1 < hitters->n && heap[child + 1]->weight < heap[child]->weight;
		if (heap[child]->weight >= entry->weight)
			break;
		heavy_hitters_place(hitters, heap[child], at);
	}
	heavy_hitters_place(hitters, entry, at);
}

static void heavy_hitters_unlink(struct heavy_hitters *hitters, struct heavy_hitter *entry)
{
	MUST(hitters->table);
	TABLE_DELETE(hitters->table, entry);
}

static bool heavy_hitters_link(struct heavy_hitters *hitters, struct heavy_hitter *entry)
{
	return TABLE_ADD(hitters->table, span_of(entry->key, entry->key_len), entry);
}

static struct heavy_hitter *heavy_hitters_insert(struct heavy_hitters *hitters, struct span key)
{
	struct heavy_hitter *entry = hitters->heap[0];

	if (hitters->n < HEAVY_HITTERS_MAX) {
		entry = &hitters->all[hitters->n];
		entry->weight = 0;
		heavy_hitters_place(hitters, entry, hitters->n++);
	} else {
		heavy_hitters_unlink(hitters, entry);
	}
	memset(entry->sums, 0, sizeof(entry->sums));
	memcpy(entry->key, key.at, key.len);
	entry->key_len = (uint16_t)key.len;
	if (heavy_hitters_link(hitters, entry))
		return entry;
	heavy_hitters_clear(hitters);
	return NULL;
}

struct heavy_hitter *heavy_hitters_add(struct heavy_hitters *hitters, struct span key,
				       double weight)
{
	struct heavy_hitter *entry;

	MUST(key.len && weight >= 0);
	key = span_first(key, HEAVY_HITTERS_KEY_BYTES);
	TABLE_FIND(hitters->table, key, entry);
	if (!entry && weight > 0)
		entry = heavy_hitters_insert(hitters, key);
	if (!entry)
		return NULL;
	entry->weight += weight;
	heavy_hitters_sift(hitters, entry);
	return entry;
}

void heavy_hitters_decay(struct heavy_hitters *hitters, double factor)
{
	for (struct heavy_hitter *entry = hitters->all; entry < hitters->all + hitters->n;
	     entry++) {
		entry->weight *= factor;
		for (size_t i = 0; i < HEAVY_HITTERS_SUMS; i++)
			entry->sums[i] *= factor;
	}
}
