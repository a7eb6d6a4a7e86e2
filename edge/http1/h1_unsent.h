/* SPDX-License-Identifier: Apache-2.0
 *
 * h1_unsent: adapts the limit on a client socket's unsent data (TCP_NOTSENT_LOWAT) to the rate at
 * which the client reads. A low limit keeps slow readers from holding kernel memory, but wakes the
 * worker for every few packets of a fast download.
 */
#pragma once

#include "core/base/clock.h"

enum {
	H1_UNSENT_MIN_BYTES = 64 * 1024, /* inherited from the listener */
	H1_UNSENT_COPIED_BYTES = 256 * 1024,
	H1_UNSENT_SPLICED_BYTES = 4 * 1024 * 1024,
};

/* Zeroed for a new connection. */
struct h1_unsent {
	uint16_t recent_kib; /* written; halved by the first write of each period */
	uint8_t period;      /* of the last write; wraps around */
	uint8_t n_doublings; /* of H1_UNSENT_MIN_BYTES in the current limit */
	bool was_raised;     /* the socket may hold more than the current limit */
	uint8_t n_waits;     /* idle timeouts that were postponed since the last write */
};

/* Records a write of `n` bytes. Returns the new limit, or 0 to keep it. `min_bytes` overrides
 * the rate and `max_bytes`. */
unsigned h1_unsent_update(struct h1_unsent *unsent, mono_t now, uint64_t n, unsigned min_bytes,
			  unsigned max_bytes);
