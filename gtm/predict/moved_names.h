/* SPDX-License-Identifier: Apache-2.0
 *
 * moved_names: finds the served names that a revision steers to addresses that cannot serve them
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

/* Returns whether any served name gets another service or other addresses. With `probes` in the
 * configurations, it also tests those addresses, and blocks for up to about 20 s. */
bool moved_names_check(const struct steered_side *before, const struct steered_side *after,
		       const struct view *view, struct prediction *prediction);
