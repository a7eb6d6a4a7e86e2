/* SPDX-License-Identifier: Apache-2.0
 *
 * load_shed: which requests are turned away while a worker has more to do than it can.
 *
 * The measure is how long what comes has to wait for its turn (loop_lag_us()). A burst makes that
 * long for a moment and is no harm; when it stays over its bound for a whole interval, as in CoDel
 * (RFC 8289), more comes than leaves. Then fewer are let in from interval to interval, until the
 * wait is short again, and more and more after that. What room there is goes to those of the
 * highest priority first. Time and chance are handed in; a worker's own.
 */
#pragma once

#include "core/base/clock.h"
#include "core/base/rng.h"

enum overload_priority { OVERLOAD_LOW, OVERLOAD_NORMAL, OVERLOAD_HIGH, OVERLOAD_N_PRIORITIES };

struct overload {
	mono_t until; /* of the interval under way */
	mono_t over_since;
	double room; /* of all that come, so much is let in: 1: all */
	double let_in[OVERLOAD_N_PRIORITIES];
	uint32_t n_came[OVERLOAD_N_PRIORITIES]; /* in this interval */
};

void overload_init(struct overload *overload);
/* A request has come, after such a wait. False: it is to be turned away. */
bool overload_admits(struct overload *overload, enum overload_priority priority, int64_t lag_us,
		     int64_t max_lag_us, mono_t now, struct rng *rng);
