/* SPDX-License-Identifier: Apache-2.0
 *
 * transportation_solver: solves the transportation problem: divides the supply of each source among
 * the sinks, so that each sink gets its quota and the total cost is least. Integer arithmetic gives
 * the same result on every machine. Pure; any thread.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

enum { TRANSPORTATION_MAX_SINKS = 64 };

struct transportation {
	size_t n_sources, n_sinks; /* at least one sink */
	const uint32_t *supplies;
	const uint32_t *quotas; /* if the sums differ, the difference stays where it is cheapest */
	const int32_t *costs;   /* of one unit, at [source * n_sinks + sink]; 0 to 2^24 */
};

/* Writes the amounts to ret_amounts[sink * n_sources + source]. */
void transportation_solve(const struct transportation *problem, uint32_t *ret_amounts);
