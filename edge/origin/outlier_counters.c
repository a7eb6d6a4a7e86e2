/* SPDX-License-Identifier: Apache-2.0
 *
 * outlier_counters: failure streaks, half-open trials and mean latency. The atomics are relaxed,
 * because no other memory depends on their values.
 *
 * `latency` holds a count above SUM_BITS and a sum of logarithms below. A carry into the count is
 * harmless: the difference between two readings is split, which is exact up to 2^27 requests.
 */
#include "edge/origin/outlier_counters.h"

#include "core/base/must.h"

enum { SUM_BITS = 36, FRACTION_BITS = 4, FINE_BITS = 8 };

enum half_open_state {
	TRIAL_NONE,
	TRIAL_READY,   /* the next request claims it */
	TRIAL_CLAIMED, /* the request is in flight */
	TRIAL_ENDED,   /* plus the enum origin_result */
};

_Static_assert(sizeof(struct origin_outcomes) == ORIGIN_OUTCOMES_LINE, "a line of cache each");

enum origin_result origin_result_of(unsigned status)
{
	if (status < 500)
		return ORIGIN_OK;
	return status >= 502 && status <= 504 ? ORIGIN_GATEWAY_ERROR : ORIGIN_ERROR;
}

static void extend_streak(struct origin_outcomes *outcomes, enum origin_result result)
{
	uint32_t n =
		atomic_fetch_add_explicit(&outcomes->streak[result], 1, memory_order_relaxed) + 1;
	uint32_t longest = atomic_load_explicit(&outcomes->longest[result], memory_order_relaxed);

	while (n > longest &&
	       !atomic_compare_exchange_weak_explicit(&outcomes->longest[result], &longest, n,
						      memory_order_relaxed, memory_order_relaxed))
		;
}

void origin_record_result(struct origin_outcomes *outcomes, enum origin_result result)
{
	for (unsigned i = ORIGIN_ERROR; i < ORIGIN_N_RESULTS; i++) {
		if (result >= i)
			extend_streak(outcomes, i);
		else if (atomic_load_explicit(&outcomes->streak[i], memory_order_relaxed))
			atomic_store_explicit(&outcomes->streak[i], 0, memory_order_relaxed);
	}
	if (result == ORIGIN_UNANSWERED)
		atomic_fetch_add_explicit(&outcomes->n_unanswered, 1, memory_order_relaxed);
}

void origin_outcomes_read(struct origin_outcomes *outcomes, struct origin_counts *ret_counts)
{
	ret_counts->latency = atomic_load_explicit(&outcomes->latency, memory_order_relaxed);
	ret_counts->n_unanswered =
		atomic_load_explicit(&outcomes->n_unanswered, memory_order_relaxed);
	for (unsigned i = 0; i < ORIGIN_N_RESULTS; i++)
		ret_counts->longest[i] =
			atomic_exchange_explicit(&outcomes->longest[i], 0, memory_order_relaxed);
}

void origin_reset_streaks(struct origin_outcomes *outcomes)
{
	for (unsigned i = 0; i < ORIGIN_N_RESULTS; i++) {
		atomic_store_explicit(&outcomes->streak[i], 0, memory_order_relaxed);
		atomic_store_explicit(&outcomes->longest[i], 0, memory_order_relaxed);
	}
}

void origin_half_open_start(struct origin_outcomes *outcomes)
{
	atomic_store_explicit(&outcomes->trial, TRIAL_READY, memory_order_relaxed);
}

bool origin_half_open_claim(struct origin_outcomes *outcomes)
{
	uint32_t open = TRIAL_READY;

	return atomic_load_explicit(&outcomes->trial, memory_order_relaxed) == TRIAL_READY &&
	       atomic_compare_exchange_strong_explicit(&outcomes->trial, &open, TRIAL_CLAIMED,
						       memory_order_relaxed, memory_order_relaxed);
}

void origin_half_open_end(struct origin_outcomes *outcomes, enum origin_result result)
{
	atomic_store_explicit(&outcomes->trial, TRIAL_ENDED + result, memory_order_relaxed);
}

void origin_half_open_release(struct origin_outcomes *outcomes)
{
	origin_half_open_start(outcomes);
}

bool origin_half_open_result(const struct origin_outcomes *outcomes, enum origin_result *ret_result)
{
	uint32_t trial = atomic_load_explicit(&outcomes->trial, memory_order_relaxed);

	if (trial < TRIAL_ENDED)
		return false;
	*ret_result = trial - TRIAL_ENDED;
	return true;
}

/* log2 in sixteenths, interpolated linearly between powers of two. */
static uint32_t log2_sixteenths(uint32_t us)
{
	uint32_t power = 31 - (uint32_t)__builtin_clz(us | 1);
	uint32_t part = (uint32_t)((uint64_t)us << FRACTION_BITS >> power);

	return (power << FRACTION_BITS) + (part & ((1 << FRACTION_BITS) - 1));
}

void origin_record_latency(struct origin_outcomes *outcomes, uint32_t latency_us)
{
	atomic_fetch_add_explicit(&outcomes->latency,
				  (UINT64_C(1) << SUM_BITS) + log2_sixteenths(latency_us),
				  memory_order_relaxed);
}

uint32_t origin_typical_us(uint64_t before, uint64_t after, uint32_t *ret_n)
{
	uint64_t n = (after - before) >> SUM_BITS;
	uint64_t sum = (after - before) & ((UINT64_C(1) << SUM_BITS) - 1);

	*ret_n = (uint32_t)n;
	if (n == 0)
		return 0;
	uint64_t mean = (sum << (FINE_BITS - FRACTION_BITS)) / n;
	uint64_t part = (1 << FINE_BITS) + (mean & ((1 << FINE_BITS) - 1));
	return (uint32_t)((part << (mean >> FINE_BITS)) >> FINE_BITS);
}
