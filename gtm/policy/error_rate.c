/* SPDX-License-Identifier: Apache-2.0
 *
 * error_rate: a CUSUM test finds a region that fails, and a G-test compares it with the
 * others. Both count requests, so they decide at once under heavy traffic, and take longer under
 * light.
 */
#include "gtm/policy/error_rate.h"

#include <math.h>

#define ALARM_SCORE     4.0
#define MAX_SCORE       8.0
#define RECOVERY_RATIO  0.5   /* 16 successes without a failure end an alarm */
#define IDLE_FORGET_S   300.0 /* the highest score decays to 0 without traffic */
#define RECENT_S        1.5
#define PATHS_S         3.0
#define HISTORY_S       10.0
#define MEAN_LOAD_S     60.0
#define NO_FAILURES     0.1 /* what is left of a failure after 23 s */
#define IDLE_REQUESTS   5.0
#define BETTER_FACTOR   4.0
#define SIGNIFICANT_G   7.0 /* log likelihood ratio: about 1 in 5,000 by chance */
#define FORGOTTEN_PATHS 0.01

static void error_mean_add(struct error_mean *mean, struct error_mean window, double elapsed_s,
			   double memory_s)
{
	double decay = exp(-elapsed_s / memory_s);
	double weight = fmin(elapsed_s, memory_s) / ERROR_WINDOW_S;

	mean->requests = mean->requests * decay + window.requests * weight;
	mean->failures = mean->failures * decay + window.failures * weight;
}

static struct error_mean error_mean_of(struct error_ratio count)
{
	return (struct error_mean){ count.requests, count.failures };
}

/* Edges without failures send no row. Their requests count as if they had been sampled alike. */
static double unlisted_requests(const struct error_counts *counts, double load_rps)
{
	double listed_rps = fmax(counts->load_rps, (double)counts->all.requests / ERROR_WINDOW_S);

	return counts->all.requests * fmax(0, load_rps - counts->load_rps) / fmax(listed_rps, 1e-3);
}

/* The share of failed requests is capped at the share of networks that had failures. */
static struct error_mean without_outliers(const struct error_rate *rate)
{
	const struct error_counts *counts = &rate->counts;
	int n_networks = __builtin_popcountll(counts->networks);
	int n_failed = __builtin_popcountll(counts->failed_networks);
	struct error_mean mean = {
		fmax(0, (double)counts->all.requests - counts->worst_network.count.requests),
		counts->all.failures - counts->worst_network.count.failures,
	};

	mean.failures = n_failed > 1 ? fmin(mean.failures,
					    mean.requests * (n_failed - 1) / (n_networks - 1))
				     : 0;
	if (rate->is_one_path)
		mean.failures =
			fmin(mean.failures,
			     mean.requests * error_mean_ratio(error_mean_of(counts->other_paths)));
	return mean;
}

/* Every window weighs the same, so that a past burst does not outweigh the present. */
static struct error_mean as_one_request(struct error_ratio count)
{
	return (struct error_mean){ count.requests > 0, error_mean_ratio(error_mean_of(count)) };
}

static void track_paths(struct error_rate *rate, double elapsed_s)
{
	error_mean_add(&rate->worst_path, as_one_request(rate->counts.worst_path.count), elapsed_s,
		       PATHS_S);
	error_mean_add(&rate->other_paths, as_one_request(rate->counts.other_paths), elapsed_s,
		       PATHS_S);
	if (rate->other_paths.requests < FORGOTTEN_PATHS || !rate->counts.all.failures)
		rate->other_paths = (struct error_mean){ 0 };
	rate->is_one_path =
		error_is_one_path(error_mean_ratio(rate->worst_path), rate->other_paths.requests,
				  rate->other_paths.failures);
}

static void track_score(struct error_rate *rate, const struct errors_conf *conf, double elapsed_s)
{
	double allowed = rate->is_failing && !rate->counts.all.failures
				 ? RECOVERY_RATIO
				 : conf->threshold_pct / 100.0;
	double excess = rate->window.failures - rate->window.requests * allowed;

	rate->score += excess * fmin(elapsed_s / ERROR_WINDOW_S, 1) -
		       elapsed_s * MAX_SCORE / IDLE_FORGET_S;
	rate->score = fmin(fmax(rate->score, 0), MAX_SCORE);
	if (rate->score <= 0)
		error_rate_restart(rate);
	rate->is_failing |= error_rate_alarms(rate, conf);
}

