/* SPDX-License-Identifier: Apache-2.0
 *
 * fetch_hedge: estimates percentiles of a pool's response time, for hedging. Each bucket is
 * about 20% wider than the last, and old samples decay as new ones arrive. Pure; one per worker.
 */
#pragma once

#include <stdint.h>

enum {
	LATENCY_HIST_BUCKETS = 128,
	LATENCY_HIST_MIN = 100, /* samples needed for a percentile */
	LATENCY_HIST_MAX = 8192 /* at this many, all counts are halved */
};

struct latency_hist {
	uint32_t counts[LATENCY_HIST_BUCKETS]; /* four per octave, from 1 us */
	uint32_t n;
};

void latency_hist_add(struct latency_hist *hist, int64_t latency_us);
/* Rounds up to the end of a bucket. Returns 0 if there are too few samples. */
int64_t latency_hist_percentile_us(const struct latency_hist *hist, uint32_t pct);
