/* SPDX-License-Identifier: Apache-2.0
 *
 * progress_timeout: a timeout with a minimum transfer rate, against slow clients.
 *
 * The timeout restarts only after `min_bytes` have moved. Otherwise a peer that trickles bytes
 * could hold a request, and an origin connection with it, indefinitely.
 */
#pragma once

#include "core/base/clock.h"
#include "core/base/obj.h"

struct progress_timer {
	mono_t until;       /* MONO_NEVER: not waiting */
	uint64_t due_bytes; /* must move before `until` */
};

struct progress_limit {
	int64_t timeout_ms;
	uint64_t min_bytes; /* 0: any byte is progress */
};

/* The same minimum rate over another timeout. 0 keeps the limit. */
static inline struct progress_limit progress_limit_with(struct progress_limit limit,
							int64_t timeout_ms)
{
	if (!timeout_ms)
		return limit;
	return (struct progress_limit){ timeout_ms, limit.min_bytes * (uint64_t)timeout_ms /
							    (uint64_t)limit.timeout_ms };
}

static inline void progress_begin(struct progress_timer *progress, mono_t now,
				  struct progress_limit limit)
{
	*progress = (struct progress_timer){ mono_add_ms(now, limit.timeout_ms), limit.min_bytes };
}

/* Records that `n` bytes have moved. `limit` may have changed since the timeout started. */
static inline void progress_record(struct progress_timer *progress, mono_t now,
				   struct progress_limit limit, uint64_t n)
{
	uint64_t due_bytes = MIN(progress->due_bytes, limit.min_bytes);

	if (n && n >= due_bytes)
		progress_begin(progress, now, limit);
	else
		progress->due_bytes = due_bytes - n;
}
