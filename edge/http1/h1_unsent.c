/* SPDX-License-Identifier: Apache-2.0
 *
 * h1_unsent: the limit is a quarter of the recently written bytes, rounded down to a power of two.
 * Those bytes include the unsent ones, so a client that reads nothing cannot raise its limit, and
 * the limit of a client that slows down shrinks with each refill.
 */
#include "edge/http1/h1_unsent.h"

#include "core/base/obj.h"

enum { UNSENT_PERIOD_NS = 250 * 1000 * 1000 };

unsigned h1_unsent_update(struct h1_unsent *unsent, mono_t now, uint64_t n, unsigned min_bytes,
			  unsigned max_bytes)
{
	uint8_t period = (uint8_t)(now.ns / UNSENT_PERIOD_NS), n_doublings = 0;
	uint64_t kib = (period == unsent->period ? unsent->recent_kib : unsent->recent_kib / 2u) +
		       n / 1024;
	max_bytes = MAX(max_bytes, min_bytes);
	uint64_t allowed_bytes = MIN(MAX(kib * 1024 / 4, (uint64_t)min_bytes), (uint64_t)max_bytes);
	unsigned bytes = H1_UNSENT_MIN_BYTES;

	unsent->period = period;
	unsent->n_waits = 0;
	unsent->recent_kib = (uint16_t)MIN(kib, (uint64_t)UINT16_MAX);
	for (; bytes <= allowed_bytes / 2; bytes *= 2)
		n_doublings++;
	/* The halving of recent_kib alone must not change the limit in every period. */
	unsigned old_bytes = (unsigned)H1_UNSENT_MIN_BYTES << unsent->n_doublings;
	if (bytes == old_bytes ||
	    (bytes < old_bytes && old_bytes <= MIN(2 * allowed_bytes, (uint64_t)max_bytes)))
		return 0;
	unsent->n_doublings = n_doublings;
	unsent->was_raised = true;
	return bytes;
}
