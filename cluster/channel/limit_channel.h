/* SPDX-License-Identifier: Apache-2.0
 *
 * limit_channel: shares the usage of `scope: cluster` rate limits among the edges.
 */
#pragma once

#include "cluster/agent/cluster.h"
#include "cluster/limits/limit_buckets.h"

/* Replaces this edge's limits, and takes references of its own. Any thread. Errors: -ENOMEM. */
int limit_channel_set_limits(struct cluster *cluster, const struct cluster_limit *limits, size_t n);
/* One neighbour in `view` whose reports have stopped, or NULL. Any thread. */
const struct view_member *limit_channel_silent_peer(struct cluster *cluster,
						    const struct view *view);
