/* SPDX-License-Identifier: Apache-2.0
 *
 * scenarios: what befalls the world after its first hour. run.py says it in words, and what must
 * hold.
 */
#include "traffic.h"

#include <math.h>

enum { MINUTE_S = 60, FAULT_S = 10 * MINUTE_S, SHORT_S = 2 * FAULT_S, JAM_S = 2 * MINUTE_S };

static void darken(struct world_traffic *traffic, size_t number, bool is_dark)
{
	struct region *region = &traffic->regions[number];

	region->dark_s = region->is_dark ? region->dark_s : traffic->now_s;
	region->is_dark = is_dark;
}

static void surge(struct world_traffic *traffic, enum continent continent, double factor)
{
	for (size_t i = 0; i < N_PLACES; i++)
		traffic->regions[i].surge = places[i].continent == continent ? factor : 1;
}

static void part(struct world_traffic *traffic, size_t number, region_set unheard, int at_s)
{
	struct gtm *gtm = &traffic->gtms[number];

	if (at_s == FAULT_S)
		gtms_catch_up(traffic, gtm);
	gtm->unheard_s = HOUR_S;
	gtm->unheard = at_s < FAULT_S ? unheard : 0;
}

static void region_loss(struct world_traffic *traffic, int at_s)
{
	darken(traffic, VICTIM, at_s < FAULT_S);
}

/* Both GTMs still hear each other and the remaining regions. */
static void majority_loss(struct world_traffic *traffic, int at_s)
{
	for (size_t i = 0; i <= N_PLACES / 2; i++)
		darken(traffic, i, at_s < FAULT_S);
}

static void brownout(struct world_traffic *traffic, int at_s)
{
	(void)at_s;
	traffic->regions[VICTIM].works_pct = 35;
}

static void flash_crowd(struct world_traffic *traffic, int at_s)
{
	(void)at_s;
	surge(traffic, EUROPE, 2);
}

static void gradual_fill(struct world_traffic *traffic, int at_s)
{
	for (size_t i = 0; i < N_PLACES; i++)
		traffic->regions[i].surge = 1 + 0.7 * at_s / HOUR_S;
}

static void capacity_lie(struct world_traffic *traffic, int at_s)
{
	struct region *victim = &traffic->regions[VICTIM];

	victim->said_rps = 3 * victim->capacity_rps;
	surge(traffic, EUROPE, 1 + fmin(1, (double)at_s / FAULT_S));
}

static void gtm_partition(struct world_traffic *traffic, int at_s)
{
	part(traffic, 0, ALL_REGIONS, at_s);
	if (at_s == FAULT_S / 2)
		gtms_restart(traffic, &traffic->gtms[0], true);
}

static void half_world(struct world_traffic *traffic, int at_s)
{
	region_set west = region_bit(N_PLACES / 2) - 1;

	part(traffic, 0, west, at_s);
	part(traffic, 1, ALL_REGIONS & ~west, at_s);
}

static void island(struct world_traffic *traffic, int at_s)
{
	part(traffic, 0, ALL_REGIONS & ~region_bit(VICTIM), at_s);
}

static void stale_state(struct world_traffic *traffic, int at_s)
{
	traffic->gtms[0].stale_s = 20;
	flash_crowd(traffic, at_s);
}

static void flapping_edge(struct world_traffic *traffic, int at_s)
{
	darken(traffic, VICTIM, at_s < FAULT_S && at_s % MINUTE_S < 10);
}

static void jams(struct world_traffic *traffic, int at_s)
{
	(void)at_s;
	for (struct provider *provider = traffic->providers;
	     provider < traffic->providers + traffic->n_providers; provider++) {
		if (rng_unit(&traffic->weather) < 3.0 * traffic->step_s / HOUR_S &&
		    traffic->now_s > provider->jam_ends_s + JAM_S) {
			provider->jam_region = (int)provider->hub;
			provider->jam_ends_s = traffic->now_s + JAM_S;
		}
	}
}

static void all_down(struct world_traffic *traffic, int at_s)
{
	for (size_t i = 0; i < N_PLACES; i++)
		traffic->regions[i].works_pct = at_s < MINUTE_S ? 0 : 100;
}

/* Regions come back within 20 s; nobody has a disk. */
static void cold_restart(struct world_traffic *traffic, int at_s)
{
	for (size_t i = 0; i < N_PLACES; i++) {
		darken(traffic, i, at_s < 10 + (int)(i * 7 % N_PLACES));
		if (at_s == 0)
			region_forget(traffic, &traffic->regions[i]);
	}
	for (size_t i = 0; at_s == DETECTION_S && i < N_GTMS; i++)
		gtms_restart(traffic, &traffic->gtms[i], false);
}

