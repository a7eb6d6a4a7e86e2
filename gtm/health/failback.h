/* SPDX-License-Identifier: Apache-2.0
 *
 * failback: the one state machine that returns clients, to a region, an edge or an address. A
 * failure takes clients away at once. They return after a wait, in steps, and each recent failure
 * lengthens the wait (docs/internals/health.md). Pure; one thread at a time.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "core/base/clock.h"

enum { ALL_PERMILLE = 1000 };

enum failback_state {
	FAILBACK_IN,        /* it has all its clients */
	FAILBACK_OUT,       /* it has lost some or all, and has not passed since */
	FAILBACK_WAITING,   /* it passes, and the wait runs */
	FAILBACK_RETURNING, /* its share grows in steps */
};

/* The steps are shares in ascending order, and end with ALL_PERMILLE. */
struct failback_pace {
	int64_t wait_ms, step_ms;
	const uint16_t *steps; /* NULL: all clients return at once */
};

struct failback { /* zero-initialized: FAILBACK_IN */
	enum failback_state state;
	uint16_t shed_permille; /* of its clients that are away */
	mono_t since;           /* the last change of state or share */
	double penalty;         /* as of failed_at */
	mono_t failed_at;       /* when it last entered FAILBACK_OUT */
};

static inline unsigned failback_share(const struct failback *failback)
{
	return ALL_PERMILLE - failback->shed_permille;
}

/* The flap penalty: 1 for each failure, halved every `half_life_ms`; 0 if that is 0. */
double failback_penalty(const struct failback *failback, int64_t half_life_ms, mono_t now);

/* Leaves it at most `share` permille. Unless it is out already, that adds 1 to the penalty. */
void failback_fail(struct failback *failback, unsigned share, int64_t half_life_ms, mono_t now);
/* Call while it does not fail. Starts the wait, or takes the step that is due. */
void failback_pass(struct failback *failback, const struct failback_pace *pace, mono_t now);
/* The time until it has all its clients, if it passes from now on. */
int64_t failback_left_ms(struct failback failback, const struct failback_pace *pace, mono_t now);
