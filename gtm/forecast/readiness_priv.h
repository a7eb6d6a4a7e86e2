/* SPDX-License-Identifier: Apache-2.0
 *
 * readiness_priv: what the checks of one round share. docs/reference/readiness.md has the JSON.
 */
#pragma once

#include "cluster/records/drift_findings.h"
#include "core/base/json_fields.h"
#include "daemon/history/history.h"
#include "gtm/forecast/readiness.h"
#include "gtm/policy/planner.h"

struct readiness_load { /* by region */
	uint32_t at_s;
	double rps[STEER_MAX_REGIONS];
	double hit_share[STEER_MAX_REGIONS]; /* of the requests, served from a cache */
};

/* Taken when the round starts. Each forecast uses the planner and the view of its own start. */
struct readiness_round {
	struct readiness_setup setup;
	struct gtm_config *config; /* a reference; the current one during each step */
	struct view *view;         /* a reference; an empty one without a cluster */
	struct drift_report drift; /* of `view` */
	json_t *problems;          /* owned; for each region, the list of its edges' problems */
	json_t *drills;            /* owned; as from drills_to_json() */
	struct region_latency latency;
	struct readiness_load now;
};

/* Adds a finding to the entry of a region or GTM. A blocking one makes it not ready. */
enum readiness_effect { READINESS_WARNS, READINESS_BLOCKS };
__attribute__((format(printf, 4, 5))) void
readiness_add(json_t *entry, enum readiness_effect effect, const char *kind, const char *fmt, ...);

/* readiness_members.c */
/* Checks the loss of the GTM of this name, or else of all GTMs in the region. */
void readiness_check_gtms(const struct readiness_round *round, const char *name, const char *region,
			  json_t *entry);
/* Checks the edges that a loss depends on. The `targets` get clients, and the `others` should. */
void readiness_check_edges(const struct readiness_round *round, size_t lost, region_set targets,
			   region_set others, json_t *entry);

/* readiness_region.c. A check borrows the round and the entry. NULL: out of memory. */
struct region_check *region_check_new(const struct readiness_round *round, size_t lost,
				      json_t *entry);
/* Returns as forecast_step() does. */
int region_check_step(struct region_check *check);
void region_check_free(struct region_check *check); /* NULL is fine */
