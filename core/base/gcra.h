/* SPDX-License-Identifier: Apache-2.0
 *
 * gcra: the generic cell rate algorithm (ITU-T I.371), which is a bucket of tokens whose
 * whole state is one number: the moment at which the bucket will be full again. A bucket that has
 * been full for a while is like one that never was used. Pure: time comes in, and the number is the
 * caller's.
 */
#pragma once

#include "core/base/clock.h"

struct limit_rate {
	int64_t interval_ns; /* from one request to the next, on average */
	uint32_t burst;      /* how many may come before their time */
};

struct limit_verdict {
	bool passes;
	int64_t ns; /* how long before its time it came; or how long until one would pass */
};

/* One request. What is refused counts for nothing. */
struct limit_verdict limit_rate_take(const struct limit_rate *rate, mono_t now,
				     int64_t *full_at_ns);
/* How many more would pass now. */
uint32_t limit_rate_left(const struct limit_rate *rate, mono_t now, int64_t full_at_ns);

/* So many bytes: they take their place behind all that was taken before, and may leave in so many
 * ns. After a pause a second's worth may leave at once. bytes <= LIMIT_MAX_PIECE, bytes_per_s > 0.
 */
enum { LIMIT_MAX_PIECE = 1 << 30 };
int64_t limit_rate_send(uint64_t bytes_per_s, uint64_t bytes, mono_t now, int64_t *full_at_ns);
