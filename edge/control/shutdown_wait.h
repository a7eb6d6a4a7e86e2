/* SPDX-License-Identifier: Apache-2.0
 *
 * shutdown_wait: how long an edge keeps serving after SIGTERM, and how long it then waits for open
 * requests. The old process of a binary upgrade only does the latter. Control thread.
 */
#pragma once

#include "edge/purge/cache_upgrade.h"
#include "edge/purge/purge_queue.h"

/* NULL: out of memory. */
struct shutdown_wait *shutdown_wait_new(const struct edge_env *env, struct upgrade_link *link,
					const struct purge_queue *purges,
					struct cache_upgrade *cache);
void shutdown_wait_free(struct shutdown_wait *wait); /* accepts NULL */
void shutdown_wait_view_changed(struct shutdown_wait *wait);
/* One step of the phase NOTICE or DRAINING. Returns the time until the next; 0: the phase ends. */
int64_t shutdown_wait_step(struct shutdown_wait *wait);
