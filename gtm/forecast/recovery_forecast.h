/* SPDX-License-Identifier: Apache-2.0
 *
 * recovery_forecast: predicts when a region has all its clients back. Pure; one thread at a time.
 */
#pragma once

#include "gtm/policy/planner.h"

/* The phases, in order. */
struct recovery {
	int64_t wait_ms;       /* no clients: `return_after`, multiplied by the flap penalty */
	int64_t slow_start_ms; /* a growing share */
	int64_t errors_ms;     /* a growing share, after steering by error rate has moved clients */
};

static inline int64_t recovery_total_ms(const struct recovery *recovery)
{
	return recovery->wait_ms + recovery->slow_start_ms + recovery->errors_ms;
}
/* The first phase, as in "the region is ...". */
const char *recovery_state(const struct recovery *recovery);

/* What is left of a recovery. All zeros if there is none, or the service does not work there. */
struct recovery recovery_left(const struct planner *planner, size_t service, size_t region,
			      mono_t now);
/* The recovery that would follow if the region had a long outage that ended now. */
struct recovery recovery_after_failure(const struct planner *planner, size_t service, size_t region,
				       mono_t now);
/* Either of the two, for one health state. */
struct recovery recovery_of_health(struct region_health health, const struct failover_conf *conf,
				   bool fails_now, mono_t now);
