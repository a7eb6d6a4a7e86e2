/* SPDX-License-Identifier: Apache-2.0
 *
 * load_shed: the admitted fraction follows AIMD. It is divided among the priorities by their
 * request counts in the previous interval.
 */
#include "edge/guard/load_shed.h"

#include "core/base/obj.h"

enum {
	INTERVAL_MS = 100,
	/* The most intervals that one long iteration, or one idle period, counts for. */
	MAX_OVER = 10,
	MAX_IDLE = 50,
	/* So few requests per interval cannot be the cause of an overload. */
	MIN_REQUESTS = 10,
};

static const double shrink = 0.9, growth = 0.02, min_fraction = 0.02;

void load_shed_init(struct load_shed *shed)
{
	*shed = (struct load_shed){ .until = MONO_ZERO,
				    .over_since = MONO_NEVER,
				    .fraction = 1,
				    .admit_ratio = { 1, 1, 1 } };
}

static void divide_by_priority(struct load_shed *shed)
{
	double left = 0;

	for (size_t i = 0; i < LOAD_SHED_N_PRIORITIES; i++)
		left += shed->n_requests[i];
	left = MAX(left * shed->fraction, (double)MIN_REQUESTS);
	for (size_t i = LOAD_SHED_N_PRIORITIES; i-- > 0;) {
		double n = shed->n_requests[i];
		shed->admit_ratio[i] = left >= n ? 1 : left / n;
		left -= MIN(left, n);
		shed->n_requests[i] = 0;
	}
}

static void load_shed_end_interval(struct load_shed *shed, mono_t now)
{
	int64_t n = 1 + mono_diff_ms(now, shed->until) / INTERVAL_MS;
	bool over = shed->over_since.ns != MONO_NEVER.ns &&
		    mono_diff_ms(now, shed->over_since) >= INTERVAL_MS;

	for (n = MIN(n, over ? (int64_t)MAX_OVER : (int64_t)MAX_IDLE); n > 0; n--)
		shed->fraction = over ? MAX(shed->fraction * shrink, min_fraction)
				      : MIN(shed->fraction + growth, 1.0);
	divide_by_priority(shed);
	shed->until = mono_add_ms(now, INTERVAL_MS);
}

bool load_shed_admits(struct load_shed *shed, enum load_shed_priority priority, int64_t lag_us,
		      int64_t max_lag_us, mono_t now, struct rng *rng)
{
	if (lag_us <= max_lag_us)
		shed->over_since = MONO_NEVER;
	else if (shed->over_since.ns == MONO_NEVER.ns)
		shed->over_since = now;
	if (!mono_before(now, shed->until))
		load_shed_end_interval(shed, now);
	shed->n_requests[priority]++;
	return shed->admit_ratio[priority] >= 1 || rng_unit(rng) < shed->admit_ratio[priority];
}
