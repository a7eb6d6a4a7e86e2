/* SPDX-License-Identifier: Apache-2.0
 *
 * objective_limits: a drill's limits, as stated in its file or derived from the cluster's settings.
 * Pure.
 */
#pragma once

#include "ctl/drill/plan.h"

/* Sets every value of the drill that is `auto`, from the plan's "settings". Adds to the plan:
 *
 *     "derived"     {measure: {"value", "parts": [{"name", "ms"}], "text"}}, also for stated limits
 *     "objectives"  as objectives_list() returns them
 *     "fault_ms"    ramp and duration
 *     "drain"       {"max_fault_ms", "max_return_ms"}, for a drain with keep-alive clients
 */
void objectives_derive(struct drill *drill, json_t *plan);

/* The caller owns the result: [{"measure", "text", "wanted", "derived"}]. If the settings give a
 * value, a row also has "derived_value", "parts" and the text "derivation". */
json_t *objectives_list(const struct drill *drill, const json_t *plan);
