/* SPDX-License-Identifier: Apache-2.0
 *
 * endpoint_share: the share of a region's endpoints or static addresses that is up, for
 * `steering.health.min_share`. Drained ones are not counted. Pure; any thread.
 */
#pragma once

#include "gtm/health/failover_failback.h"
#include "gtm/health/nested_health.h"

/* Each endpoint has the same weight. A host name counts with the share of its addresses that pass,
 * and a nested name with its own share. Returns a percentage, or NO_SHARE. `nested` may be NULL. */
int endpoint_share_pct(const struct endpoints *endpoints, const struct endpoint_signals *signals,
		       const struct nested_health *nested, size_t parent, bool pending_is_up,
		       bool allows_ipv6_alone);

/* The finding of a region's static addresses alone; FINDING_UNKNOWN if it has none. */
enum finding endpoint_share_of_static(const struct steer_region_conf *region,
				      const struct endpoint_signals *signals,
				      const struct failover_conf *conf, bool allows_ipv6_alone,
				      int *ret_share_pct);

static inline bool endpoint_share_is_low(const struct failover_conf *conf, int share_pct)
{
	return share_pct != NO_SHARE && share_pct < (int)conf->min_share_pct;
}
