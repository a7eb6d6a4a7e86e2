/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_rank: what the measurements of one network say: in which order it should try the regions, and
 * which one is worth a trial. Pure; docs/internals/steering.md has the reasons.
 */
#pragma once

#include "gtm/proximity/geo_baseline.h"

/* How the place that geography gives a network stands up to what was measured. */
enum credit {
	CREDIT_GOOD,
	CREDIT_DOUBTED, /* the nearest region is much slower than it should be from there */
	CREDIT_NONE,    /* it gives none, or a packet would have had to outrun light */
};

struct evidence {
	region_set measured; /* with enough samples */
	struct evidence_of {
		double rtt_ms, error_ms;
		uint32_t n_samples, age_s; /* 0 samples: nothing is known */
	} of[NEAR_MAX_REGIONS];
	double km[NEAR_MAX_REGIONS]; /* by geography; < 0: unknown */

	/* By evidence_weigh(). */
	uint8_t best, home; /* of the measured: the fastest, and the nearest by geography */
	enum credit credit;
};

/* All three need a measured region. */
void evidence_weigh(const struct ground *ground, struct evidence *evidence);
/* Moves regions up in `order` as far as they are clearly better than those before them. */
void evidence_rank(const struct ground *ground, const struct evidence *evidence, enum near_way way,
		   uint8_t *order);
/* Of `open`, the one that most likely beats the best. NO_REGION: none can, the answer is clear. */
uint8_t evidence_candidate(const struct ground *ground, const struct evidence *evidence,
			   region_set open);
