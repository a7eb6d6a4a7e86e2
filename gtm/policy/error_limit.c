/* SPDX-License-Identifier: Apache-2.0
 *
 * error_limit: failures do not distinguish an overload from a fault, so the first cut assumes an
 * overload. If the error rate does not fall with the load, the second cut takes all clients. If the
 * peers begin to fail instead, the cut is undone, or reduced to what this region cannot serve.
 */
#include "gtm/policy/error_limit.h"

#include <math.h>

#include "core/base/obj.h"
#include "gtm/policy/failover_failback.h"

enum {
	SHARE_UNIT = 50, /* thousandths; GTMs with slightly different numbers then agree */
	CAREFUL_STEP = 50,
	LARGEST_STEP = 250,
	SMALLEST_TRIAL = 10,
	LARGEST_TRIAL = 50,
	TRIAL_REQUESTS = 20,
	MAX_WEAK_FAILURES = 6,
	WEAK_FAILURES = 2,
	FEW_NETWORKS = 3,
	MAX_HOLDS = 5,
	MAX_FUTILE_DOUBLINGS = 6,
	BALANCE_STEP = 100,
	BALANCE_MS = 5000, /* of measurements before such a step */
};
#define HEADROOM       0.8 /* networks differ in size, so a share is only an estimate of the load */
#define CAREFUL_FACTOR 1.5 /* of the share whose requests succeeded at the last cut */
#define TRIAL_RPS      0.3 /* what the first step of a trial aims for */
#define STEP_BUDGET    0.003 /* of the region's usual requests may fail because of steps */
#define TIGHT_HEADROOM 0.9   /* while capacity is short */
#define MAX_OVERLOAD   0.75  /* a higher error rate is taken for a fault */
#define RISEN_LOAD     1.15
#define EQUAL_RATIOS   0.02
#define CLEAN_RATIO    0.005
#define USUAL_MEMORY_S 60.0

static int kept_permille(const struct error_limit *limit)
{
	return ALL_PERMILLE - limit->shed_permille;
}

struct error_evidence error_limit_evidence(const struct error_rate *rate,
					   const struct error_baseline *baseline)
{
	return (struct error_evidence){
		.requests = (uint32_t)fmin(round(rate->n_requests), UINT32_MAX),
		.failures = rate->counts.all.failures,
		.n_slow = (uint32_t)rate->counts.n_slow,
		.n_networks = (uint32_t)__builtin_popcountll(rate->counts.failed_networks),
		.others_permille = baseline->working.requests >= 1
					   ? (int32_t)lround(ALL_PERMILLE *
							     error_mean_ratio(baseline->working))
					   : -1,
	};
}

/* ---- cuts ---- */

static void lower_kept_share(struct error_limit *limit, const struct error_limit_input *input,
			     double ratio)
{
	double works = limit->cut_from_permille * (1 - ratio);
	bool is_balancing = limit->is_balancing && ratio <= MAX_OVERLOAD;
	double headroom = is_balancing ? TIGHT_HEADROOM : (1 - ratio) * HEADROOM;
	unsigned share = (unsigned)(works * headroom / SHARE_UNIT) * SHARE_UNIT;

	if ((int)share >= kept_permille(limit))
		return;
	/* A trial has too few requests to measure the error rate. */
	limit->ratio = fmax(error_mean_ratio(input->rate->recent), share ? 0 : limit->ratio);
	limit->shed_permille = (uint16_t)(ALL_PERMILLE - share);
	limit->careful_permille = share ? (uint16_t)(works * CAREFUL_FACTOR) : 0;
	limit->cut_to_permille = (uint16_t)share;
	limit->is_on_trial = share == 0;
	limit->is_balancing = is_balancing && share;
	limit->failed_networks = input->rate->counts.failed_networks;
	limit->evidence = error_limit_evidence(input->rate, input->baseline);
}

/* After a failed step, the wait is long enough to keep its failures within the budget. */
static void schedule_return_step(struct error_limit *limit, const struct errors_conf *conf)
{
	double hold_ms = (double)conf->hold_ms;
	double cost_ms = limit->step_failed ? MS_PER_S * limit->step_cost /
						      (STEP_BUDGET * fmax(limit->usual_rps, 1))
					    : 0;

	limit->step_at = mono_add_ms(limit->cut_at,
				     (int64_t)fmin(fmax(cost_ms, hold_ms), MAX_HOLDS * hold_ms));
}

