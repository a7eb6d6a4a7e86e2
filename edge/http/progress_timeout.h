/* SPDX-License-Identifier: Apache-2.0
 *
 * progress_timeout: how long another side may keep us waiting.
 *
 * It gets a span of time, and when enough bytes have moved in it, the next one. A byte now and then
 * is not enough: who trickles would hold a request, and an origin with it, for as long as he likes.
 */
#pragma once

#include "core/base/clock.h"
#include "core/base/obj.h"

struct progress {
	mono_t until;       /* MONO_NEVER: nobody is waited for */
	uint64_t due_bytes; /* that must move until then */
};

struct progress_span {
	int64_t timeout_ms;
	uint64_t min_bytes; /* 0: any byte is progress */
};

static inline void progress_begin(struct progress *progress, mono_t now, struct progress_span span)
{
	*progress = (struct progress){ mono_add_ms(now, span.timeout_ms), span.min_bytes };
}

/* So many bytes have moved. What `span` asks may have changed since it began. */
static inline void progress_note(struct progress *progress, mono_t now, struct progress_span span,
				 uint64_t n)
{
	uint64_t due_bytes = MIN(progress->due_bytes, span.min_bytes);

	if (n && n >= due_bytes)
		progress_begin(progress, now, span);
	else
		progress->due_bytes = due_bytes - n;
}
