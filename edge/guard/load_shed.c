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
	MAX_REST = 50,
	/* So few requests per interval cannot be the cause of an overload. */
	FEW = 10,
};

static const double shrink = 0.9, growth = 0.02, least_room = 0.02;

void overload_init(struct overload *overload)
{
	*overload = (struct overload){
		.until = MONO_ZERO, .over_since = MONO_NEVER, .room = 1, .let_in = { 1, 1, 1 }
	};
}

static void room_share(struct overload *overload)
{
	double left = 0;

	for (size_t i = 0; i < OVERLOAD_N_PRIORITIES; i++)
		left += overload->n_came[i];
	left = MAX(left * overload->room, (double)FEW);
	for (size_t i = OVERLOAD_N_PRIORITIES; i-- > 0;) {
		double n = overload->n_came[i];
		overload->let_in[i] = left >= n ? 1 : left / n;
		left -= MIN(left, n);
		overload->n_came[i] = 0;
	}
}

static void interval_end(struct overload *overload, mono_t now)
{
	int64_t n = 1 + mono_diff_ms(now, overload->until) / INTERVAL_MS;
	bool over = overload->over_since.ns != MONO_NEVER.ns &&
		    mono_diff_ms(now, overload->over_since) >= INTERVAL_MS;

	for (n = MIN(n, over ? (int64_t)MAX_OVER : (int64_t)MAX_REST); n > 0; n--)
		overload->room = over ? MAX(overload->room * shrink, least_room)
				      : MIN(overload->room + growth, 1.0);
	room_share(overload);
	overload->until = mono_add_ms(now, INTERVAL_MS);
}

bool overload_admits(struct overload *overload, enum overload_priority priority, int64_t lag_us,
		     int64_t max_lag_us, mono_t now, struct rng *rng)
{
	if (lag_us <= max_lag_us)
		overload->over_since = MONO_NEVER;
	else if (overload->over_since.ns == MONO_NEVER.ns)
		overload->over_since = now;
	if (!mono_before(now, overload->until))
		interval_end(overload, now);
	overload->n_came[priority]++;
	return overload->let_in[priority] >= 1 || rng_unit(rng) < overload->let_in[priority];
}
