/* SPDX-License-Identifier: Apache-2.0
 *
 * site_input_diff: finds the sites (one service in one region) whose inputs differ between two
 * snapshots, so that the planner and the steering table recompute only those. It may report too
 * many sites, never too few. Pure; any thread.
 */
#pragma once

#include "gtm/health/partition_fail_static.h"
#include "gtm/health/unreachable_snapshot.h"

struct site_changes {
	const struct steer_conf *conf;
	bool includes_load;     /* otherwise, only what selects the addresses of an answer */
	region_set of_all;      /* the regions that changed for every service */
	region_set *of_service; /* the caller's, one for each service; NULL: `of_all` is used */
};

/* Any snapshot may be NULL. */
void site_changes_add_edges(struct site_changes *changes, size_t region, const struct edge_set *a,
			    const struct edge_set *b);
/* Covers the addresses of edges and static addresses, but not the endpoints of names. */
void site_changes_add_unreachable(struct site_changes *changes, const struct unreachable *a,
				  const struct unreachable *b);

static inline region_set site_changes_of(const struct site_changes *changes, size_t service)
{
	return changes->of_all | changes->of_service[service];
}
