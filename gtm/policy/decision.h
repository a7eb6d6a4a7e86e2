/* SPDX-License-Identifier: Apache-2.0
 *
 * decision: all that is decided, at one moment, with its reasons: what a steer table is made from.
 * An immutable snapshot; any thread.
 */
#pragma once

#include "gtm/policy/error_status.h"
#include "gtm/policy/flow_model.h"
#include "gtm/policy/region_health.h"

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
	struct error_status errors;
	bool is_error_limited; /* `why_fewer`, or `why` if it is down, is about `errors` */
	bool has_capacity;
	uint32_t full_pct,
		expected_pct; /* of its own capacity or the region's, whichever is more */
};

/* `why` or `why_fewer`, with the numbers if the reason is failed requests. */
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
		struct crew *now, *whole; /* references, as in struct contact_with */
	} crews[STEER_MAX_REGIONS];
	struct unreachable *unreachable; /* a reference; NULL: no address is left out */
	bool is_cut_off;
	struct standing standings[]; /* of each service, in each region */
};

static inline const struct standing *course_standings(const struct course *course, size_t service)
{
	return course->standings + service * course->conf->n_regions;
}
