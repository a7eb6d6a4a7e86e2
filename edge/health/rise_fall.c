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

static int64_t check_interval_ms(const struct health *health, const struct health_check_conf *conf)
{
	if (health->streak && conf->fast_interval_ms)
		return conf->fast_interval_ms;
	if (health->state == ORIGIN_DOWN && conf->down_interval_ms)
		return conf->down_interval_ms;
	return conf->interval_ms;
}

int64_t health_delay_ms(const struct health *health, const struct health_check_conf *conf,
			struct rng *rng)
{
	int64_t base_ms = check_interval_ms(health, conf);
	int64_t jitter_ms = base_ms * conf->jitter_pct / 100;

	return base_ms - jitter_ms + (int64_t)rng_below(rng, (uint64_t)(2 * jitter_ms + 1));
}
