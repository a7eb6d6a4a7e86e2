/* SPDX-License-Identifier: Apache-2.0
 *
 * rise_fall: counts the results that contradict the current state; any other resets the
 * count.
 */
#include "edge/health/rise_fall.h"

#include "core/base/must.h"

const char *origin_state_name(enum origin_state state)
{
	switch (state) {
	case ORIGIN_UNKNOWN:
		return "unknown";
	case ORIGIN_UP:
		return "up";
	case ORIGIN_DOWN:
		return "down";
	}
	UNREACHABLE();
}

bool health_update(struct health *health, bool passed, uint32_t rise, uint32_t fall)
{
	enum origin_state observed = passed ? ORIGIN_UP : ORIGIN_DOWN;

	MUST(rise > 0 && fall > 0);
	if (health->state == observed) {
		health->streak = 0;
		return false;
	}
	health->streak++;
	if (health->state != ORIGIN_UNKNOWN && health->streak < (passed ? rise : fall))
		return false;
	*health = (struct health){ .state = observed };
	return true;
}
