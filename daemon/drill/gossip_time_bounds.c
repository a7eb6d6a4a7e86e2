/* SPDX-License-Identifier: Apache-2.0
 *
 * gossip_time_bounds: docs/internals/drills.md states these formulas.
 */
#include "daemon/drill/gossip_time_bounds.h"

#include "cluster/swim/swim_conf.h"

enum { SPREAD_ROUNDS = 10 };

struct gossip_times gossip_times_of(const struct cluster_timing *timing)
{
	struct swim_conf swim;

	(void)timing_resolve(timing, &swim);
	return (struct gossip_times){
		.spread_ms = (int64_t)SPREAD_ROUNDS * swim.gossip_period_ms,
		.failure_detection_ms = 2 * (swim.probe_period_ms + swim.probe_timeout_max_ms) +
					swim.suspicion_min_ms * swim.suspicion_max_factor,
		.rejoin_ms = 2 * (int64_t)swim.redial_ms,
	};
}
