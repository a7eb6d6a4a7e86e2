/* SPDX-License-Identifier: Apache-2.0
 *
 * control: the main thread of meridian-gtm: configuration and reload, the cluster's views folded
 * into steer tables, the operator's pages, the life of the process.
 */
#pragma once

#include "daemon/lifecycle/daemon.h"
#include "gtm/conf/compiled.h"
#include "gtm/policy/planner.h"

struct control;

extern const struct daemon_ops gtm_daemon_ops;

/* For the operator's pages; borrowed until the next turn. */
const struct gtm_plan *control_plan(const struct control *control);
const struct gtm_world *control_world(const struct control *control);
const struct view *control_view(const struct control *control); /* NULL: none yet */
struct pilot *control_pilot(const struct control *control);
struct moment control_moment(const struct control *control);
/* Runs the planner now, updates the answers and publishes the results. */
void control_steer(struct control *control);
/* This member's probe results. Owned by the caller. */
json_t *control_probes_json(const struct control *control);
/* As reachability_to_json(). */
json_t *control_addresses_json(const struct control *control);
/* The running and past drills, and the incident flag. Owned by the caller. */
json_t *control_drills_json(const struct control *control);
