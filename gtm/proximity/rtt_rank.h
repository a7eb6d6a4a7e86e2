/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_rank: ranks the regions by one network's measured latency, and selects the region to explore
 * next. Pure; docs/internals/steering.md has the reasons.
 */
#pragma once

#include "gtm/proximity/geo_baseline.h"

/* How well a network's GeoIP location agrees with its measurements. */
enum credit {
	CREDIT_GOOD,
	CREDIT_DOUBTED, /* the nearest region is much slower than its distance explains */
	CREDIT_NONE,    /* no location, or an RTT below the speed-of-light bound */
};

struct evidence {
	region_set measured; /* with enough samples */
	struct evidence_of {
		double rtt_ms, error_ms;
		uint32_t n_samples, age_s; /* 0 samples: nothing is known */
	} of[NEAR_MAX_REGIONS];
	double km[NEAR_MAX_REGIONS]; /* by geography; < 0: unknown */

	/* Set by rtt_assess(). */
	uint8_t best, home; /* among the measured: the fastest, and the nearest by geography */
	enum credit credit;
};

/* All three need a measured region. */
void evidence_weigh(const struct ground *ground, struct evidence *evidence);
/* Moves regions up in `order` as far as they are clearly better than those before them. */
void evidence_rank(const struct ground *ground, const struct evidence *evidence, enum near_way way,
		   uint8_t *order);
/* The region in `open` that most likely beats the best, or NO_REGION if none can. */
uint8_t evidence_candidate(const struct ground *ground, const struct evidence *evidence,
			   region_set open);
