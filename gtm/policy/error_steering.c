/* SPDX-License-Identifier: Apache-2.0
 *
 * error_steering: steering by error rate. Compares each site's error report with the service's
 * other regions, and lowers the share of clients that health and operators allow.
 *
 * Failures do not distinguish an overload from a fault, so the first cut assumes an overload. If
 * the error rate does not fall with the load, the second cut takes all clients.
 */
#include "gtm/policy/error_steering.h"

#include <math.h>
#include <stdio.h>

#include "core/base/obj.h"
#include "gtm/policy/failover_failback.h"
#include "gtm/policy/planner_priv.h"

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

struct error_limit_input {
	const struct errors_conf *conf;
	struct error_rate *rate;
	const struct error_baseline *baseline;
	bool is_over_capacity; /* enough to explain its failures; spillover relieves it */
	uint32_t ttl_s;
	mono_t now;
	int64_t elapsed_ms;
};

static int kept_permille(const struct error_limit *limit)
{
	return ALL_PERMILLE - limit->shed_permille;
}

static struct error_evidence error_evidence_of(const struct error_rate *rate,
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

static void error_limit_update(struct error_limit *limit, const struct error_limit_input *input)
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

/* Continues from the share that another GTM, or this one before its restart, had reached. */
static void error_limit_adopt(struct error_limit *limit, const struct errors_conf *conf,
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

/* ---- comparing regions ---- */

enum { ADOPT_MS = 10 * MS_PER_S };
#define FORWARD_ABOVE 1.25 /* of the load that the share is meant to bring */
#define FULL_FROM     0.8  /* of its capacity, a region may begin to fail from load */

struct errors_step {
	struct planner *planner;
	const struct error_report *reports; /* one for each region */
	mono_t now;
	int64_t elapsed_ms;
};

static bool site_is_up(const struct planner_service *service, size_t region)
{
	return service->spill.sites[region].ceiling_permille > 0;
}

static void measure_error_rate(const struct errors_step *step, struct planner_service *service,
			       size_t region)
{
	struct planner_site *site = &service->sites[region];
	const struct error_report *report = &step->reports[region];
	const struct error_counts *counts =
		report->n_rows ? error_report_find(report, service->key) : NULL;

	/* A region that was down returns by slow start, and with a clean record. The errors of a
	 * region's edges are not those of its endpoints. */
	if ((!site_is_up(service, region) && site->finding != FINDING_UNKNOWN) ||
	    planner_endpoints(service, region) ||
	    !step->planner->conf->rules->errors.max_capacity_pct) {
		site->error_rate = (struct error_rate){ 0 };
		site->errors = (struct error_limit){ 0 };
		return;
	}
	site->error_rate.is_measured = counts || (report->is_present && !report->is_truncated);
	if (site->error_rate.is_measured)
		error_rate_update(&site->error_rate, &step->planner->conf->rules->errors, counts,
				  site->signals.edges.usage.load_rps, step->elapsed_ms);
}

static struct error_baseline error_baseline_for(const struct planner_service *service,
						size_t region)
{
	struct error_baseline baseline = { 0 };
	const struct planner_site *site = &service->sites[region];

	if (!site->errors.shed_permille && !site->error_rate.counts.all.failures)
		return baseline;
	for (size_t i = 0; i < service->spill.n_sites; i++) {
		if (i != region && site_is_up(service, i))
			error_baseline_add(&baseline, &site->error_rate,
					   &service->sites[i].error_rate,
					   service->sites[i].errors.shed_permille);
	}
	return baseline;
}

static bool is_over_capacity(const struct planner *planner, const struct planner_service *service,
			     size_t region)
{
	const struct usage *its = &service->spill.sites[region].usage,
			   *total = &planner->usages[region];
	double full = fmax(its->load_rps / fmax(its->capacity_rps, 1),
			   total->load_rps / fmax(total->capacity_rps, 1));

	return service->conf->lead->policy != STEER_ALL &&
	       100 * full > planner->conf->rules->room.high_pct &&
	       error_mean_ratio(service->sites[region].error_rate.recent) <
		       1 - FULL_FROM / 2 / full;
}

static enum error_state error_state_of(const struct error_limit *limit,
				       const struct error_limit_input *input)
{
	const struct error_rate *rate = input->rate;
	const struct error_ratio all = rate->counts.all;

	if (limit->shed_permille)
		return limit->is_returning ? ERRORS_RETURNING : ERRORS_LIMITED;
	if (error_rate_alarms(rate, input->conf))
		return input->is_over_capacity ? ERRORS_OVER_CAPACITY : ERRORS_EVERYWHERE;
	if (!all.failures || !rate->is_measured)
		return ERRORS_NONE;
	if (rate->score > 0 ||
	    100.0 * all.failures <= (double)all.requests * input->conf->threshold_pct)
		return ERRORS_FEW;
	return rate->is_one_path && __builtin_popcountll(rate->counts.failed_networks) > 1
		       ? ERRORS_ONE_PATH
		       : ERRORS_ONE_NETWORK;
}

static void decide_error_limit(const struct errors_step *step, struct planner_service *service,
			       size_t region)
{
	struct planner_site *site = &service->sites[region];
	const struct error_baseline baseline = error_baseline_for(service, region);
	const struct error_limit_input input = {
		.conf = &step->planner->conf->rules->errors,
		.rate = &site->error_rate,
		.baseline = &baseline,
		.is_over_capacity = is_over_capacity(step->planner, service, region),
		.ttl_s = service->conf->lead->ttl_s,
		.now = step->now,
		.elapsed_ms = step->elapsed_ms,
	};

	if (site->error_rate.is_measured || site->errors.shed_permille)
		error_limit_update(&site->errors, &input);
	site->error_status = (struct error_status){
		.state = error_state_of(&site->errors, &input),
		.is_on_trial = site->errors.shed_permille && site->errors.is_on_trial,
	};
	if (site->error_status.state != ERRORS_NONE)
		site->error_status.evidence = site->errors.shed_permille
						      ? site->errors.evidence
						      : error_evidence_of(input.rate, &baseline);
}

/* ---- the cap ---- */

static unsigned wanted_shed(const struct planner_site *site)
{
	return site->override.is_forced_up ? 0 : site->errors.shed_permille;
}

/* The factor by which the regions' cuts fit the cap. Capacity is in requests a second if all
 * regions state one, and else in edges. */
static double fit_to_cap(const struct planner *planner, const struct planner_service *service)
{
	struct {
		double all, shed;
	} rps = { 0 }, edges = { 0 };

	for (size_t i = 0; i < service->spill.n_sites; i++) {
		const struct planner_site *site = &service->sites[i];
		double up = service->spill.sites[i].ceiling_permille / (double)ALL_PERMILLE;
		double shed = up * wanted_shed(site) / ALL_PERMILLE;
		double capacity_rps = service->spill.sites[i].usage.capacity_rps;
		double n_edges =
			site->signals.has_static
				? fmax(1, (double)planner->conf->regions[i].n_static_addresses)
				: site->signals.edges.n_works;

		rps.all += up > 0 && capacity_rps >= NO_LIMIT_RPS ? INFINITY : up * capacity_rps;
		rps.shed += shed * capacity_rps;
		edges.all += up * n_edges;
		edges.shed += shed * n_edges;
	}
	double shed = isinf(rps.all) ? edges.shed / fmax(edges.all, 1e-3)
				     : rps.shed / fmax(rps.all, 1e-3);
	double most = planner->conf->rules->errors.max_capacity_pct / 100.0;
	return shed > most ? most / shed : 1;
}

/* The share to forward: the traffic that still arrives above the intended load. */
static uint8_t forward_of(const struct planner_site *site)
{
	double share = 1 - site->error_status.shed_permille / (double)ALL_PERMILLE;
	double meant_rps = share * site->errors.usual_rps;

	if (share <= 0)
		return RESCUE_FORWARD_ALL;
	if (share >= 1 || site->error_rate.load_rps <= FORWARD_ABOVE * meant_rps)
		return 0;
	return (uint8_t)fmin(RESCUE_FORWARD_ALL * (1 - meant_rps / site->error_rate.load_rps),
			     RESCUE_FORWARD_ALL - 1);
}

/* The regions that must stay up: the clients of a geofence would get SERVFAIL for every query,
 * which is worse than any error rate. */
static region_set last_fenced_regions(const struct planner *planner,
				      const struct planner_service *service)
{
	const struct steer_conf *conf = planner->conf;
	region_set emptied = 0, up = 0, last = 0;

	for (size_t i = 0; i < service->spill.n_sites; i++) {
		if (wanted_shed(&service->sites[i]) == ALL_PERMILLE)
			emptied |= region_bit(i);
		else if (service->spill.sites[i].ceiling_permille)
			up |= region_bit(i);
	}
	for (size_t i = 0; emptied && i < conf->n_names; i++) {
		if (strcmp(conf->names[i].service, service->conf->name) == 0)
			last |= steer_name_fences_down(&conf->names[i], up);
	}
	return last;
}

static void apply_error_limits(struct planner *planner, struct planner_service *service)
{
	enum { LEAST_KEPT_PERMILLE = 10 };
	double factor = fit_to_cap(planner, service);
	region_set last = last_fenced_regions(planner, service);

	for (size_t i = 0; i < service->spill.n_sites; i++) {
		struct planner_site *site = &service->sites[i];
		uint16_t *ceiling = &service->spill.sites[i].ceiling_permille;
		unsigned shed = (unsigned)(factor * wanted_shed(site)) / 10 * 10;

		if (last & region_bit(i))
			shed = MIN(shed, (unsigned)ALL_PERMILLE - LEAST_KEPT_PERMILLE);
		site->error_status.shed_permille = (uint16_t)shed;
		site->error_status.is_capped = factor < 1 && wanted_shed(site);
		*ceiling = (uint16_t)MIN(*ceiling, ALL_PERMILLE - shed);
		uint8_t forward = forward_of(site);
		planner->has_new_forward |= forward != site->forward;
		site->forward = forward;
	}
}

/* ---- the planner's stage ---- */

/* A report that has stopped changing would count again in every step. */
static bool has_fresh_report(const struct view_member *edge)
{
	return member_is_known_live(edge) && edge->staleness == REPORT_FRESH;
}

static void gather_error_reports(const struct planner *planner, const struct view *view,
				 struct error_report *reports)
{
	for (size_t i = 0; view && i < view->n_members; i++) {
		const struct view_member *edge = &view->members[i];
		uint8_t region =
			edge->errors && has_fresh_report(edge)
				? baseline_region(planner->conf->baseline, span_str(edge->region))
				: NO_REGION;

		if (region != NO_REGION && planner->partition.regions[region].state == CONTACT_LIVE)
			error_report_add(&reports[region], edge->errors);
	}
}

int planner_limit_errors(struct planner *planner, const struct view *view, mono_t now)
{
	size_t n_regions = planner->conf->n_regions;
	CLEANUP(free_drop) struct error_report *reports = calloc(n_regions + 1, sizeof(*reports));
	/* After a pause, the latest reports do not cover all of the elapsed time. */
	const struct errors_step step = { planner, reports, now,
					  MIN(mono_diff_ms(now, planner->errors_at),
					      (int64_t)ERROR_WINDOW_S * MS_PER_S / 2) };

	if (!reports)
		return err_new(-ENOMEM);
	gather_error_reports(planner, view, reports);
	planner->errors_at = now;
	EACH_ACTIVE_SERVICE (planner, service) {
		if (!service->conf->lead)
			continue;
		for (size_t i = 0; i < n_regions; i++)
			measure_error_rate(&step, service, i);
		for (size_t i = 0; i < n_regions && !planner->partition.is_cut_off; i++)
			decide_error_limit(&step, service, i);
		apply_error_limits(planner, service);
	}
	return 0;
}

void planner_adopt_errors(struct planner *planner, struct planner_site *site,
			  uint32_t shed_permille, mono_t now)
{
	if (shed_permille > site->errors.shed_permille && shed_permille <= ALL_PERMILLE &&
	    mono_diff_ms(now, planner->started_at) < ADOPT_MS) {
		planner->activates_all = true;
		error_limit_adopt(&site->errors, &planner->conf->rules->errors,
				  (uint16_t)shed_permille, now);
	}
}
