/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_rank: ranks the regions by one network's measured latency, and selects the region to explore
 * next. Pure; docs/internals/steering.md has the reasons.
 */
#pragma once

#include "gtm/proximity/geo_baseline.h"

/* How well a network's GeoIP location agrees with its measurements. */
enum geo_trust {
	TRUST_HIGH,
	TRUST_LOW,  /* the nearest region is much slower than its distance explains */
	TRUST_NONE, /* no location, or an RTT below the speed-of-light bound */
};

struct rtt_evidence {
	region_set measured; /* with enough samples */
	struct region_rtt {
		double rtt_ms, error_ms;
		uint32_t n_samples, age_s; /* 0 samples: nothing is known */
	} of[PROX_MAX_REGIONS];
	double km[PROX_MAX_REGIONS]; /* by geography; < 0: unknown */

	/* Set by rtt_assess(). */
	uint8_t best, home; /* among the measured: the fastest, and the nearest by geography */
	enum geo_trust trust;
};

/* All three need a measured region. */
void rtt_assess(const struct geo_baseline *baseline, struct rtt_evidence *evidence);
/* Moves regions up in `order` as far as they are clearly better than those before them. */
void rtt_rank(const struct geo_baseline *baseline, const struct rtt_evidence *evidence,
	      enum rank_mode mode, uint8_t *order);
/* The region in `open` that most likely beats the best, or NO_REGION if none can. */
uint8_t rtt_candidate(const struct geo_baseline *baseline, const struct rtt_evidence *evidence,
		      region_set open);
