/* SPDX-License-Identifier: Apache-2.0
 *
 * geo_baseline: the distances and rankings that are known before any latency is measured. Built
 * with a configuration, then read-only; any thread.
 */
#pragma once

#include "gtm/proximity/proximity_map.h"

/* `steering.latency` */
struct latency_conf {
	uint32_t min_samples, margin_pct, max_networks;
	int64_t margin_ms, hold_ms, max_age_ms, trial_ms;
	double trial_pct;
};

struct geo_baseline {
	/* Set by the caller; borrowed. */
	const struct latency_conf *conf;
	const char *names[PROX_MAX_REGIONS];
	struct geo_place places[PROX_MAX_REGIONS];
	size_t n_regions;
	const struct prox_pin *pins;
	size_t n_pins;
	const struct geo_ranking *geo; /* NULL: none */
	bool ranks_by_latency;         /* a name uses RANK_BY_LATENCY */

	/* Set by baseline_init(). */
	float km[PROX_MAX_REGIONS][PROX_MAX_REGIONS];           /* between regions; < 0: unknown */
	uint8_t neighbours[PROX_MAX_REGIONS][PROX_MAX_REGIONS]; /* itself, then the nearest first */
	struct prox_map *map;                                   /* a reference */
	uint64_t fingerprint; /* equal for baselines that can share measurements */
};

/* Errors: -ENOMEM. */
int baseline_init(struct geo_baseline *baseline);
void baseline_fini(struct geo_baseline *baseline);
/* Returns the region's index, or NO_REGION. */
uint8_t baseline_region(const struct geo_baseline *baseline, struct span name);
