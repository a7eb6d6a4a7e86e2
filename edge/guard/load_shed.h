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

enum overload_priority { OVERLOAD_LOW, OVERLOAD_NORMAL, OVERLOAD_HIGH, OVERLOAD_N_PRIORITIES };

struct overload {
	mono_t until; /* the end of the current interval */
	mono_t over_since;
	double room; /* of all requests to admit; 1: all */
	double let_in[OVERLOAD_N_PRIORITIES];
	uint32_t n_came[OVERLOAD_N_PRIORITIES]; /* in this interval */
};

void overload_init(struct overload *overload);
/* Returns false if the request must be rejected. */
bool overload_admits(struct overload *overload, enum overload_priority priority, int64_t lag_us,
		     int64_t max_lag_us, mono_t now, struct rng *rng);
