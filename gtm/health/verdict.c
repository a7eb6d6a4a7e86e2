/* SPDX-License-Identifier: Apache-2.0
 *
 * verdict: the comparison is a standardized rate: the failures that the peers have had, against
 * those that they would have had if each group failed there as it does here. A G-test decides
 * whether the difference is chance.
 */
#include "gtm/health/verdict.h"

#include <math.h>

#include "cluster/model/thresholds.h"
#include "core/base/obj.h"

/* The groups that have requests both here and there. */
struct match {
	struct attempts here;
	double expected, observed; /* failures there */
};

static void match_add(struct match *match, const struct evidence_group *group, enum peers peers)
{
	if (2 * group->there[peers].requests < 1)
		return;
	match->here.requests += group->here.requests;
	match->here.failures += group->here.failures;
	match->expected += group->there[peers].requests * failure_share(group->here);
	match->observed += group->here.requests > 0 ? group->there[peers].failures : 0;
}

static struct match match_of(const struct evidence *evidence, bool of_networks, enum peers peers)
{
	struct match match = { 0 };

	for (size_t i = 0; i < ARRAY_LEN(evidence->groups); i++) {
		if (error_key_is_network(evidence->groups[i].key) == of_networks)
			match_add(&match, &evidence->groups[i], peers);
	}
	return match;
}

static double log_likelihood(struct attempts sum)
{
	double ratio = failure_share(sum);

	if (ratio <= 0 || ratio >= 1)
		return 0;
	return sum.failures * log(ratio) + (sum.requests - sum.failures) * log(1 - ratio);
}

/* The failures here that the peers would avoid; 0 unless they do significantly better. */
static double match_gain(const struct match *match)
{
	if (BETTER_FACTOR * match->observed >= match->expected)
		return 0;
	const struct attempts here = match->here;
	const struct attempts there = { match->expected / failure_share(here), match->observed };
	const struct attempts both = { here.requests + there.requests,
				       here.failures + there.failures };
	double llr = log_likelihood(here) + log_likelihood(there) - log_likelihood(both);

	return llr >= (match->observed > 0 ? SIGNIFICANT_LLR : SIGNIFICANT_LLR / 2.0)
		       ? here.failures * (1 - match->observed / match->expected)
		       : 0;
}

static void match_keep_better(struct match *best, struct match match)
{
	if (match_gain(&match) > match_gain(best))
		*best = match;
}

/* All kinds together, or one alone: others may fail everywhere. */
static struct match best_match_of_kinds(const struct evidence *evidence)
{
	struct match best = { 0 };

	for (enum peers peers = 0; peers < N_PEERS; peers++) {
		match_keep_better(&best, match_of(evidence, false, peers));
		for (size_t i = 0; i < ARRAY_LEN(evidence->groups); i++) {
			struct match one = { 0 };

			if (!error_key_is_network(evidence->groups[i].key))
				match_add(&one, &evidence->groups[i], peers);
			match_keep_better(&best, one);
		}
	}
	return best;
}

/* `n_failures` are those that the match must account for. */
static bool match_fails_alike(const struct match *match, double n_failures)
{
	return 2 * match->here.failures >= n_failures && match->observed >= REPEAT_FAILURES &&
	       100 * match->observed >= MOST_PCT * match->expected;
}

static struct verdict verdict_from(struct verdict verdict, enum comparison comparison,
				   const struct match *match)
{
	verdict.comparison = comparison;
	if (match->expected > 0) {
		verdict.ratio = failure_share(match->here);
		verdict.peers_ratio = fmin(verdict.ratio * match->observed / match->expected, 1);
	}
	return verdict;
}

static bool match_is_too_small(const struct match *match, double n_failures)
{
	bool is_no_better =
		match->observed >= 1 && BETTER_FACTOR * match->observed >= match->expected;

	return 2 * match->here.failures < n_failures ||
	       (match->expected < 2 * CONFIRM_FAILURES && !is_no_better);
}

static bool evidence_is_one_network(const struct evidence *evidence, double n_failures)
{
	unsigned n_networks = 0;
	double most = 0;

	for (size_t i = ERROR_MAX_KINDS; i < ERROR_MAX_GROUPS; i++) {
		n_networks += evidence->groups[i].here.failures >= REPEAT_FAILURES;
		most = fmax(most, evidence->groups[i].here.failures);
	}
	return n_networks < 2 && 2 * most >= n_failures;
}

/* The listed networks stand for all suspects. */
static struct verdict verdict_of_suspects(struct verdict verdict, const struct evidence *evidence)
{
	const struct match networks = match_of(evidence, true, PEERS_ALL);

	if (evidence_is_one_network(evidence, evidence->suspects.failures))
		verdict.comparison = COMPARISON_ONE_NETWORK;
	else if (match_gain(&networks) > 0)
		verdict.comparison = COMPARISON_BETTER;
	else
		verdict.comparison = match_is_too_small(&networks, 0) ? COMPARISON_NEW_CLIENTS
								      : COMPARISON_NO_BETTER;
	verdict.clients_fail_there |= match_fails_alike(&networks, 0);
	return verdict;
}

static bool evidence_is_confined(const struct evidence *evidence, struct attempts ordinary)
{
	for (size_t i = 0; i < ERROR_MAX_KINDS; i++) {
		const struct attempts kind = evidence->groups[i].here;

		if (100 * kind.failures > MOST_PCT * ordinary.failures &&
		    ordinary.requests - kind.requests >= CONFIRM_FAILURES)
			return true;
	}
	return false;
}

struct verdict verdict_of(const struct evidence *evidence, const struct errors_conf *conf)
{
	const struct attempts ordinary = { evidence->all.requests - evidence->suspects.requests,
					   evidence->all.failures - evidence->suspects.failures };
	const struct match kinds = match_of(evidence, false, PEERS_ALL);
	const struct match networks = match_of(evidence, true, PEERS_ALL);
	const struct match best = best_match_of_kinds(evidence);
	const struct error_counts *now = &evidence->window.counts;
	/* Edges learn different shares of 4xx as usual, so a small difference proves nothing. */
	double tolerated = ordinary.requests * conf->threshold_pct / 100 *
			   (1 + now->n_refused / fmax(now->all.failures, 1));
	struct verdict verdict = {
		.ratio = failure_share(evidence->all),
		.peers_ratio = -1,
		.is_confined = evidence_is_confined(evidence, ordinary),
		.is_one_network = evidence_is_one_network(evidence, evidence->all.failures),
		.kinds_fail_there = match_fails_alike(&kinds, evidence->all.failures),
		.clients_fail_there = match_fails_alike(&networks, evidence->all.failures),
	};

	if (evidence->suspects.failures > ordinary.failures &&
	    (ordinary.failures <= tolerated || !evidence_still_fails(evidence, conf, false)))
		return verdict_of_suspects(verdict, evidence);
	if (verdict.clients_fail_there)
		return verdict_from(verdict, COMPARISON_NO_BETTER, &networks);
	if (match_gain(&best) > tolerated)
		return verdict_from(verdict, COMPARISON_BETTER, &best);
	if (match_is_too_small(&kinds, ordinary.failures))
		return verdict_from(verdict, COMPARISON_NEW_KINDS, &(struct match){ 0 });
	return verdict_from(verdict, COMPARISON_NO_BETTER, &kinds);
}
