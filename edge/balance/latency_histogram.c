/* SPDX-License-Identifier: Apache-2.0
 *
 * latency_histogram: a bucket index is the value's octave and the two bits after its leading one.
 */
#include "edge/balance/latency_histogram.h"

#include "core/base/obj.h"

enum { STEP_BITS = 2, STEPS = 1 << STEP_BITS };

static unsigned bucket_of(int64_t latency_us)
{
	uint64_t value = (uint64_t)MAX(latency_us, 0) + STEPS;
	unsigned octave = 63 - (unsigned)__builtin_clzll(value) - STEP_BITS;
	unsigned bucket = octave * STEPS + (unsigned)(value >> octave & (STEPS - 1));

	return MIN(bucket, (unsigned)LATENCIES_BUCKETS - 1);
}

/* Returns the first value of the next bucket. */
static int64_t bucket_end(unsigned bucket)
{
	unsigned octave = bucket / STEPS;

	return ((int64_t)(STEPS + bucket % STEPS + 1) << octave) - STEPS;
}

void latencies_add(struct latencies *latencies, int64_t latency_us)
{
	latencies->counts[bucket_of(latency_us)]++;
	if (++latencies->n < LATENCIES_MAX)
		return;
	latencies->n = 0;
	for (unsigned i = 0; i < LATENCIES_BUCKETS; i++)
		latencies->n += latencies->counts[i] /= 2;
}

int64_t latencies_percentile_us(const struct latencies *latencies, uint32_t pct)
{
	uint64_t left = ((uint64_t)latencies->n * (100 - pct)) / 100; /* allowed above */
	unsigned i = LATENCIES_BUCKETS - 1;

	if (latencies->n < LATENCIES_MIN)
		return 0;
	/* Scanning from the top reaches a high percentile sooner. */
	for (uint64_t n = 0; i > 0; i--) {
		n += latencies->counts[i];
		if (n > left)
			break;
	}
	return bucket_end(i);
}
