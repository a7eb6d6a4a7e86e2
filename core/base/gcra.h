/* SPDX-License-Identifier: Apache-2.0
 *
 * gcra: rate limiting by the generic cell rate algorithm (ITU-T I.371). It is a token bucket whose
 * only state is the time at which the bucket will be full again, so a full bucket equals an unused
 * one. Pure: the caller supplies the time and stores the state.
 */
#pragma once

#include "core/base/clock.h"

struct gcra_rate {
	int64_t interval_ns; /* the sustained interval between requests */
	uint32_t burst;      /* how many extra requests may arrive at once */
};

struct gcra_result {
	bool passes;
	int64_t ns; /* passed: how early it was; refused: the wait until one would pass */
};

/* Counts one request, unless it is refused. */
struct gcra_result gcra_take(const struct gcra_rate *rate, mono_t now, int64_t *full_at_ns);
/* How many more requests would pass now. */
uint32_t gcra_remaining(const struct gcra_rate *rate, mono_t now, int64_t full_at_ns);

/* Bandwidth limit: queues `bytes` after all earlier ones, and returns the delay in ns until they
 * may be sent. The burst is one second's worth. bytes <= GCRA_MAX_SEND_BYTES, bytes_per_s > 0. */
enum { GCRA_MAX_SEND_BYTES = 1 << 30 };
int64_t gcra_send_delay(uint64_t bytes_per_s, uint64_t bytes, mono_t now, int64_t *full_at_ns);