static void begin_cut(struct error_limit *limit, const struct error_limit_input *input)
{
	limit->cut_from_permille = (uint16_t)kept_permille(limit);
	limit->step_failed = limit->is_returning;
	limit->is_returning = false;
	limit->is_settling = true;
	limit->cut_at = input->now;
	schedule_return_step(limit, input->conf);
}

static void cut_share(struct error_limit *limit, const struct error_limit_input *input,
		      bool is_weak)
{
	double ratio = error_mean_ratio(input->rate->recent);
	bool is_no_overload =
		is_weak || limit->is_on_trial ||
		(limit->shed_permille && !limit->is_returning && 2 * ratio > limit->ratio);

	begin_cut(limit, input);
	lower_kept_share(limit, input, is_no_overload && !limit->is_balancing ? 1 : ratio);
}

/* From a change in DNS until the reports show its whole effect. */
static int64_t settle_ms(const struct error_limit_input *input)
{
	return ((int64_t)input->ttl_s + ERROR_WINDOW_S) * MS_PER_S;
}

static void begin_measuring(struct error_limit *limit, mono_t from)
{
	limit->since_step = limit->raw_since_step = (struct error_mean){ 0 };
	limit->peers_since_step = (struct error_mean){ 0 };
	limit->measured_from = from;
}

/* Failures still belong to the share before the cut, and may show that it was too small. */
static void settle_cut(struct error_limit *limit, const struct error_limit_input *input)
{
	if (error_rate_alarms(input->rate, input->conf))
		lower_kept_share(limit, input, error_mean_ratio(input->rate->recent));
	schedule_return_step(limit, input->conf);
	if (mono_diff_ms(input->now, limit->cut_at) < settle_ms(input))
		return;
	limit->is_settling = false;
	begin_measuring(limit, input->now);
	error_rate_restart(input->rate);
}

/* A small share may have a single failing network. That takes the region out only a few times in a
 * row, or one network could keep it out. */
static bool fails_weakly(const struct error_limit *limit, const struct error_rate *rate)
{
	const struct error_ratio now = rate->counts.all;

	if (limit->n_weak_failures >= MAX_WEAK_FAILURES || rate->is_one_path || !now.failures)
		return false;
	if (limit->is_on_trial)
		return 2 * now.failures >= now.requests;
	return __builtin_popcountll(rate->counts.networks) <= FEW_NETWORKS &&
	       limit->raw_since_step.failures >= WEAK_FAILURES &&
	       2 * error_mean_ratio(limit->raw_since_step) > limit->ratio;
}

/* ---- adjusting one site's share ---- */

static unsigned next_share(const struct error_limit *limit, unsigned share)
{
	double trial = ALL_PERMILLE * TRIAL_RPS / fmax(limit->usual_rps, TRIAL_RPS);

	if (share == 0)
		return (unsigned)fmin(fmax(trial, SMALLEST_TRIAL), LARGEST_TRIAL);
	share +=
		share < limit->careful_permille ? CAREFUL_STEP : MIN(share, (unsigned)LARGEST_STEP);
	return MIN(share, (unsigned)ALL_PERMILLE);
}

/* A fault shows with the first new clients, an overload only when all have arrived. */
static int64_t return_step_ms(const struct error_limit *limit, const struct errors_conf *conf,
			      uint32_t ttl_s, unsigned share)
{
	int64_t follow_ms = (int64_t)ttl_s * MS_PER_S / (share < limit->careful_permille ? 1 : 2);

	return MAX(conf->step_ms, follow_ms + ERROR_WINDOW_S * MS_PER_S);
}

/* A slight overload raises no alarm. It shows as more failures than the share of the cut had. */
static bool is_slightly_overloaded(const struct error_limit *limit,
				   const struct error_baseline *baseline)
{
	double expected = fmax(limit->settled_ratio, error_mean_ratio(baseline->working));

	return kept_permille(limit) >= limit->cut_to_permille + CAREFUL_STEP &&
	       kept_permille(limit) < limit->careful_permille + CAREFUL_STEP &&
	       !limit->is_on_trial && limit->since_step.failures >= 1.5 &&
	       error_mean_ratio(limit->since_step) > CLEAN_RATIO + 2 * expected;
}

