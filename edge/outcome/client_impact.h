/* SPDX-License-Identifier: Apache-2.0
 *
 * client_impact: what a service's sampled requests add to its 5xx rate in the list of problems:
 * whether clients wait too long, whether responses fail without such a status, and whether only
 * suspects fail. Pure; one thread at a time.
 */
#pragma once

#include "edge/outcome/suspects.h"

/* One service. Starts zeroed. */
struct client_impact {
	float late_share, broken_share; /* of the latest requests */
	float others_share; /* of failures, in the latest requests that were not suspect */
	uint32_t late_until, broken_until, suspects_fail_until, others_served_until; /* seconds */
};

struct client_impact_verdict {
	bool is_slow, is_broken;
	bool is_confined; /* a few client networks fail, and the others are served */
};

/* Counts a request's final result. `is_abandoned`: its client gave up waiting. */
void client_impact_add(struct client_impact *impact, const struct error_sample *request,
		       bool is_abandoned, uint32_t second);
struct client_impact_verdict client_impact_judge(const struct client_impact *impact,
						 const struct suspects *suspects, uint32_t second);
