/* SPDX-License-Identifier: Apache-2.0
 *
 * geo_baseline: the distances and rankings that are known before any latency is measured. Built
 * with a configuration, then read-only; any thread.
 */
#pragma once

#include "gtm/proximity/proximity_map.h"

/* `steering.latency` */
struct near_conf {
	uint32_t min_samples, margin_pct, max_networks;
	int64_t margin_ms, hold_ms, max_age_ms, trial_ms;
	double trial_pct;
};

struct ground {
	/* Set by the caller; borrowed. */
	const struct near_conf *conf;
	const char *names[NEAR_MAX_REGIONS];
	struct geo_place places[NEAR_MAX_REGIONS];
	size_t n_regions;
	const struct near_pin *pins;
	size_t n_pins;
	const struct geo_ranking *geo; /* NULL: none */
	bool ranks_by_latency;         /* a name uses RANK_BY_LATENCY */

	/* Set by baseline_init(). */
	float km[NEAR_MAX_REGIONS][NEAR_MAX_REGIONS];       /* between regions; < 0: unknown */
	uint8_t around[NEAR_MAX_REGIONS][NEAR_MAX_REGIONS]; /* itself, then the nearest first */
	struct near_map *map;                               /* a reference */
	uint64_t stamp; /* equal for baselines that can share measurements */
};

/* Errors: -ENOMEM. */
int ground_lay(struct ground *ground);
void ground_fini(struct ground *ground);
/* Returns the region's index, or NO_REGION. */
uint8_t ground_region(const struct ground *ground, struct span name);
