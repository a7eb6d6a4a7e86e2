/* SPDX-License-Identifier: Apache-2.0
 *
 * nested_forecast: moves load between the levels of a tree of steered names, for a what-if
 * forecast. All load of a nested name is taken to come through its first parent. `more_rps` is the
 * change of load, by service and then by region. Pure.
 */
#pragma once

#include "gtm/policy/planner.h"

/* Moves the load of those nested names of `name` that go down to the sites that list them. */
void nested_forecast_lift(const struct planner *now, const struct planner *after, size_t name,
			  double *more_rps);
/* Moves the load that the sites of `name` gain to their nested names that are up. */
void nested_forecast_lower(const struct planner *after, size_t name, double *more_rps);