static void revert_return_step(struct error_limit *limit, const struct error_limit_input *input)
{
	int share = MAX(kept_permille(limit) - 2 * CAREFUL_STEP, (int)limit->cut_to_permille);

	begin_cut(limit, input);
	limit->step_failed = true;
	limit->shed_permille = (uint16_t)(ALL_PERMILLE - share);
}

static void raise_share(struct error_limit *limit, const struct error_limit_input *input)
{
	unsigned share = kept_permille(limit);

	if (share == limit->cut_to_permille)
		limit->settled_ratio = error_mean_ratio(limit->since_step);
	if (limit->is_returning && limit->since_step.requests >= TRIAL_REQUESTS)
		limit->is_on_trial = false;
	share = next_share(limit, share);
	limit->shed_permille = (uint16_t)(ALL_PERMILLE - share);
	limit->is_returning = true;
	begin_measuring(limit, input->now);
	limit->step_cost = 0;
	limit->step_at =
		mono_add_ms(input->now, return_step_ms(limit, input->conf, input->ttl_s, share));
}

int64_t error_limit_return_ms(const struct error_limit *limit, const struct errors_conf *conf,
			      uint32_t ttl_s, mono_t now)
{
	const struct error_limit longest = { .shed_permille = ALL_PERMILLE,
					     .usual_rps = INFINITY,
					     .step_at =
						     mono_add_ms(now, MAX_HOLDS * conf->hold_ms) };

	limit = limit ? limit : &longest;
	if (!limit->shed_permille)
		return 0;
	int64_t ms = mono_diff_ms(mono_max(limit->step_at, now), now);
	for (unsigned share = next_share(limit, kept_permille(limit)); share < ALL_PERMILLE;
	     share = next_share(limit, share))
		ms += return_step_ms(limit, conf, ttl_s, share);
	return ms;
}

/* A few peers with room cannot relieve many full ones, which would pass their clients around. */
static double shortage_ratio(const struct error_baseline *baseline)
{
	double ratio = error_mean_ratio(baseline->failing);
	bool most_are_full = baseline->n_failing > baseline->n_working &&
			     baseline->failing.requests >= 1 && ratio <= MAX_OVERLOAD;

	return fmax(error_baseline_ratio(baseline), most_are_full ? ratio : 0);
}

static void count_since_step(struct error_limit *limit, const struct error_limit_input *input,
			     double elapsed_s)
{
	const struct error_rate *rate = input->rate;

	limit->peers_since_step.requests += elapsed_s;
	limit->peers_since_step.failures += elapsed_s * shortage_ratio(input->baseline);
	limit->since_step.requests += rate->window.requests * elapsed_s / ERROR_WINDOW_S;
	limit->since_step.failures += rate->window.failures * elapsed_s / ERROR_WINDOW_S;
	limit->raw_since_step.requests += rate->load_rps * elapsed_s;
	limit->raw_since_step.failures += rate->failed_rps * elapsed_s;
	limit->step_cost += rate->failed_rps * elapsed_s;
}

/* ---- when the peers fail too ---- */

/* Most requests are served when no region has room left. A region therefore takes clients back
 * while it fails less than its peers, and otherwise nobody moves. */
static void balance_share(struct error_limit *limit, const struct error_limit_input *input)
{
	double own = error_mean_ratio(limit->since_step),
	       peers = error_mean_ratio(limit->peers_since_step);
	int64_t measured_ms = mono_diff_ms(input->now, limit->measured_from);
	int share = kept_permille(limit);

	if (measured_ms < 0) {
		begin_measuring(limit, limit->measured_from);
		return;
	}
	if (measured_ms >= BALANCE_MS && 8 * own < peers)
		share = MAX(share + BALANCE_STEP,
			    (int)(limit->cut_from_permille * (1 - limit->ratio)));
	else if (measured_ms < input->conf->hold_ms)
		return;
	else if (own < peers + EQUAL_RATIOS)
		share += CAREFUL_STEP;
	limit->shed_permille = (uint16_t)(ALL_PERMILLE - MIN(share, (int)ALL_PERMILLE));
	limit->cut_to_permille = (uint16_t)kept_permille(limit);
	begin_measuring(limit, mono_add_ms(input->now, settle_ms(input)));
	limit->step_at = limit->measured_from;
}

