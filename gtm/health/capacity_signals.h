/* SPDX-License-Identifier: Apache-2.0
 *
 * capacity_signals: the capacity and load of one service in one region, and the share of that
 * capacity that works, from the reports of the region's edges. Pure; any thread.
 */
#pragma once

#include "gtm/health/partition_fail_static.h"
#include "gtm/health/unreachable_snapshot.h"
#include "gtm/policy/steer_conf.h"

#define NO_LIMIT_RPS 1e12

/* Any limit of an edge is expressed as the request rate that it could serve. */
struct usage {
	double load_rps, capacity_rps;
};

struct edge_health {
	bool known;                 /* an edge there has reported the service */
	uint16_t n_live;            /* live, non-draining edges that have it */
	uint16_t n_works;           /* of these, the ones where it works */
	uint16_t n_draining;        /* live edges that are draining */
	bool any_starts, any_fails; /* a live edge has no result yet; reports it down */
	bool any_stale;             /* a live edge counts as down because its report is stale */
	bool any_withdrawn;         /* a live edge reports it down for a fault of its own */
	uint8_t share_pct;          /* of the live capacity that works */
	uint8_t unreachable_pct;    /* a further share that is healthy, but fails its probes */
	bool bypasses_static; /* the region has static addresses, and an edge has its own too */
	struct usage usage;
};
/* An edge whose addresses are all in `failed` does not work, and has no capacity. */
struct edge_health signals_of_edges(const struct edge_set *edge_set, const char *service,
				    const struct steer_region_conf *region,
				    const struct unreachable *failed);
/* Of all services together. */
struct usage signals_usage(const struct edge_set *edge_set, const struct steer_region_conf *region,
			   const struct unreachable *failed);

/* An edge without a capacity counts as its region's smallest, so that the canary of a rollout that
 * adds a capacity does not get all of the region's clients. `least_rps` is of struct edge_set. */
static inline uint32_t signals_weight(const struct view_member *edge, uint32_t least_rps)
{
	return edge->capacity_rps ?: least_rps ?: 1;
}
/* True if the edge is live and not draining, and the service works there. */
bool signals_serves(const struct view_member *edge, const struct view_service *service);
/* False if the load of two states of one edge may give its services different capacities. */
bool signals_same_limit(const struct view_member *a, const struct view_member *b);
static inline bool signals_share_services(const struct view_member *a, const struct view_member *b)
{
	return a->services == b->services && a->n_services == b->n_services;
}
