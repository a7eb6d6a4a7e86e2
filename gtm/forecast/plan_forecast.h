/* SPDX-License-Identifier: Apache-2.0
 *
 * plan_forecast: /drill/plan, the dry run for a drill's pre-checks (docs/internals/drills.md).
 */
#pragma once

#include "core/admin/admin.h"
#include "gtm/policy/planner.h"

/* `view` may be NULL. */
void drill_plan_serve(struct admin_request *request, struct planner *planner, struct view *view,
		      struct steer_time moment);
