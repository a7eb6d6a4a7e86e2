/* SPDX-License-Identifier: Apache-2.0
 *
 * rescue_out: a request that cannot be served here goes to an edge that can
 * (docs/guides/dns/rescue.md). It has passed our guards and our cache; all else that a route does
 * is done there (rescue_in.h). It is the exchange's own fetch that goes there, so nothing of the
 * response is stored.
 *
 * All but carry_is_away() and carry_if_failed() is for a world with havens.
 */
#pragma once

#include "edge/exchange/machine/api.h"
#include "edge/rescue/targets.h"

/* In the order of their counters. */
enum carry_cause { CARRY_NO_ORIGIN, CARRY_DRAINED, CARRY_EXCESS, CARRY_ERRORS };

struct carry {
	enum carry_cause cause;
	enum close_reason
		at_home;     /* why our origins have failed; REASON_DONE: they were not asked */
	struct haven *haven; /* where it is; NULL: here */
	bool is_answered;    /* there */
	struct havens_tried tried;
	struct fetch_detour detour; /* without a request: it was not made yet */
};

static inline bool carry_is_away(const struct exchange *x)
{
	return x->carry && x->carry->haven;
}

/* Before the fetch, each with its cause. carry_is_away() says whether it begins with the detour. */
void carry_if_drained(struct exchange *x);
void carry_if_failing(struct exchange *x);
void carry_if_excess(struct exchange *x);
/* The cache's fetch has failed. `untouched`: it was another request's. True: it is away. */
bool carry_if_failed(struct exchange *x, enum close_reason reason, bool untouched);
/* As fetch_events.on_stuck. */
bool carry_on(struct exchange *x, enum close_reason reason, bool untouched,
	      struct fetch_detour *ret_detour);

/* With x->carry. */
void carry_facts(const struct exchange *x, struct facts *facts);
void carry_count(const struct exchange *x);
