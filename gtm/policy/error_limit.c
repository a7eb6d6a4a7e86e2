/* SPDX-License-Identifier: Apache-2.0
 *
 * error_limit: failures do not distinguish an overload from a fault, so the first cut assumes an
 * overload. If the error rate does not fall with the load, the second cut takes all clients.
 */
#include "gtm/policy/error_limit.h"

#include <math.h>
#include <stdio.h>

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
};
#define HEADROOM       0.8 /* networks differ in size, so a share is only an estimate of the load */
#define CAREFUL_FACTOR 1.5 /* of the share whose requests succeeded at the last cut */
#define TRIAL_RPS      0.3 /* what the first step of a trial aims for */
#define STEP_BUDGET    0.003 /* of the region's usual requests may fail because of steps */
#define CLEAN_RATIO    0.005
#define USUAL_MEMORY_S 60.0

static int kept_permille(const struct error_limit *limit)
{
	return ALL_PERMILLE - limit->shed_permille;
}

struct error_evidence error_evidence_of(const struct error_rate *rate,
					const struct error_baseline *baseline)
{
	return (struct error_evidence){
		.requests = (uint32_t)fmin(round(rate->n_requests), UINT32_MAX),
		.failures = rate->counts.all.failures,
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
	unsigned share = (unsigned)(works * (1 - ratio) * HEADROOM / SHARE_UNIT) * SHARE_UNIT;

	if ((int)share >= kept_permille(limit))
		return;
	limit->shed_permille = (uint16_t)(ALL_PERMILLE - share);
	limit->careful_permille = share ? (uint16_t)(works * CAREFUL_FACTOR) : 0;
	limit->cut_to_permille = (uint16_t)share;
	limit->is_on_trial = share == 0;
	limit->ratio = error_mean_ratio(input->rate->recent);
	limit->evidence = error_evidence_of(input->rate, input->baseline);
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
	lower_kept_share(limit, input, is_no_overload ? 1 : ratio);
}

/* Failures still belong to the share before the cut, and may show that it was too small. */
static void settle_cut(struct error_limit *limit, const struct error_limit_input *input)
{
	int64_t settle_ms = ((int64_t)input->ttl_s + ERROR_WINDOW_S) * MS_PER_S;

	if (error_rate_alarms(input->rate, input->conf))
		lower_kept_share(limit, input, error_mean_ratio(input->rate->recent));
	schedule_return_step(limit, input->conf);
	if (mono_diff_ms(input->now, limit->cut_at) < settle_ms)
		return;
	limit->is_settling = false;
	limit->since_step = limit->raw_since_step = (struct error_mean){ 0 };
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

/* ---- steps ---- */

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
	limit->since_step = limit->raw_since_step = (struct error_mean){ 0 };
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

static void count_since_step(struct error_limit *limit, const struct error_rate *rate,
			     double elapsed_s)
{
	limit->since_step.requests += rate->window.requests * elapsed_s / ERROR_WINDOW_S;
	limit->since_step.failures += rate->window.failures * elapsed_s / ERROR_WINDOW_S;
	limit->raw_since_step.requests += rate->load_rps * elapsed_s;
	limit->raw_since_step.failures += rate->failed_rps * elapsed_s;
	limit->step_cost += rate->failed_rps * elapsed_s;
}

static void adjust_error_limit(struct error_limit *limit, const struct error_limit_input *input)
{
	if (limit->is_settling) {
		settle_cut(limit, input);
	} else if (error_rate_alarms(input->rate, input->conf)) {
		limit->n_weak_failures = 0;
		cut_share(limit, input, false);
	} else if (fails_weakly(limit, input->rate)) {
		/* Failures that no step has caused may be any client's, and weigh more. */
		limit->n_weak_failures += limit->is_returning ? 1 : MAX_WEAK_FAILURES / 2;
		cut_share(limit, input, true);
	} else if (is_slightly_overloaded(limit, input->baseline)) {
		revert_return_step(limit, input);
	} else if (!mono_before(input->now, limit->step_at)) {
		raise_share(limit, input);
	}
}

void error_limit_update(struct error_limit *limit, const struct error_limit_input *input)
{
	const struct error_rate *rate = input->rate;
	double elapsed_s = (double)input->elapsed_ms / MS_PER_S;

	if (limit->shed_permille &&
	    !error_baseline_fails(input->baseline, input->conf, limit->ratio)) {
		limit->usual_rps = fmax(limit->usual_rps, rate->load_rps);
		count_since_step(limit, rate, elapsed_s);
		adjust_error_limit(limit, input);
		return;
	}
	*limit = (struct error_limit){ .usual_rps = fmax(limit->usual_rps *
								 exp(-elapsed_s / USUAL_MEMORY_S),
							 rate->load_rps) };
	if (error_rate_alarms(rate, input->conf) && !input->is_over_capacity &&
	    error_baseline_is_better(input->baseline, rate))
		cut_share(limit, input, false);
}

void error_limit_adopt(struct error_limit *limit, const struct errors_conf *conf,
		       uint16_t shed_permille, mono_t now)
{
	*limit = (struct error_limit){
		.shed_permille = shed_permille,
		.cut_to_permille = ALL_PERMILLE - shed_permille,
		.is_on_trial = shed_permille >= ALL_PERMILLE - LARGEST_TRIAL,
		.ratio = shed_permille / (double)ALL_PERMILLE,
		.careful_permille = shed_permille < ALL_PERMILLE - LARGEST_TRIAL ? ALL_PERMILLE : 0,
		.step_at = mono_add_ms(now, conf->hold_ms),
	};
}

/* ---- status as text and JSON ---- */

static const struct {
	const char *name, *reason;
} states[] = {
	[ERRORS_FEW] = { "below-threshold", "too few requests fail, or not for long enough" },
	[ERRORS_ONE_NETWORK] = { "one-network", "the failures come from a single client network" },
	[ERRORS_ONE_PATH] = { "one-path", "one path fails while other requests succeed" },
	[ERRORS_EVERYWHERE] = { "no-better-region",
				"no other region has a clearly lower error rate" },
	[ERRORS_OVER_CAPACITY] = { "over-capacity",
				   "it is over its capacity, and spillover relieves it" },
	[ERRORS_LIMITED] = { "limited", NULL },
	[ERRORS_RETURNING] = { "returning", NULL },
};

static void format_error_evidence(const struct error_status *status, char *text, size_t max)
{
	const struct error_evidence *evidence = &status->evidence;
	char others[64] = "";

	if (evidence->others_permille >= 0)
		snprintf(others, sizeof(others), ", against %.1f%% in other regions",
			 evidence->others_permille / 10.0);
	else if (status->shed_permille)
		snprintf(others, sizeof(others), ", while other regions were idle");
	if (!evidence->requests)
		snprintf(text, max, "requests failed before this GTM started");
	else
		snprintf(text, max,
			 "%.0f%% of requests failed (%u of %u sampled in %d s, from %u client "
			 "network%s)%s",
			 100.0 * evidence->failures / evidence->requests, evidence->failures,
			 evidence->requests, ERROR_WINDOW_S, evidence->n_networks,
			 evidence->n_networks == 1 ? "" : "s", others);
}

const char *error_status_text(const struct error_status *status, char text[ERROR_TEXT_MAX])
{
	char numbers[ERROR_TEXT_MAX / 2];

	MUST(status->state != ERRORS_NONE);
	format_error_evidence(status, numbers, sizeof(numbers));
	if (states[status->state].reason)
		snprintf(text, ERROR_TEXT_MAX, "%s; no client is moved: %s", numbers,
			 states[status->state].reason);
	else
		snprintf(text, ERROR_TEXT_MAX, "%s; %s %d%% of its clients%s", numbers,
			 status->state == ERRORS_RETURNING ? "returning in steps, now at"
							   : "it keeps",
			 (ALL_PERMILLE - status->shed_permille) / 10,
			 status->is_capped ? ", the least that steering.errors.max_capacity allows"
					   : "");
	return text;
}

json_t *error_status_to_json(const struct error_status *status)
{
	const struct error_evidence *evidence = &status->evidence;

	if (status->state == ERRORS_NONE)
		return NULL;
	return json_pack("{s:s, s:i, s:I, s:I, s:i, s:o}", "state", states[status->state].name,
			 "keeps_pct", (ALL_PERMILLE - status->shed_permille) / 10, "requests",
			 (json_int_t)evidence->requests, "failures", (json_int_t)evidence->failures,
			 "networks", (int)evidence->n_networks, "other_regions_pct",
			 evidence->others_permille < 0
				 ? json_null()
				 : json_real(evidence->others_permille / 10.0));
}
