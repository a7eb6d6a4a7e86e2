/* SPDX-License-Identifier: Apache-2.0
 *
 * recovery_forecast: runs a copy of the region's health state forward in time, by steering's own
 * rules.
 */
#include "gtm/forecast/recovery_forecast.h"

#include "gtm/policy/planner_priv.h"

/* Steps grow with the time that has passed: a result is at most 1 s or 1% too long. */
enum { MIN_STEP_MS = 1000, STEP_DIVISOR = 100, MAX_STEPS = 1000 };

const char *recovery_state(const struct recovery *recovery)
{
	if (recovery->errors_ms)
		return "returning after failed requests";
	if (recovery->wait_ms)
		return "waiting to return";
	return "in slow start";
}

struct recovery recovery_of_health(struct region_health health, const struct failover_conf *conf,
				   bool fails_now, mono_t now)
{
	struct recovery recovery = { 0 };

	if (fails_now) {
		health_follow(&health, conf, FINDING_UNHEALTHY, false, now);
		health.left_at = mono_add_ms(now, -conf->slow_start_ms); /* for a full slow start */
		health_follow(&health, conf, FINDING_UP, false, now);
	}
	for (int i = 0; i < MAX_STEPS && !health.is_up; i++) {
		int64_t step_ms = MAX(recovery_total_ms(&recovery) / STEP_DIVISOR, MIN_STEP_MS);

		recovery.wait_ms += step_ms;
		now = mono_add_ms(now, step_ms);
		health_follow(&health, conf, FINDING_UP, false, now);
	}
	const struct failback_pace pace =
		health_pace(&health.failback, health.outage_ms, conf, now);
	recovery.slow_start_ms = failback_left_ms(health.failback, &pace, now);
	return recovery;
}

struct recovery recovery_left(const struct planner *planner, size_t service, size_t region,
			      mono_t now)
{
	const struct planner_site *site = planner->services[service].sites[region];

	if (!finding_works(site->health.finding) || site->override.is_forced_up ||
	    !site->override.permille)
		return (struct recovery){ 0 };
	const struct steer_rules *rules = planner->conf->rules;
	struct recovery recovery = recovery_of_health(site->health, &rules->health, false, now);
	if (site->errors.failback.shed_permille) {
		const uint32_t ttl_s = planner->services[service].conf->lead->ttl_s;
		const int64_t left_ms =
			error_limit_return_ms(&site->errors, &rules->errors, ttl_s, now);

		recovery.errors_ms = MAX(left_ms, MIN_STEP_MS);
	}
	return recovery;
}

struct recovery recovery_after_failure(const struct planner *planner, size_t service, size_t region,
				       mono_t now)
{
	return recovery_of_health(planner->services[service].sites[region]->health,
				  &planner->conf->rules->health, true, now);
}
