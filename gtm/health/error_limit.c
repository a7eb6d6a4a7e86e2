/* SPDX-License-Identifier: Apache-2.0
 *
 * error_limit: failures do not distinguish an overload from a fault, so a cut leaves the load that
 * was being served. If the error rate does not fall with the load, the second cut takes all
 * clients. If the failures follow the clients, the cut is undone.
 */
#include "gtm/health/error_limit.h"

#include <math.h>

#include "cluster/model/thresholds.h"
#include "core/base/obj.h"

#define MOST (MOST_PCT / 100.0)

/* A fault shows with the first clients. An overload shows only near the load that it had before. */
static const uint16_t steps_after_fault[] = { 20, 100, 400, ALL_PERMILLE };
static const uint16_t steps_after_overload[] = { 100, 200, 300, 400, 500,
						 600, 700, 800, 900, ALL_PERMILLE };

struct error_evidence error_limit_evidence(const struct evidence *evidence,
					   const struct verdict *verdict)
{
	const struct error_counts *counts = &evidence->window.counts;
	bool is_compared = verdict->peers_ratio >= 0;

	return (struct error_evidence){
		.requests = counts->all.requests,
		.failures = counts->all.failures,
		.n_networks = (uint32_t)__builtin_popcountll(counts->failed_networks),
		.n_slow = counts->n_slow,
		.n_refused = counts->n_refused,
		.comparison = verdict->comparison,
		.own_permille = is_compared ? (int32_t)lround(ALL_PERMILLE * verdict->ratio) : -1,
		.others_permille =
			is_compared ? (int32_t)lround(ALL_PERMILLE * verdict->peers_ratio) : -1,
	};
}

static int64_t phase_ms(const struct error_limit *limit, const struct error_limit_input *input)
{
	return mono_diff_ms(input->now, limit->since);
}

static bool has_stepped(const struct error_limit *limit)
{
	return limit->failback.state == FAILBACK_RETURNING || limit->failback.state == FAILBACK_IN;
}

static bool is_first_cut(const struct error_limit *limit)
{
	return limit->since.ns == limit->first_cut_at.ns;
}

static struct failback_pace limit_pace(const struct error_limit *limit,
				       const struct errors_conf *conf, uint32_t ttl_s)
{
	if (limit->cause == CAUSE_OVERLOAD)
		return (struct failback_pace){ limit->wait_ms,
					       MAX(conf->step_ms,
						   error_limit_settle_ms(ttl_s) /
							   (is_first_cut(limit) ? 3 : 1)),
					       steps_after_overload };
	return (struct failback_pace){ limit->wait_ms,
				       (limit->phase == LIMIT_UNPROVEN ? 2 : 1) * conf->step_ms,
				       limit->cause == CAUSE_FAULT ? steps_after_fault : NULL };
}

/* ---- cuts ---- */

/* A few failures do not make a high ratio. */
static double window_ratio(const struct evidence *evidence)
{
	const struct error_ratio count = evidence_counted(evidence);

	return count.failures / (double)(count.requests + REPEAT_FAILURES);
}

/* The load that reaches its origins: rescue forwards what arrives well above its share. */
static double origin_rps(const struct error_limit *limit, const struct evidence *evidence)
{
	double share_rps = limit->usual_rps * failback_share(&limit->failback) / ALL_PERMILLE;

	return fmin(evidence->window.load_rps, share_rps * 100 / HEADROOM_PCT);
}

/* The share that would end the failures if they were an overload. 0: most requests fail, or they go
 * on below a load that was served. A very low load cannot be measured, and counts as that. */
static unsigned share_to_keep(const struct error_limit *limit, double load_rps, double ratio)
{
	double share = failback_share(&limit->failback);
	bool is_served = (100 + SURGE_PCT) * load_rps < 100 * limit->served_rps ||
			 (error_limit_is_set(limit) &&
			  limit->usual_rps * ERROR_WINDOW_S < 2 * CONFIRM_FAILURES);

	if (fmax(ratio, failure_share(limit->returned)) > MOST || limit->phase == LIMIT_UNPROVEN ||
	    (is_served && failure_share(limit->returned) > MOST * limit->ratio))
		return 0;
	share *= 1 - ratio;
	share = has_stepped(limit) ? fmax(share - SHARE_UNIT, 0) : share * HEADROOM_PCT / 100;
	return (unsigned)(share / SHARE_UNIT) * SHARE_UNIT;
}

/* A short failure costs a short absence: the wait is at most as long as the failure has lasted. */
static int64_t wait_after_return(const struct error_limit *limit,
				 const struct error_limit_input *input)
{
	double cost_ms = MS_PER_S * limit->returned_failures / fmax(limit->usual_rps, 1e-3);
	int64_t ms = (int64_t)fmin(cost_ms * ALL_PERMILLE / RETURN_BUDGET_PERMILLE,
				   MAX_RETURN_WAIT_S * MS_PER_S);

	return MAX(input->conf->hold_ms, MIN(ms, mono_diff_ms(input->now, limit->first_cut_at)));
}

