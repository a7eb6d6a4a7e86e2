/* SPDX-License-Identifier: Apache-2.0
 *
 * coalesce: interrupt moderation for a worker's UDP sockets. A wake-up and its system calls cost
 * more than a query. While queries arrive in quick succession, the worker therefore sleeps briefly
 * after a short loop iteration, and then reads several at once. The worker's thread.
 */
#pragma once

#include "core/event/loop.h"

/* Zero-initialized. */
struct coalesce {
	mono_t window_start, off_until;
	int64_t n_queries;  /* in this window */
	int64_t base_per_s; /* the rate just before the sleeps began; 0: they are off */
	struct loop_task sleep;
};

/* Counts a batch of queries. Returns true if the worker should sleep before the next one. */
bool coalesce_count(struct coalesce *coalesce, mono_t now, unsigned n_queries);
/* Sleeps at the end of this loop iteration, unless the iteration is long enough by itself. */
void coalesce_sleep(struct coalesce *coalesce, struct loop *loop);
void coalesce_fini(struct coalesce *coalesce, struct loop *loop);
