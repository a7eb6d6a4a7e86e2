/* SPDX-License-Identifier: Apache-2.0
 *
 * decision: the planner's output: the state of each service in each region, with the reasons. A
 * steer table is built from it. An immutable snapshot; any thread.
 */
#pragma once

#include "gtm/policy/error_limit.h"
#include "gtm/policy/flow_model.h"
#include "gtm/policy/region_health.h"

/* One service in one region. */
struct standing {
	struct admits admits;
	bool is_up;
	bool is_out;       /* by an operator override */
	bool is_forced;    /* up regardless of edge health: all edges are answered */
	bool is_as_it_was; /* use the edges of `intact` */
	bool has_ended;    /* its edges are known to have stopped */
	bool is_roomy;     /* enough for latency exploration */
	enum finding finding;
	const char *why;       /* why it is up or down; static text */
	const char *why_fewer; /* why it admits only some clients; NULL: it admits all */
	uint16_t n_live, n_works, share_pct; /* as in struct edge_health */
	uint16_t n_eyes, n_failing;
	struct error_status errors;
	bool is_error_limited; /* `why_limited`, or `why` if it is down, refers to `errors` */
	bool has_capacity;
	uint32_t full_pct, expected_pct; /* of the service or the region, whichever is higher */
};

/* `why` or `why_limited`, with the numbers if the reason is failed requests. */
static inline const char *standing_why(const struct standing *standing, char text[ERROR_TEXT_MAX])
{
	return standing->is_error_limited && !standing->is_up
		       ? error_status_text(&standing->errors, text)
		       : standing->why;
}
static inline const char *standing_why_fewer(const struct standing *standing,
					     char text[ERROR_TEXT_MAX])
{
	return standing->is_error_limited && standing->is_up
		       ? error_status_text(&standing->errors, text)
		       : standing->why_fewer;
}

struct course {
	struct snapshot snapshot;
	const struct steer_conf *conf;
	struct near_map *map; /* a reference */
	struct course_crews {
		struct crew *now, *whole; /* references, as in struct region_contact */
	} crews[STEER_MAX_REGIONS];
	struct unreachable *unreachable; /* a reference; NULL: no address is left out */
	bool is_cut_off;
	struct standing standings[]; /* indexed by service, then by region */
};

static inline const struct standing *course_standings(const struct course *course, size_t service)
{
	return course->standings + service * course->conf->n_regions;
}