static void cut_share(struct error_limit *limit, const struct error_limit_input *input)
{
	const struct evidence *evidence = input->evidence;
	double ratio = window_ratio(evidence), load_rps = origin_rps(limit, evidence);

	if (!error_limit_is_set(limit)) {
		limit->first_cut_at = input->now;
		load_rps = limit->usual_rps = fmax(evidence->usual_rps, evidence->window.load_rps);
		limit->ratio = fmax(ratio, failure_share(evidence->all));
		limit->evidence = error_limit_evidence(evidence, &input->verdict);
		ratio = fmax(ratio, input->verdict.ratio);
	}
	unsigned share = share_to_keep(limit, load_rps, ratio);

	limit->served_rps = load_rps * (1 - ratio);
	limit->wait_ms = wait_after_return(limit, input);
	limit->returned = (struct attempts){ 0 };
	limit->returned_failures = 0;
	limit->cause = share ? CAUSE_OVERLOAD : CAUSE_FAULT;
	limit->trial_permille = limit->trial_shed = 0;
	limit->phase = LIMIT_LEAVING;
	limit->since = input->now;
	failback_fail(&limit->failback, share, 0, input->now);
}

static void limit_end(struct error_limit *limit)
{
	*limit = (struct error_limit){ .futile = limit->futile };
}

/* ---- moves that do not help ---- */

/* Without the wait, the same move would follow as soon as the peers have recovered. */
static void end_futile_move(struct error_limit *limit, const struct error_limit_input *input)
{
	struct futile_move *futile = &limit->futile;
	const int64_t first_ms = (int64_t)WATCH_S * MS_PER_S;
	bool is_repeat = mono_diff_ms(input->now, futile->retry_at) < 2 * futile->wait_ms;

	futile->wait_ms = is_repeat ? MIN(4 * futile->wait_ms, 60 * first_ms) : first_ms;
	futile->retry_at = mono_add_ms(input->now, futile->wait_ms);
	futile->ratio = fmax(window_ratio(input->evidence), failure_share(input->evidence->all));
	limit_end(limit);
}

/* A much worse failure is a new one. */
static bool waits_after_futile_move(const struct error_limit *limit,
				    const struct error_limit_input *input)
{
	double before = limit->futile.ratio, ratio = window_ratio(input->evidence);

	return mono_before(input->now, limit->futile.retry_at) &&
	       ((input->verdict.comparison != COMPARISON_BETTER && ratio <= MOST) ||
		ratio <= fmin(2 * before, (1 + before) / 2));
}

/* ---- trials ---- */

/* It starts with the share that brings a few failing requests to the peers in one step. It never
 * moves many more clients than fail, and a kind of request needs only a few. */
static void continue_trial(struct error_limit *limit, const struct error_limit_input *input)
{
	int64_t dns_ms = phase_ms(limit, input) -
			 (input->trial == TRIAL_BY_RESCUE ? TRIAL_STEP_S * MS_PER_S : 0);
	int64_t n_steps =
		dns_ms / (MS_PER_S * MAX((int64_t)input->ttl_s / 2, (int64_t)TRIAL_STEP_S));
	double ratio = failure_share(input->evidence->all), least = TRIAL_MIN_PCT / 100.0;
	double share =
		fmax(least, CONFIRM_FAILURES / fmax(ratio * limit->usual_rps * TRIAL_STEP_S, 1));

	if (dns_ms >= 0)
		share = least * exp2((double)n_steps);
	if (dns_ms >= 0 && (input->verdict.comparison != COMPARISON_NEW_CLIENTS ||
			    2 * failure_share(input->evidence->suspects) < 1))
		share = fmin(share, 2 * least);
	share = fmin(share, fmin(2 * ratio + least, 1));
	limit->trial_permille = MAX(limit->trial_permille, (uint16_t)(share * ALL_PERMILLE));
	if (dns_ms >= 0)
		limit->trial_shed = MAX(limit->trial_shed, (uint16_t)((int)(share * 100) * 10));
}

/* Failures that subside because the trial has taken load away, and appear nowhere else, were an
 * overload. */
