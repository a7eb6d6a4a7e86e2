/* SPDX-License-Identifier: Apache-2.0
 *
 * planner_errors: steering by error rate. Compares each site's error report with the service's
 * other regions, and lowers the share of clients that health and operators allow.
 */
#include "gtm/policy/planner_priv.h"

#include <math.h>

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
		report->n_rows ? error_report_find(report, error_service_key(service->conf->name))
			       : NULL;

	/* A region that was down returns by slow start, and with a clean record. */
	if ((!site_is_up(service, region) && site->finding != FINDING_UNKNOWN) ||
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
		double n_edges = site->signals.has_static
					 ? (double)planner->conf->regions[i].n_static_addresses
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

static void apply_error_limits(struct planner *planner, struct planner_service *service)
{
	double factor = fit_to_cap(planner, service);

	for (size_t i = 0; i < service->spill.n_sites; i++) {
		struct planner_site *site = &service->sites[i];
		uint16_t *ceiling = &service->spill.sites[i].ceiling_permille;
		unsigned shed = (unsigned)(factor * wanted_shed(site)) / 10 * 10;

		site->error_status.shed_permille = (uint16_t)shed;
		site->error_status.is_capped = factor < 1 && wanted_shed(site);
		*ceiling = (uint16_t)MIN(*ceiling, ALL_PERMILLE - shed);
		uint8_t forward = forward_of(site);
		planner->has_new_forward |= forward != site->forward;
		site->forward = forward;
	}
}

/* ---- a step ---- */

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
	EACH_SERVICE (planner, service) {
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
	    mono_diff_ms(now, planner->started_at) < ADOPT_MS)
		error_limit_adopt(&site->errors, &planner->conf->rules->errors,
				  (uint16_t)shed_permille, now);
}
