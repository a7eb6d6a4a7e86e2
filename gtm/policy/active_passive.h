/* SPDX-License-Identifier: Apache-2.0
 *
 * active_passive: `failback: manual` (docs/guides/dns/active-passive.md). One region of the service
 * is active and gets all clients. A failure moves that role down the list of regions, and only an
 * operator moves it back. Pure. One thread at a time.
 */
#pragma once

#include "gtm/policy/planner.h"

/* The two stages of a step. The first, before health is evaluated, takes the roles from the shared
 * state; `view` may be NULL. The second, after error steering, fails over and sets the ceilings. */
void active_passive_sync(struct planner *planner, const struct view *view, mono_t now);
void active_passive_apply(struct planner *planner, mono_t now);

/* The active region of a service. NO_REGION: its failback is automatic. */
uint8_t active_passive_region(const struct planner *planner, size_t service);
/* Why one of the service's regions cannot take its clients, as static text. NULL: it can. */
const char *active_passive_obstacle(const struct planner *planner, size_t service, uint8_t region);
/* An operator's command: makes one of the service's regions active. */
void active_passive_move(struct planner *planner, size_t service, uint8_t region,
			 struct steer_time moment);

/* A JSON string: the state of a name with `failback: manual`, and the command to run. */
json_t *active_passive_describe(const struct decision *decision,
				const struct steer_name_conf *name);
/* Appends that string for each service whose primary is not active, or is down. */
void active_passive_warn(const struct decision *decision, json_t *warnings);
