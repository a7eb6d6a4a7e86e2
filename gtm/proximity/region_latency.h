/* SPDX-License-Identifier: Apache-2.0
 *
 * region_latency: the round-trip times between regions. Spill plans use them to estimate a client's
 * latency to a region that it has never used. Pure; any thread.
 */
#pragma once

#include "cluster/model/view.h"
#include "gtm/proximity/proximity_map.h"

#define USUAL_MS_PER_KM 0.015 /* of round trip on a typical path, which has detours */

struct region_latency {
	size_t n_regions;
	uint16_t ms[PROX_MAX_REGIONS][PROX_MAX_REGIONS];        /* UINT16_MAX: unknown */
	uint8_t neighbours[PROX_MAX_REGIONS][PROX_MAX_REGIONS]; /* all regions, the closest first */
};

/* Takes the lowest RTT that a live edge of either region reports, or else estimates it from the
 * distance. `view` may be NULL. */
void region_latency_init(struct region_latency *latency, const struct geo_baseline *baseline,
			 const struct view *view);
