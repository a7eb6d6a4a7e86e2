/* SPDX-License-Identifier: Apache-2.0
 *
 * moved_names: finds the served names that a revision moves to addresses that cannot serve them
 * (docs/internals/rollout-health.md). Any thread.
 */
#pragma once

#include "cluster/rollout/prediction.h"
#include "gtm/predict/dns_effects.h"

#define SERVICE_MISSING_TEXT "would get no answer unless the edges add the service %s"

struct steered_side {
	const struct dns_effects_side *config;
	const struct steer_table *table;
};

/* Returns whether a served name is steered to another service or other addresses. With `probes` in
 * the configurations, it also tests those addresses. It blocks for up to 10 s. */
bool moved_names_check(const struct steered_side *before, const struct steered_side *after,
		       const struct view *view, struct prediction *prediction);
