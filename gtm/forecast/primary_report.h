/* SPDX-License-Identifier: Apache-2.0
 *
 * primary_report: what `explain` and `readiness` report about the writes of services with
 * `primary`. A GTM only observes the primary, and never steers by it. `view` may be NULL. Control
 * thread only.
 */
#pragma once

#include "core/base/json.h"
#include "gtm/policy/planner.h"

/* Adds the step "primary" to a result of explain_nested(), if its service has one. */
void primary_report_explain(const struct planner *planner, const struct view *view,
			    json_t *explanation);
/* Appends a sentence for each service whose writes do not all reach a primary now. */
void primary_report_notes(const struct planner *planner, const struct view *view, json_t *notes);
/* Adds the findings for the loss of a region, whose clients would move to the `targets`. None
 * blocks, because some region is always the primary. */
void primary_report_loss(const struct planner *planner, const struct view *view, size_t lost,
			 region_set targets, json_t *entry);
