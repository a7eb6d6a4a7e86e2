/* SPDX-License-Identifier: Apache-2.0
 *
 * region_probe_votes: the results of HTTP probes from other regions, for one service in one region.
 * Pure; any thread.
 */
#pragma once

#include "cluster/model/view.h"
#include "cluster/records/region_probe_record.h"
#include "gtm/policy/steer_conf.h"

struct probe_health {
	uint16_t n_blind; /* vantage points that fail here and at most other regions */
	uint16_t n_voters;
	/* [i]: voters with at least i + 1 failures in a row */
	uint16_t n_failing[PROBE_MAX_FAILED];
	uint64_t voter_regions, failing_regions; /* a bit for each region that has such a voter */
};
/* Fills a zeroed array, indexed by service and then region. `view` may be NULL. Errors: -ENOMEM. */
int signals_of_probes(const struct steer_conf *conf, const struct view *view,
		      struct probe_health *ret_all);
/* Changes whenever the result of signals_of_probes() may change. `view` may be NULL. */
uint64_t probe_votes_hash(const struct view *view);
bool probe_votes_equal(const struct probe_health *a, const struct probe_health *b);
/* True if most voters have failed `n_times` in a row, from two regions if voters are in several. */
bool probes_fail(const struct probe_health *probes, unsigned n_times);
/* True if most voters have succeeded with their last probe or the one before. */
bool probes_pass(const struct probe_health *probes);
