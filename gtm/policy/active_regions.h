/* SPDX-License-Identifier: Apache-2.0
 *
 * active_regions: the active region of each service with `failback: manual`, as GTMs share it. It
 * is gossiped and saved with the overrides, and the highest number wins. Names are hashed, so that
 * the largest set fits in that record. Pure. One thread at a time.
 */
#pragma once

#include "core/base/buf.h"
#include "core/base/clock.h"

enum { MAX_ACTIVE_REGIONS = 500, ACTIVE_REGION_BYTES = 20 };

struct active_region {
	uint64_t service, number;
	uint32_t region;
	bool is_configured; /* on this GTM; other entries are neither gossiped nor saved */
	bool was_followed;  /* this GTM has had that region */
	mono_t seen_at;     /* in the configuration, or in a record */
};

struct active_regions { /* zero-initialized */
	struct active_region all[MAX_ACTIVE_REGIONS];
	size_t n;
	bool is_forecast; /* a what-if copy, which fails over without delay */
};

/* NULL: there is none. */
struct active_region *active_regions_find(struct active_regions *set, uint64_t service);
/* Returns a blank entry. In a full set, it replaces one that is not configured. */
struct active_region *active_regions_add(struct active_regions *set, uint64_t service);
/* Removes the entries that no GTM has used for an hour. Until then, an undo finds them again. */
void active_regions_expire(struct active_regions *set, mono_t now);

/* Appends ACTIVE_REGION_BYTES for each configured entry. */
void active_regions_pack(const struct active_regions *set, struct buf *out);
/* Returns true if a configured entry has changed. Ignores invalid data. */
bool active_regions_merge(struct active_regions *set, struct span bytes, mono_t now);
