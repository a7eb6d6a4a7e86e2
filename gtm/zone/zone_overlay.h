/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_overlay: the nodes that updates have added, replaced or removed since a zone's block was
 * built. Only for zone_lookup.c and the code that builds zones. Any thread may read.
 */
#pragma once

#include "core/base/arena.h"
#include "gtm/zone/zone_order.h"
#include "gtm/zone/zone_priv.h"

struct zone_filter_word {
	_Atomic uint64_t bits;
};

/* One per version. It owns what its update allocated, and shares the rest with its parent. */
struct zone_overlay {
	struct overlay_tree *root;
	const struct zone_node *apex, *negative_soa;
	/* A Bloom filter of the names in any version's overlay. Bits are only ever set. */
	struct zone_filter_word *filter;
	size_t filter_mask;
	uint32_t *order; /* the offsets of the block's nodes, and of their end */
	size_t n_order;  /* excluding the end */
	size_t bytes;    /* allocated by this overlay and its ancestors */
	_Atomic uint32_t n_refs;
	struct zone_overlay *parent; /* a reference; NULL: this one owns `filter` and `order` */
	struct arena arena;
	struct buf changed; /* of struct span: the labels of each name that this update wrote */
};

static inline bool zone_overlay_may_have(const struct zone_overlay *overlay, uint64_t hash)
{
	uint64_t word = atomic_load_explicit(&overlay->filter[hash & overlay->filter_mask].bits,
					     memory_order_relaxed);

	return (word >> (hash >> 58)) & (word >> (hash >> 52 & 63)) & 1;
}

/* Returns false if the block decides. Otherwise sets the node, or NULL for a removed name. */
bool zone_overlay_find(const struct zone_overlay *overlay, struct span labels,
		       const struct zone_node **ret_node);
/* Like zone_next(). `node` may have been replaced or removed since. */
const struct zone_node *zone_overlay_next(const struct zone *zone, const struct zone_node *node);
/* Returns the overlay's last node at or before `key` that is in the NSEC or NSEC3 chain, or NULL.
 */
const struct zone_node *zone_overlay_chain_floor(const struct zone_overlay *overlay,
						 struct span key);
void zone_overlay_unref(struct zone_overlay *overlay); /* accepts NULL */

/* ---- for the update that creates a version ---- */

/* Makes a version with the same records and a writable overlay. Errors: -ENOMEM. */
int zone_overlay_begin(const struct zone *zone, struct zone **ret_version);
/* Copies the node. Errors: -ENOMEM, after which the version can only be freed. */
int zone_overlay_put(struct zone *zone, const struct zone_node *node);
int zone_overlay_remove(struct zone *zone, const struct zone_node *node);
/* Returns the node of this name, which may be an NSEC3 owner, or NULL. */
const struct zone_node *zone_overlay_get(const struct zone *zone, struct span labels);
/* Counts the names below `labels`, which must not be the apex. */
size_t zone_overlay_n_below(const struct zone *zone, struct span labels);

static inline size_t zone_overlay_n_changed(const struct zone *zone)
{
	return zone->overlay->changed.len / sizeof(struct span);
}

static inline struct span zone_overlay_changed(const struct zone *zone, size_t i)
{
	return ((const struct span *)(const void *)zone->overlay->changed.at)[i];
}
