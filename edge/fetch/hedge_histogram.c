/* SPDX-License-Identifier: Apache-2.0
 *
 * hedge_histogram: a bucket index is the value's octave and the two bits after its leading one.
 */
#include "edge/fetch/hedge_histogram.h"

#include "core/base/obj.h"

enum { STEP_BITS = 2, STEPS = 1 << STEP_BITS };

static unsigned latency_bucket(int64_t latency_us)
{
	uint64_t value = (uint64_t)MAX(latency_us, 0) + STEPS;
	unsigned octave = 63 - (unsigned)__builtin_clzll(value) - STEP_BITS;
	unsigned bucket = octave * STEPS + (unsigned)(value >> octave & (STEPS - 1));

	return MIN(bucket, (unsigned)LATENCY_HIST_BUCKETS - 1);
}

/* Returns the first value of the next bucket. */
static int64_t latency_bucket_end(unsigned bucket)
{
	unsigned octave = bucket / STEPS;

	return ((int64_t)(STEPS + bucket % STEPS + 1) << octave) - STEPS;
}

void latency_hist_add(struct latency_hist *hist, int64_t latency_us)
{
	hist->counts[latency_bucket(latency_us)]++;
	if (++hist->n < LATENCY_HIST_MAX)
		return;
	hist->n = 0;
	for (unsigned i = 0; i < LATENCY_HIST_BUCKETS; i++)
		hist->n += hist->counts[i] /= 2;
}

int64_t latency_hist_percentile_us(const struct latency_hist *hist, uint32_t pct)
{
	uint64_t n_above = ((uint64_t)hist->n * (100 - pct)) / 100; /* allowed above */
	unsigned i = LATENCY_HIST_BUCKETS - 1;

	if (hist->n < LATENCY_HIST_MIN)
		return 0;
	/* Scanning from the top reaches a high percentile sooner. */
	for (uint64_t n = 0; i > 0; i--) {
		n += hist->counts[i];
		if (n > n_above)
			break;
	}
	return latency_bucket_end(i);
}
