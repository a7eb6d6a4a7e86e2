/* SPDX-License-Identifier: Apache-2.0
 *
 * region_share: how much of what is a region's is this edge's to give: pure.
 */
#pragma once

#include "cluster/model/view.h"

enum { REGION_SHARE_WHOLE = 1000 };

/* In thousandths, from 1. NULL: there is no cluster. All edges of a region that see the same come
 * to shares that make a whole. */
uint32_t region_share(const struct view *view);
