/* SPDX-License-Identifier: Apache-2.0
 *
 * region_limit_share: this edge's share of a region-wide limit. A pure function of the view.
 */
#pragma once

#include "cluster/model/view.h"

enum { REGION_SHARE_ALL = 1000 };

/* In permille, at least 1. `view` is NULL without a cluster. The shares of a region's edges add up
 * to the whole if their views agree. */
uint32_t region_share(const struct view *view);
