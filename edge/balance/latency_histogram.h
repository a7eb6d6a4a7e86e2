/* SPDX-License-Identifier: Apache-2.0
 *
 * latency_histogram: how long the answers of a pool take, well enough to say "longer than most".
 * Counts in buckets that are a fifth wider each; the past fades as answers come. Pure; one
 * worker's.
 */
#pragma once

#include <stdint.h>

enum {
	LATENCIES_BUCKETS = 128,
	LATENCIES_MIN = 100, /* with fewer nothing is said */
	LATENCIES_MAX = 8192 /* then half of them is forgotten */
};

struct latencies {
	uint32_t counts[LATENCIES_BUCKETS]; /* four to an octave, from 1 us on */
	uint32_t n;
};

void latencies_add(struct latencies *latencies, int64_t latency_us);
/* So many percent took no longer than this, rounded up to a bucket's end. 0: too few are known. */
int64_t latencies_percentile_us(const struct latencies *latencies, uint32_t pct);
