/* SPDX-License-Identifier: Apache-2.0
 *
 * load_shed: decides which requests an overloaded worker rejects.
 *
 * The signal is the event loop's lag (loop_lag_us()). A short burst is harmless. As in CoDel (RFC
 * 8289), the worker is overloaded if the lag exceeds its limit for a whole interval. The admitted
 * fraction then shrinks each interval until the lag is short, and grows again afterwards. Higher
 * priorities are admitted first. Time and randomness are inputs. Each worker has its own state.
 */
#pragma once

#include "core/base/clock.h"
#include "core/base/rng.h"

enum load_shed_priority { LOAD_SHED_LOW, LOAD_SHED_NORMAL, LOAD_SHED_HIGH, LOAD_SHED_N_PRIORITIES };

struct load_shed {
	mono_t until; /* the end of the current interval */
	mono_t over_since;
	double fraction; /* of all requests to admit; 1: all */
	double admit_ratio[LOAD_SHED_N_PRIORITIES];
	uint32_t n_requests[LOAD_SHED_N_PRIORITIES]; /* in this interval */
};

void load_shed_init(struct load_shed *shed);
/* Returns false if the request must be rejected. */
bool load_shed_admits(struct load_shed *shed, enum load_shed_priority priority, int64_t lag_us,
		      int64_t max_lag_us, mono_t now, struct rng *rng);
