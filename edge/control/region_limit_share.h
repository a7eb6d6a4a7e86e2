/* SPDX-License-Identifier: Apache-2.0
 *
 * region_limit_share: this edge's share of a region-wide limit. Control thread.
 */
#pragma once

#include "edge/conf/edge_env.h"

enum { REGION_SHARE_ALL = 1000 };

/* In permille, at least 1. `view` is NULL without a cluster. The shares of a region's edges add up
 * to the whole if their views agree. */
uint32_t region_share(const struct view *view);
/* Gives the guards their share by the current view, and the cluster their limits. */
void region_share_apply(const struct edge_env *env);
