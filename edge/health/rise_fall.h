/* SPDX-License-Identifier: Apache-2.0
 *
 * rise_fall: the rule by which single checks become "up" or "down", and when the next one is due.
 * Pure: chance is handed in.
 */
#pragma once

#include "core/base/rng.h"
#include "edge/health/health_conf.h"

enum origin_state {
	ORIGIN_UNKNOWN, /* not checked yet, or never: used as if it were up */
	ORIGIN_UP,
	ORIGIN_DOWN,
};
const char *origin_state_name(enum origin_state state);

struct health {
	enum origin_state state;
	uint32_t streak; /* results in a row that speak against the state */
};

/* The first result decides; after that `rise` passes in a row make it up, `fall` failures down.
 * True when the state has changed. */
bool health_note(struct health *health, bool passed, uint32_t rise, uint32_t fall);
/* From one check's end to the next one's begin, give or take the jitter, so that edges do not ask
 * in step: soon while results speak against the state. */
int64_t health_delay_ms(const struct health *health, const struct health_check_conf *conf,
			struct rng *rng);
