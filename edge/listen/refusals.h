/* SPDX-License-Identifier: Apache-2.0
 *
 * refusals: why the edge has turned clients away because it is full. Guards and limits for each
 * client do not count. Workers set the bits, and the control thread collects them once a second.
 */
#pragma once

#include <stdatomic.h>

enum refusal_cause {
	REFUSAL_CONNECTIONS = 1, /* limits.connections */
	REFUSAL_DESCRIPTORS = 2,
	REFUSAL_MEMORY = 4,  /* limits.buffers, or a failed allocation */
	REFUSAL_BACKLOG = 8, /* a full accept queue */
};

struct refusals {
	_Atomic unsigned causes;
	atomic_bool cannot_evict; /* a worker has no idle connection to close for a new one */
	/* Set by the control thread while it needs the remaining descriptors. */
	atomic_bool is_out_of_fds;
};

/* Accepts NULL. */
static inline void refusals_add(struct refusals *refusals, enum refusal_cause cause)
{
	if (refusals)
		atomic_fetch_or_explicit(&refusals->causes, cause, memory_order_relaxed);
}
