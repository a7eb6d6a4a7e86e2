/* SPDX-License-Identifier: Apache-2.0
 *
 * gcra: each request postpones the time at which the bucket is full by one interval. It passes if
 * that time is no further ahead than the burst allows.
 */
#include "core/base/gcra.h"

#include "core/base/must.h"
#include "core/base/obj.h"

#define NS_PER_S (MS_PER_S * NS_PER_MS)

struct gcra_result gcra_take(const struct gcra_rate *rate, mono_t now, int64_t *full_at_ns)
{
	int64_t burst_ns = rate->interval_ns * rate->burst;
	/* The debt is capped, because a reload may have changed the rate. */
	int64_t ahead_ns = MIN(*full_at_ns - now.ns, burst_ns + rate->interval_ns);

	ahead_ns = MAX(ahead_ns, 0);
	if (ahead_ns > burst_ns)
		return (struct gcra_result){ false, ahead_ns - burst_ns };
	*full_at_ns = now.ns + ahead_ns + rate->interval_ns;
	return (struct gcra_result){ true, ahead_ns };
}

uint32_t gcra_remaining(const struct gcra_rate *rate, mono_t now, int64_t full_at_ns)
{
	int64_t capacity_ns = rate->interval_ns * ((int64_t)rate->burst + 1);
	int64_t ahead_ns = MAX(full_at_ns - now.ns, 0);

	return ahead_ns < capacity_ns ? (uint32_t)((capacity_ns - ahead_ns) / rate->interval_ns)
				      : 0;
}

int64_t gcra_send_delay(uint64_t bytes_per_s, uint64_t bytes, mono_t now, int64_t *full_at_ns)
{
	int64_t ahead_ns = MAX(*full_at_ns - now.ns, 0);

	MUST(bytes_per_s > 0 && bytes <= GCRA_MAX_SEND_BYTES);
	uint64_t cost_ns = (bytes * (uint64_t)NS_PER_S + bytes_per_s - 1) / bytes_per_s;
	*full_at_ns = now.ns + ahead_ns + (int64_t)cost_ns;
	return MAX(ahead_ns - NS_PER_S, 0);
}