/* True if clients gain little from the error rate `ratio` in place of `than`. */
static bool is_about_as_bad(double ratio, double than)
{
	return 2 * ratio > than && 1 - ratio <= 1.5 * (1 - than) + 0.05;
}

static bool peers_fail(const struct error_limit_input *input)
{
	return 100 * error_baseline_ratio(input->baseline) > input->conf->threshold_pct;
}

/* Networks that keep failing at a working peer say nothing about a trial here. */
static void watch_peers(struct error_limit *limit, const struct error_limit_input *input)
{
	limit->followed_ms =
		input->baseline->has_same_clients ? limit->followed_ms + input->elapsed_ms : 0;
	limit->suspect_networks |= input->baseline->suspect_networks;
	if (__builtin_popcountll(limit->suspect_networks) > ERROR_FEW_NETWORKS)
		limit->suspect_networks = 0;
	if (100 * shortage_ratio(input->baseline) > input->conf->threshold_pct)
		limit->peers_fail_until = mono_add_ms(input->now, input->conf->hold_ms / 2);
}

/* Decides between an overload, which the cut has relieved, and failures that moving cannot help. */
static bool cut_is_futile(struct error_limit *limit, const struct error_limit_input *input)
{

	if (limit->followed_ms > ERROR_CONFIRM_MS)
		return true;
	if (!peers_fail(input) || (limit->is_settling && kept_permille(limit)))
		return false;
	limit->is_balancing |=
		limit->cut_to_permille && 2 * error_mean_ratio(input->rate->window) < limit->ratio;
	return !limit->is_balancing &&
	       is_about_as_bad(error_baseline_ratio(input->baseline), limit->ratio);
}

/* Without the wait, the same cut would follow as soon as the peers have recovered. */
static void undo_cut(struct error_limit *limit, const struct error_limit_input *input)
{
	struct futile_cut *futile = &limit->futile;
	bool is_repeat = futile->n && mono_diff_ms(input->now, futile->retry_at) <
					      MAX_HOLDS * input->conf->hold_ms;

	limit->shed_permille = 0;
	if (limit->is_returning || limit->step_failed)
		return; /* the peers had served these clients for a while */
	futile->n = is_repeat ? MIN(futile->n + 1, (unsigned)MAX_FUTILE_DOUBLINGS) : 1;
	futile->ratio = limit->ratio;
	futile->undone_at = input->now;
	futile->retry_at = mono_add_ms(input->now, input->conf->hold_ms << futile->n);
}

/* The wait ends if the peers fail even without the moved clients, or if the failures here end. */
static bool waits_after_undo(struct futile_cut *futile, const struct error_limit_input *input)
{
	if (!futile->n || !mono_before(input->now, futile->retry_at))
		return false;
	if (mono_diff_ms(input->now, futile->undone_at) >
		    2 * settle_ms(input) + ERROR_DETECTION_MS &&
	    (input->rate->score <= 0 ||
	     is_about_as_bad(error_baseline_ratio(input->baseline), futile->ratio)))
		futile->n = 0;
	return futile->n && is_about_as_bad(futile->ratio, error_mean_ratio(input->rate->history));
}

/* ---- a step ---- */

/* With a smaller share, one edge has too few requests for an ejection. */
static bool blames_edges(const struct error_limit *limit, const struct error_limit_input *input)
{
	return input->awaits_ejection && kept_permille(limit) >= LARGEST_STEP;
}

static void adjust_error_limit(struct error_limit *limit, const struct error_limit_input *input)
{
	bool is_blameless = !(input->rate->counts.failed_networks & ~limit->suspect_networks) ||
			    blames_edges(limit, input);

	if (limit->is_settling) {
		settle_cut(limit, input);
	} else if (limit->is_balancing && mono_before(input->now, limit->peers_fail_until) &&
		   error_mean_ratio(input->rate->history) <= MAX_OVERLOAD) {
		balance_share(limit, input);
	} else if (!is_blameless && error_rate_alarms(input->rate, input->conf)) {
		limit->n_weak_failures = 0;
		cut_share(limit, input, false);
	} else if (!is_blameless && fails_weakly(limit, input->rate)) {
		/* Failures that no step has caused may be any client's, and weigh more. */
		limit->n_weak_failures += limit->is_returning ? 1 : MAX_WEAK_FAILURES / 2;
		cut_share(limit, input, true);
	} else if (is_slightly_overloaded(limit, input->baseline)) {
		revert_return_step(limit, input);
	} else if (!mono_before(input->now, limit->step_at)) {
		raise_share(limit, input);
	}
}

