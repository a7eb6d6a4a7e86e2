/* SPDX-License-Identifier: Apache-2.0
 *
 * origin_outcomes: failure streaks, half-open trials and mean latency. The atomics are relaxed,
 * because no other memory depends on their values.
 *
 * `latency` holds a count above SUM_BITS and a sum of logarithms below. A carry into the count is
 * harmless: the difference between two readings is split, which is exact up to 2^27 requests.
 */
#include "edge/origin/origin_outcomes.h"

#include "core/base/must.h"

enum { SUM_BITS = 36, FRACTION_BITS = 4, FINE_BITS = 8 };

enum trial {
	TRIAL_NONE,
	TRIAL_OPEN,  /* the next request claims it */
	TRIAL_TAKEN, /* the request is in flight */
	TRIAL_ENDED, /* plus the enum origin_result */
};

_Static_assert(sizeof(struct origin_record) == ORIGIN_RECORD_LINE, "a line of cache each");

enum origin_fault origin_fault_of(unsigned status)
{
	if (status < 500)
		return ORIGIN_FINE;
	return status >= 502 && status <= 504 ? ORIGIN_GATEWAY_ERROR : ORIGIN_ERROR;
}

static void row_longer(struct origin_record *record, enum origin_fault fault)
{
	uint32_t n = atomic_fetch_add_explicit(&record->row[fault], 1, memory_order_relaxed) + 1;
	uint32_t longest = atomic_load_explicit(&record->longest[fault], memory_order_relaxed);

	while (n > longest &&
	       !atomic_compare_exchange_weak_explicit(&record->longest[fault], &longest, n,
						      memory_order_relaxed, memory_order_relaxed))
		;
}

void origin_record_result(struct origin_record *record, enum origin_fault fault)
{
	for (unsigned i = ORIGIN_ERROR; i < ORIGIN_N_FAULTS; i++) {
		if (fault >= i)
			row_longer(record, i);
		else if (atomic_load_explicit(&record->row[i], memory_order_relaxed))
			atomic_store_explicit(&record->row[i], 0, memory_order_relaxed);
	}
	if (fault == ORIGIN_UNANSWERED)
		atomic_fetch_add_explicit(&record->n_unanswered, 1, memory_order_relaxed);
}

void origin_record_read(struct origin_record *record, struct origin_counts *ret_counts)
{
	ret_counts->latency = atomic_load_explicit(&record->latency, memory_order_relaxed);
	ret_counts->n_unanswered =
		atomic_load_explicit(&record->n_unanswered, memory_order_relaxed);
	for (unsigned i = 0; i < ORIGIN_N_FAULTS; i++)
		ret_counts->longest[i] =
			atomic_exchange_explicit(&record->longest[i], 0, memory_order_relaxed);
}

void origin_record_forget_rows(struct origin_record *record)
{
	for (unsigned i = 0; i < ORIGIN_N_FAULTS; i++) {
		atomic_store_explicit(&record->row[i], 0, memory_order_relaxed);
		atomic_store_explicit(&record->longest[i], 0, memory_order_relaxed);
	}
}

void origin_trial_open(struct origin_record *record)
{
	atomic_store_explicit(&record->trial, TRIAL_OPEN, memory_order_relaxed);
}

bool origin_trial_take(struct origin_record *record)
{
	uint32_t open = TRIAL_OPEN;

	return atomic_load_explicit(&record->trial, memory_order_relaxed) == TRIAL_OPEN &&
	       atomic_compare_exchange_strong_explicit(&record->trial, &open, TRIAL_TAKEN,
						       memory_order_relaxed, memory_order_relaxed);
}

void origin_trial_end(struct origin_record *record, enum origin_fault fault)
{
	atomic_store_explicit(&record->trial, TRIAL_ENDED + fault, memory_order_relaxed);
}

void origin_trial_give_back(struct origin_record *record)
{
	origin_trial_open(record);
}

bool origin_trial_result(const struct origin_record *record, enum origin_fault *ret_fault)
{
	uint32_t trial = atomic_load_explicit(&record->trial, memory_order_relaxed);

	if (trial < TRIAL_ENDED)
		return false;
	*ret_fault = trial - TRIAL_ENDED;
	return true;
}

/* log2 in sixteenths, interpolated linearly between powers of two. */
static uint32_t log_of(uint32_t us)
{
	uint32_t power = 31 - (uint32_t)__builtin_clz(us | 1);
	uint32_t part = (uint32_t)((uint64_t)us << FRACTION_BITS >> power);

	return (power << FRACTION_BITS) + (part & ((1 << FRACTION_BITS) - 1));
}

void origin_record_latency(struct origin_record *record, uint32_t latency_us)
{
	atomic_fetch_add_explicit(&record->latency, (UINT64_C(1) << SUM_BITS) + log_of(latency_us),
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
