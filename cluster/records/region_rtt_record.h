/* SPDX-License-Identifier: Apache-2.0
 *
 * region_rtt_record: the gossip record in which an edge lists its round-trip time to each other
 * region (RECORD_REGION_RTTS). Pure; any thread.
 */
#pragma once

#include "core/base/buf.h"

enum { REGION_RTTS_MAX = 64 };

struct region_rtts { /* zero-initialized */
	size_t n;
	struct region_rtt_row {
		struct span region; /* borrowed; 1 to 255 bytes */
		uint16_t ms;
	} rows[REGION_RTTS_MAX];
};

/* Keeps the lowest RTT of each region. A full list ignores further regions. */
void region_rtts_add(struct region_rtts *rtts, struct span region, uint16_t ms);
/* True if `current` has a new region, or an RTT that has changed by more than jitter explains. */
bool region_rtts_have_changed(const struct region_rtts *published,
			      const struct region_rtts *current);

/* Appends the record to `out`. */
void region_rtts_pack(const struct region_rtts *rtts, struct buf *out);
/* The rows borrow from the record. An invalid record has none. */
void region_rtts_unpack(struct span record, struct region_rtts *ret_rtts);