/* True if the failures began with the clients of a peer that is out. */
static bool is_overloaded_by_failover(const struct error_limit_input *input)
{
	const struct error_rate *rate = input->rate;

	return input->baseline->n_out && rate->load_rps > RISEN_LOAD * rate->mean_rps &&
	       error_mean_ratio(rate->window) <= MAX_OVERLOAD;
}

/* Peers that are overloaded or returning are still better than a region that serves nothing. */
static bool is_worst_by_far(const struct error_limit_input *input)
{
	const struct error_mean peers = input->baseline->failing;
	double ratio = error_mean_ratio(input->rate->recent);

	return !input->baseline->n_working &&
	       peers.requests - peers.failures >= TRIAL_REQUESTS / 4.0 && ratio > MAX_OVERLOAD &&
	       2 * error_mean_ratio(peers) < ratio;
}

bool error_limit_is_undecided(const struct error_limit_input *input)
{
	enum { SLOW_CONFIRM_MS = 8000 }; /* a quiet peer needs longer to notice the same slowdown */
	const struct error_rate *rate = input->rate;

	return input->awaits_ejection || (2 * rate->counts.n_slow > rate->counts.all.failures &&
					  rate->score_ms < SLOW_CONFIRM_MS);
}

void error_limit_update(struct error_limit *limit, const struct error_limit_input *input)
{
	const struct error_rate *rate = input->rate;
	double elapsed_s = (double)input->elapsed_ms / MS_PER_S;

	watch_peers(limit, input);
	if (limit->shed_permille && cut_is_futile(limit, input))
		undo_cut(limit, input);
	if (limit->shed_permille) {
		limit->usual_rps = fmax(limit->usual_rps, rate->load_rps);
		if (limit->is_balancing || !blames_edges(limit, input))
			count_since_step(limit, input, elapsed_s);
		adjust_error_limit(limit, input);
		return;
	}
	*limit = (struct error_limit){
		.usual_rps =
			fmax(limit->usual_rps * exp(-elapsed_s / USUAL_MEMORY_S), rate->load_rps),
		.futile = limit->futile,
	};
	if (waits_after_undo(&limit->futile, input) || !input->may_begin ||
	    !error_rate_alarms(rate, input->conf))
		return;
	if (error_limit_is_undecided(input))
		return;
	bool is_overloaded = is_overloaded_by_failover(input);
	if (error_baseline_is_better(input->baseline, rate, is_overloaded) ||
	    is_worst_by_far(input)) {
		limit->is_balancing = is_overloaded;
		cut_share(limit, input, false);
	}
}

bool error_limit_merge(struct error_limit *limit, const struct errors_conf *conf,
		       uint32_t shed_permille, bool is_new, mono_t now)
{
	/* Edges may be forwarding all requests on the other GTM's behalf, so a trial proves
	 * nothing. */
	if (shed_permille == ALL_PERMILLE && limit->is_on_trial && limit->is_returning &&
	    mono_diff_ms(now, limit->cut_at) < (MAX_HOLDS + 1) * conf->hold_ms)
		limit->step_at = mono_max(limit->step_at, mono_add_ms(now, conf->step_ms));
	if (!is_new || shed_permille <= limit->shed_permille || shed_permille > ALL_PERMILLE)
		return false;
	*limit = (struct error_limit){
		.shed_permille = (uint16_t)shed_permille,
		.cut_to_permille = (uint16_t)(ALL_PERMILLE - shed_permille),
		.is_on_trial = shed_permille >= ALL_PERMILLE - LARGEST_TRIAL,
		.ratio = shed_permille / (double)ALL_PERMILLE,
		.careful_permille = shed_permille < ALL_PERMILLE - LARGEST_TRIAL ? ALL_PERMILLE : 0,
		.cut_at = now,
		.measured_from = now,
		.step_at = mono_add_ms(now, conf->hold_ms),
	};
	return true;
}
