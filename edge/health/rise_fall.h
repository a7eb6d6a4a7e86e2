/* SPDX-License-Identifier: Apache-2.0
 *
 * rise_fall: turns check results into "up" or "down". Pure.
 */
#pragma once

#include "core/base/rng.h"
#include "edge/health/health_conf.h"

enum origin_state {
	ORIGIN_UNKNOWN, /* not checked yet, or never: treated as up */
	ORIGIN_UP,
	ORIGIN_DOWN,
};
const char *origin_state_name(enum origin_state state);

struct health {
	enum origin_state state;
	uint32_t streak; /* consecutive results that contradict the state */
};

/* The first result sets the state. After that, `rise` consecutive passes make it up, and `fall`
 * failures down. Returns true if the state has changed. */
bool health_update(struct health *health, bool passed, uint32_t rise, uint32_t fall);