void error_rate_update(struct error_rate *rate, const struct errors_conf *conf,
		       const struct error_counts *counts, double load_rps, int64_t elapsed_ms)
{
	double elapsed_s = (double)elapsed_ms / MS_PER_S;

	rate->counts = counts ? *counts : (struct error_counts){ 0 };
	counts = &rate->counts;
	double unlisted = counts->all.requests ? unlisted_requests(counts, load_rps)
					       : load_rps * ERROR_WINDOW_S;

	rate->n_requests = counts->all.requests + unlisted;
	/* The reported load is smoothed and rounded, so it may be 0 under light traffic. */
	rate->load_rps = fmax(load_rps, (double)counts->all.requests / ERROR_WINDOW_S);
	rate->mean_rps += (rate->load_rps - rate->mean_rps) * elapsed_s / MEAN_LOAD_S;
	rate->failed_rps = rate->load_rps * counts->all.failures / fmax(rate->n_requests, 1);
	track_paths(rate, elapsed_s);
	rate->window = without_outliers(rate);
	rate->window.requests += unlisted;
	error_mean_add(&rate->recent, rate->window, elapsed_s, RECENT_S);
	/* A single network proves neither that its region fails nor that it works. */
	error_mean_add(&rate->history,
		       rate->window.requests > 0 ? rate->window : error_mean_of(counts->all),
		       elapsed_s, HISTORY_S);
	rate->score_ms += rate->score > 0 ? elapsed_ms : 0;
	track_score(rate, conf, elapsed_s);
}

bool error_rate_alarms(const struct error_rate *rate, const struct errors_conf *conf)
{
	return rate->score >= ALARM_SCORE && rate->score_ms >= ERROR_CONFIRM_MS &&
	       100 * error_mean_ratio(rate->window) > conf->threshold_pct;
}

void error_rate_restart(struct error_rate *rate)
{
	rate->score = 0;
	rate->score_ms = 0;
	rate->is_failing = false;
}

/* ---- the peers ---- */

static bool has_same_networks(uint64_t moved, uint64_t failing)
{
	int n = __builtin_popcountll(moved);

	return n > 1 && n <= ERROR_FEW_NETWORKS &&
	       __builtin_popcountll(moved & ~failing) <= n / 4 &&
	       __builtin_popcountll(failing) <= 2 * n;
}

void error_baseline_add(struct error_baseline *baseline, const struct error_rate *rate,
			const struct error_rate *other, bool is_limited)
{
	if (is_limited || other->is_failing) {
		baseline->n_failing++;
		baseline->failing.requests += other->recent.requests;
		baseline->failing.failures += other->recent.failures;
		return;
	}
	if (!other->is_measured)
		return;
	baseline->n_working++;
	baseline->working.requests += other->history.requests;
	baseline->working.failures += other->history.failures;
	if (other->score <= 0 && other->counts.worst_network.count.failures > 1)
		baseline->suspect_networks |= other->counts.failed_networks;
	baseline->has_same_clients |=
		other->score <= 0 &&
		has_same_networks(baseline->moved_networks, other->counts.failed_networks);
	baseline->has_same_path |= other->is_one_path && rate->other_paths.requests <= 0 &&
				   other->counts.worst_path.key == rate->counts.worst_path.key &&
				   BETTER_FACTOR * error_mean_ratio(other->worst_path) >
					   error_mean_ratio(rate->worst_path);
}

static double log_likelihood(struct error_mean mean)
{
	double ratio = error_mean_ratio(mean);

	if (ratio <= 0 || ratio >= 1)
		return 0;
	return mean.failures * log(ratio) + (mean.requests - mean.failures) * log(1 - ratio);
}

static bool others_are_idle(const struct error_baseline *baseline)
{
	return baseline->working.requests < IDLE_REQUESTS;
}

bool error_baseline_is_better(const struct error_baseline *baseline, const struct error_rate *rate,
			      bool is_overloaded)
{
	const struct error_mean own = rate->history, others = baseline->working;
	const struct error_mean both = { own.requests + others.requests,
					 own.failures + others.failures };

	if (!baseline->n_working || baseline->has_same_path ||
	    (baseline->n_failing && others_are_idle(baseline) && !is_overloaded))
		return false;
	return others.failures < NO_FAILURES ||
	       (BETTER_FACTOR * error_mean_ratio(others) <= error_mean_ratio(own) &&
		log_likelihood(own) + log_likelihood(others) - log_likelihood(both) >=
			SIGNIFICANT_G);
}

double error_baseline_ratio(const struct error_baseline *baseline)
{
	if (!others_are_idle(baseline))
		return error_mean_ratio(baseline->working);
	return baseline->failing.requests > NO_FAILURES ? error_mean_ratio(baseline->failing) : 0;
}
