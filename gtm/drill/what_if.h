/* SPDX-License-Identifier: Apache-2.0
 *
 * what_if: the view as it would be while some members have a fault. Pure; any thread.
 */
#pragma once

#include "cluster/model/view.h"
#include "daemon/drill/fault_lease.h"

struct supposition {
	struct fault_order order;
	/* Lists with commas. The members that are named, else the edges of the regions; NULL both:
	 * all edges. Of edges only those with the order's service. */
	const char *members, *regions;
};

bool suppose_hits(const struct supposition *supposition, const struct view_member *member);
/* It borrows from `view`. NULL: out of memory. */
struct view *suppose_view(const struct supposition *supposition, const struct view *view);