static void wrong_clocks(struct world_traffic *traffic, int at_s)
{
	traffic->gtms[0].clock_ms = (at_s / FAULT_S % 2 ? -1 : 1) * INT64_C(31536017000);
}

static void drain(struct world_traffic *traffic, int at_s)
{
	struct region_override order = { .kind = OVERRIDE_DRAIN,
					 .duration_s = FAULT_S,
					 .ramp_s = MINUTE_S };

	snprintf(order.region, sizeof(order.region), "%s", places[VICTIM].name);
	if (at_s == 0)
		MUST(overrides_add(planner_overrides(traffic->gtms[0].pilot), &order,
				   (struct steer_time){ traffic_now(traffic), 0 }) == 0);
}

static void origin_errors(struct world_traffic *traffic, int at_s)
{
	traffic->regions[VICTIM].fault_ratio = at_s < FAULT_S;
}

static void hidden_overload(struct world_traffic *traffic, int at_s)
{
	struct region *victim = &traffic->regions[VICTIM];

	if (at_s == 0)
		victim->capacity_rps = victim->load_rps / 1.5;
	if (at_s == FAULT_S)
		victim->capacity_rps = victim->said_rps;
	for (size_t i = 0; at_s == 0 && i < N_PLACES; i++)
		traffic->regions[i].capacity_rps *= i == VICTIM ? 1 : 2;
}

static void shortage(struct world_traffic *traffic, int at_s)
{
	for (size_t i = 0; at_s == 0 && i < N_PLACES; i++)
		traffic->regions[i].capacity_rps = 1.125 * traffic->regions[i].load_rps;
	for (size_t i = 0; i < N_PLACES; i++)
		darken(traffic, i, i % 3 == VICTIM % 3);
}

static void most_regions_fail(struct world_traffic *traffic, int at_s)
{
	for (size_t i = 0; i < N_PLACES; i++)
		traffic->regions[i].fault_ratio = i % 4 && at_s < 3 * MINUTE_S;
}

/* clang-format off */
const struct scenario scenarios[] = {
	{ "steady",          NULL,          HOUR_S,  .step_s = 5 },
	{ "week",            NULL,          7 * 24 * HOUR_S, .step_s = 15 },
	{ "wrong-geography", NULL,          HOUR_S,  .step_s = 5, .misplaced = 0.1 },
	{ "jams",            jams,          HOUR_S,  .step_s = 5, .has_jams = true },
	{ "wrong-clocks",    wrong_clocks,  HOUR_S,  .step_s = 5 },
	{ "gradual-fill",    gradual_fill,  HOUR_S,  .step_s = 2 },
	{ "region-loss",     region_loss,   SHORT_S, .step_s = 1, .heals_s = FAULT_S },
	{ "majority-loss",   majority_loss, SHORT_S, .step_s = 1, .heals_s = FAULT_S },
	{ "drain",           drain,         SHORT_S, .step_s = 1, .heals_s = FAULT_S },
	{ "brownout",        brownout,      SHORT_S, .step_s = 1 },
	{ "flash-crowd",     flash_crowd,   SHORT_S, .step_s = 1 },
	{ "capacity-lie",    capacity_lie,  SHORT_S, .step_s = 1 },
	{ "stale-state",     stale_state,   SHORT_S, .step_s = 1 },
	{ "flapping-edge",   flapping_edge, SHORT_S, .step_s = 1 },
	{ "gtm-partition",   gtm_partition, SHORT_S, .step_s = 1 },
	{ "island",          island,        SHORT_S, .step_s = 1 },
	{ "half-world",      half_world,    SHORT_S, .step_s = 1, .has_probes = true },
	{ "all-down",        all_down,      SHORT_S, .step_s = 1 },
	{ "cold-restart",    cold_restart,  SHORT_S, .step_s = 1 },
	{ "origin-errors",   origin_errors, SHORT_S, .step_s = 1, .heals_s = FAULT_S, .grace_s = TTL_S + 10 },
	{ "hidden-overload", hidden_overload, SHORT_S, .step_s = 1, .heals_s = FAULT_S, .grace_s = TTL_S + 15, .hides_capacity = true },
	{ "shortage",        shortage,      SHORT_S, .step_s = 1, .hides_capacity = true },
	{ "most-regions-fail", most_regions_fail, FAULT_S / 2, .step_s = 1 },
	{ .name = NULL },
};
/* clang-format on */
