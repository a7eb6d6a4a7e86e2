/* SPDX-License-Identifier: Apache-2.0
 *
 * health_signals: what a view shows of one service in one region: what its own edges say, and what
 * those say who look from outside. Pure; any thread.
 */
#pragma once

#include "cluster/records/probe_result.h"
#include "gtm/policy/failed_addresses.h"
#include "gtm/policy/partition.h"
#include "gtm/policy/steer_conf.h"

#define NO_LIMIT_RPS 1e12

/* Whatever limits an edge is told as the requests that it could serve. */
struct usage {
	double load_rps, capacity_rps;
};

struct inside {
	bool known;                 /* some edge there has named the service */
	uint16_t n_live;            /* edges alive, not draining, that have it */
	uint16_t n_works;           /* of them, those for whom it works */
	uint16_t n_resting;         /* edges alive and draining */
	bool any_starts, any_fails; /* a live edge does not know yet; says that it is down */
	bool any_stale;             /* a live edge counts as down because its report is stale */
	uint8_t share_pct;          /* of the live capacity that works */
	uint8_t unreachable_pct;    /* more of it would work, but fails its probes */
	bool all_static_fail;       /* the region has static addresses, and all fail their probes */
	size_t n_static;            /* static addresses that DNS may answer with */
	struct usage usage;
};
/* An edge whose addresses are all in `unreachable` does not work, and has no capacity. */
struct inside signs_inside(const struct crew *crew, const char *service,
			   const struct steer_region_conf *region,
			   const struct unreachable *unreachable);
/* By all services together. */
struct usage signs_usage(const struct crew *crew, const struct steer_region_conf *region,
			 const struct unreachable *unreachable);

static inline uint32_t signs_weight(const struct view_member *edge)
{
	return edge->capacity_rps ? edge->capacity_rps : 1;
}
/* Alive, not draining, and the service works there. */
bool signs_serves(const struct view_member *edge, const struct view_service *service);

struct outside {
	uint16_t n_blind; /* who fail here as they do at most others: not among the … */
	uint16_t n_eyes;
	uint16_t n_failing[SIGHT_MOST_FAILED]; /* [i]: of them, those who have failed i + 1 times */
	uint64_t places, failing_places;       /* a bit for each region that they stand in */
};
/* Of each service and, within it, each region, into zeros. `view` may be NULL. Errors: -ENOMEM. */
int signs_outside(const struct steer_conf *conf, const struct view *view, struct outside *ret_all);
/* Most of them have failed so often in a row, and not from one place alone if there are more. */
bool outside_fails(const struct outside *outside, unsigned n_times);
/* Most of them have got through, by their last look or the one before. */
bool outside_works(const struct outside *outside);
