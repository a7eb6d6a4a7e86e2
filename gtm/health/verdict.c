/* SPDX-License-Identifier: Apache-2.0
 *
 * verdict: a G-test decides whether a difference between error rates is chance.
 */
#include "gtm/health/verdict.h"

#include <math.h>

#include "cluster/model/rules.h"
#include "cluster/model/thresholds.h"
#include "core/base/obj.h"

static double log_likelihood(struct attempts sum)
{
	double ratio = failure_share(sum);

	if (ratio <= 0 || ratio >= 1)
		return 0;
	return sum.failures * log(ratio) + (sum.requests - sum.failures) * log(1 - ratio);
}

static bool does_better(struct attempts here, struct attempts there, double tolerated)
{
	const struct attempts both = { here.requests + there.requests,
				       here.failures + there.failures };

	if (BETTER_FACTOR * failure_share(there) >= failure_share(here))
		return false;
	if (failure_share(here) - failure_share(there) <= tolerated)
		return false;
	return log_likelihood(here) + log_likelihood(there) - log_likelihood(both) >=
	       (there.failures > 0 ? SIGNIFICANT_LLR : FLAWLESS_LLR);
}

/* Regions get different requests, so their error rates differ even if a kind fails everywhere. */
static bool kinds_fail_there_too(const struct evidence *evidence)
{
	uint64_t there = evidence->peers_kinds[0] | evidence->peers_kinds[1];

	return RULE(broken_kinds) && evidence->broken_kinds && !(evidence->broken_kinds & ~there);
}

static enum comparison compare_rates(const struct evidence *evidence, double tolerated)
{
	const struct attempts here = evidence->all, there = evidence->there[PEERS_ALL];

	if (does_better(here, there, tolerated))
		return COMPARISON_BETTER;
	/* Two regions may fail at once. */
	if (RULE(working_peers) && does_better(here, evidence->there[PEERS_WORKING], tolerated))
		return COMPARISON_BETTER;
	if (there.failures < 1 && there.requests * failure_share(here) < CERTAIN_FAILURES)
		return COMPARISON_UNKNOWN;
	return COMPARISON_NO_BETTER;
}

struct verdict verdict_of(const struct evidence *evidence, const struct errors_conf *conf)
{
	const struct attempts here = evidence->all, there = evidence->there[PEERS_ALL];
	double tolerated = conf->threshold_pct / 100.0;
	struct verdict verdict = {
		.ratio = failure_share(here),
		.peers_ratio = there.requests > 0 ? failure_share(there) : -1,
		.is_confined = __builtin_popcountll(evidence->broken_kinds) == 1 &&
			       100 * failure_share(here) <= MOST_PCT,
		.is_one_network = __builtin_popcountll(evidence->failed_networks) == 1,
		.is_proven = evidence_is_proven(evidence),
		.fails_there_too = kinds_fail_there_too(evidence),
	};
	/* The edges have tried these requests in another region. */
	bool is_refuted = RULE(refuted_by_repeats) && evidence->futile > 0 &&
			  here.failures - evidence->futile <= tolerated * here.requests;

	if (verdict.is_proven)
		verdict.fails_there_too = false;
	if (verdict.fails_there_too || is_refuted)
		verdict.comparison = COMPARISON_NO_BETTER;
	else if (RULE(one_network) && verdict.is_one_network &&
		 evidence->networks != evidence->failed_networks)
		verdict.comparison = COMPARISON_ONE_NETWORK;
	else
		verdict.comparison = compare_rates(evidence, tolerated);
	return verdict;
}
