/* SPDX-License-Identifier: Apache-2.0
 *
 * geo_baseline: what is known of distances before anything is measured. Made with a configuration,
 * then only read: any thread.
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
	/* What its maker says; borrowed. */
	const struct near_conf *conf;
	const char *names[NEAR_MAX_REGIONS];
	struct geo_place places[NEAR_MAX_REGIONS];
	size_t n_regions;
	const struct near_pin *pins;
	size_t n_pins;
	const struct geo_ranking *geo; /* NULL: none */
	bool ranks_by_latency;         /* somebody asks for NEAR_BY_LATENCY */

	/* What comes of it. */
	float km[NEAR_MAX_REGIONS][NEAR_MAX_REGIONS];       /* between regions; < 0: unknown */
	uint8_t around[NEAR_MAX_REGIONS][NEAR_MAX_REGIONS]; /* each one, then the nearest others */
	struct near_map *map;                               /* a reference */
	uint64_t stamp; /* the same for grounds on which measurements mean the same */
};

/* Errors: -ENOMEM. */
int ground_lay(struct ground *ground);
void ground_fini(struct ground *ground);
/* NO_REGION: there is none of that name. */
uint8_t ground_region(const struct ground *ground, struct span name);