static void judge_trial(struct error_limit *limit, const struct error_limit_input *input)
{
	const struct verdict *verdict = &input->verdict;
	double ratio = failure_share(input->evidence->all);

	continue_trial(limit, input);
	if (verdict->clients_fail_there || verdict->comparison == COMPARISON_NO_BETTER) {
		end_futile_move(limit, input);
	} else if (phase_ms(limit, input) >=
		   2 * error_limit_settle_ms(input->ttl_s) + TRIAL_STEP_S * MS_PER_S) {
		end_futile_move(limit, input);
		limit->futile.ratio = 0; /* it has refuted no later comparison */
	} else if (input->may_cut && !input->peers_fail &&
		   phase_ms(limit, input) >= TRIAL_STEP_S * MS_PER_S &&
		   limit->trial_permille > ALL_PERMILLE * ratio &&
		   BETTER_FACTOR * window_ratio(input->evidence) < ratio) {
		cut_share(limit, input);
	}
}

static void judge_calm_target(struct error_limit *limit, const struct error_limit_input *input)
{
	const struct evidence *evidence = input->evidence;
	enum comparison comparison = input->verdict.comparison;
	bool is_due = evidence->is_confirmed && evidence_still_fails(evidence, input->conf, true) &&
		      input->may_cut && !waits_after_futile_move(limit, input);
	bool is_own_trial = comparison == COMPARISON_NEW_KINDS &&
			    input->trial == TRIAL_ALL_CLIENTS &&
			    evidence->score >= 2 * CONFIRM_FAILURES;
	const struct error_ratio now = evidence->window.counts.all;

	/* A failure that is ending still fills a part of the window. */
	is_due &= now.failures >= MOST * now.requests * failure_share(evidence->all);
	/* One network is a weaker witness, so its failures must fill the whole comparison. */
	is_due &= !input->verdict.is_one_network || evidence->failing_ms >= EVIDENCE_S * MS_PER_S;
	if (!evidence_is_open(evidence)) {
		limit_end(limit);
		limit->futile.ratio = 0;
	} else if (is_due && (comparison == COMPARISON_BETTER ||
			      (is_own_trial && limit->phase == LIMIT_NONE))) {
		cut_share(limit, input);
	} else if (limit->phase == LIMIT_TRYING) {
		judge_trial(limit, input);
	} else if (is_due &&
		   (comparison == COMPARISON_NEW_KINDS || comparison == COMPARISON_NEW_CLIENTS) &&
		   (input->trial == TRIAL_BY_RESCUE || input->trial == TRIAL_BY_DNS)) {
		limit->phase = LIMIT_TRYING;
		limit->since = input->now;
		limit->usual_rps = fmax(evidence->usual_rps, evidence->window.load_rps);
		continue_trial(limit, input);
	}
}

/* ---- the return ---- */

/* A target that failed most requests fails again at its first failure. */
static bool target_relapses(const struct error_limit *limit, const struct error_limit_input *input)
{
	const struct evidence *evidence = input->evidence;
	double needed = limit->phase == LIMIT_UNPROVEN ? fmin(0.5 / limit->ratio, CONFIRM_FAILURES)
						       : REPEAT_FAILURES;

	return evidence->score >= needed && evidence_still_fails(evidence, input->conf, true) &&
	       input->verdict.comparison != COMPARISON_NO_BETTER &&
	       input->verdict.comparison != COMPARISON_ONE_NETWORK;
}

/* Returns true if so many requests have succeeded that the same failure would have shown. */
static bool count_returned(struct error_limit *limit, const struct error_limit_input *input)
{
	const struct evidence *evidence = input->evidence;
	double elapsed_s = (double)input->elapsed_ms / MS_PER_S;

	attempts_add(&limit->returned, evidence_counted(evidence), input->elapsed_ms);
	limit->returned_failures += evidence->failed_rps * elapsed_s;
	return limit->returned.requests * limit->ratio >= 2 * CONFIRM_FAILURES;
}

/* Returns false while it fails. A failure that ends under load was no overload. */
static bool watch_clients_leave(struct error_limit *limit, const struct error_limit_input *input)
{
	if (evidence_still_fails(input->evidence, input->conf, true)) {
		limit->returned = (struct attempts){ 0 };
		limit->cause = failback_share(&limit->failback) ? CAUSE_OVERLOAD : CAUSE_FAULT;
		failback_fail(&limit->failback, failback_share(&limit->failback), 0, input->now);
		return false;
	}
	bool is_proven = count_returned(limit, input);

	if (is_first_cut(limit) &&
	    (limit->cause == CAUSE_FAULT ? is_proven
					 : origin_rps(limit, input->evidence) >
						   limit->usual_rps * (1 - limit->ratio / 2)))
		limit->cause = CAUSE_ENDED;
	return true;
}

