/* SPDX-License-Identifier: Apache-2.0
 *
 * course: all that is decided, at one moment, with its reasons: what a steer table is made from. An
 * immutable snapshot; any thread.
 */
#pragma once

#include "gtm/decide/flow.h"
#include "gtm/decide/verdict.h"

/* One service in one region. */
struct standing {
	struct admits admits;
	bool is_up;
	bool is_out;       /* by an operator's word */
	bool is_forced;    /* up without its edges' word: all are answered */
	bool is_as_it_was; /* its edges are those of `whole` */
	bool has_ended;    /* its edges have, for certain */
	bool is_roomy;     /* enough so for trials */
	enum finding finding;
	const char *why;                     /* it is up or down; static text */
	const char *why_fewer;               /* it admits fewer than all; NULL: it does not */
	uint16_t n_live, n_works, share_pct; /* as in struct inside */
	uint16_t n_eyes, n_failing;
	bool has_capacity;
	uint32_t full_pct,
		expected_pct; /* of its own capacity or the region's, whichever is more */
};

struct course {
	struct snapshot snapshot;
	const struct steer_conf *conf;
	struct near_map *map; /* a reference */
	struct course_crews {
		struct crew *now, *whole; /* references, as in struct contact_with */
	} crews[STEER_MAX_REGIONS];
	bool is_cut_off;
	struct standing standings[]; /* of each service, in each region */
};

static inline const struct standing *course_standings(const struct course *course, size_t service)
{
	return course->standings + service * course->conf->n_regions;
}