/* Returns false while it fails. */
static bool watch_clients_return(struct error_limit *limit, const struct error_limit_input *input)
{
	if (count_returned(limit, input) && has_stepped(limit) && input->evidence->score <= 0 &&
	    limit->phase == LIMIT_UNPROVEN)
		limit->phase = LIMIT_WATCHING;
	if (limit->cause == CAUSE_OVERLOAD && input->evidence->score <= 0 &&
	    origin_rps(limit, input->evidence) * MOST > limit->served_rps)
		limit->cause = CAUSE_ENDED;
	if (!target_relapses(limit, input))
		return true;
	if (input->may_cut && !waits_after_futile_move(limit, input))
		cut_share(limit, input);
	return false;
}

static void judge_limited_target(struct error_limit *limit, const struct error_limit_input *input)
{
	struct failback *failback = &limit->failback;
	bool passes = true;

	if (limit->phase == LIMIT_LEAVING &&
	    (has_stepped(limit) || phase_ms(limit, input) >= error_limit_settle_ms(input->ttl_s))) {
		limit->phase = limit->cause == CAUSE_FAULT ? LIMIT_UNPROVEN : LIMIT_WATCHING;
		limit->returned = (struct attempts){ 0 };
		limit->returned_failures = 0;
		evidence_restart(input->evidence);
	}
	if (limit->phase == LIMIT_LEAVING)
		passes = watch_clients_leave(limit, input);
	else if (failback_share(failback))
		passes = watch_clients_return(limit, input);
	else
		evidence_restart(input->evidence);
	struct failback_pace pace = limit_pace(limit, input->conf, input->ttl_s);

	if (input->is_needed && is_first_cut(limit)) {
		pace.wait_ms = MIN(pace.wait_ms, (int64_t)ERROR_WINDOW_S * MS_PER_S);
		pace.step_ms = MIN(pace.step_ms, (int64_t)ERROR_WINDOW_S * MS_PER_S);
	}
	if (passes)
		failback_pass(failback, &pace, input->now);
	if (failback->state == FAILBACK_IN &&
	    mono_diff_ms(input->now, failback->since) >=
		    (limit->phase == LIMIT_UNPROVEN ? 2 : 1) * error_limit_settle_ms(input->ttl_s))
		limit_end(limit);
}

void error_limit_update(struct error_limit *limit, const struct error_limit_input *input)
{
	if (limit->usual_rps <= 0 && failback_share(&limit->failback)) /* adopted */
		limit->usual_rps = input->evidence->window.load_rps * ALL_PERMILLE /
				   failback_share(&limit->failback);
	if (!error_limit_is_set(limit))
		judge_calm_target(limit, input);
	else if (limit->failback.shed_permille &&
		 (input->verdict.clients_fail_there || input->verdict.kinds_fail_there))
		end_futile_move(limit, input);
	else
		judge_limited_target(limit, input);
}

/* ---- other GTMs, and forecasts ---- */

/* GTMs return clients together: a relapse would otherwise cost each its own failures. */
bool error_limit_merge(struct error_limit *limit, const struct errors_conf *conf,
		       uint32_t shed_permille, bool is_new, mono_t now)
{
	struct failback *failback = &limit->failback;

	if (failback->state == FAILBACK_WAITING && !failback_share(failback) &&
	    shed_permille == ALL_PERMILLE - (unsigned)steps_after_fault[0] &&
	    mono_diff_ms(now, limit->since) >= conf->hold_ms)
		limit->wait_ms = 0;
	if (!is_new || shed_permille <= failback->shed_permille || shed_permille > ALL_PERMILLE)
		return false;
	bool is_overloaded = shed_permille < ALL_PERMILLE - (unsigned)steps_after_fault[1];

	*limit = (struct error_limit){
		.phase = is_overloaded ? LIMIT_WATCHING : LIMIT_UNPROVEN,
		.since = now,
		.cause = is_overloaded ? CAUSE_OVERLOAD : CAUSE_FAULT,
		.ratio = shed_permille / (double)ALL_PERMILLE,
		.first_cut_at = now,
		.wait_ms = conf->hold_ms,
	};
	failback_fail(failback, ALL_PERMILLE - shed_permille, 0, now);
	return true;
}

int64_t error_limit_return_ms(const struct error_limit *limit, const struct errors_conf *conf,
			      uint32_t ttl_s, mono_t now)
{
	const struct failback_pace pace = limit_pace(limit, conf, ttl_s);

	return failback_left_ms(limit->failback, &pace, now);
}

/* Detection allows 3 s for a stall and 2 s for the report. */
struct error_timing error_limit_timing(const struct errors_conf *conf)
{
	return (struct error_timing){
		.detection_ms = 5 * MS_PER_S + CONFIRM_FAILURES_MS,
		.longest_wait_ms = MAX(conf->hold_ms, (int64_t)MAX_RETURN_WAIT_S * MS_PER_S),
		.steps_ms = (int64_t)(ARRAY_LEN(steps_after_fault) - 1) * 2 * conf->step_ms,
	};
}
