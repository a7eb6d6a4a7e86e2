/* SPDX-License-Identifier: Apache-2.0
 *
 * error_steering: the planner's stage for failed and slow requests. It judges each site's edges,
 * then compares the rest of the site with the service's other regions, and lowers the share of
 * clients that health and operators allow.
 */
#include "gtm/policy/planner_priv.h"

#include <math.h>

#include "core/base/obj.h"

enum { ADOPT_MS = 10 * MS_PER_S };
#define FORWARD_ABOVE 1.25 /* of the load that the share is meant to bring */
#define FULL_FROM     0.8  /* of its capacity, a region may begin to fail from load */

/* The edges of one region that report failures. In a large region, one has the total. */
struct region_reports {
	bool is_present, is_truncated;
	size_t n;
	const struct view_member *edges[4 * ERROR_MAX_EDGES];
};

struct errors_step {
	struct planner *planner;
	const struct region_reports *reports; /* one for each region */
	mono_t now;
	int64_t elapsed_ms;
};

/* ---- comparing regions ---- */

static bool site_is_up(const struct planner_service *service, size_t region)
{
	return service->spill.sites[region]->ceiling_permille > 0;
}

static struct error_baseline error_baseline_for(const struct planner_service *service,
						size_t region)
{
	const struct planner_site *site = service->sites[region];
	struct error_baseline baseline = { .moved_networks = site->errors.failed_networks };

	if (!site->errors.shed_permille && !site->error_rate.counts.all.failures)
		return baseline;
	for (size_t i = 0; i < service->spill.n_sites; i++) {
		const struct planner_site *other = service->sites[i];

		if (i == region || !(service->known & region_bit(i)))
			continue;
		baseline.n_out += service->spill.sites[i]->ceiling_permille < ALL_PERMILLE ||
				  (other->errors.shed_permille && !other->errors.cut_to_permille);
		if (site_is_up(service, i))
			error_baseline_add(&baseline, &site->error_rate, &other->error_rate,
					   other->errors.shed_permille);
	}
	return baseline;
}

static bool is_over_capacity(const struct planner *planner, const struct planner_service *service,
			     size_t region)
{
	const struct usage *its = &service->spill.sites[region]->usage,
			   *total = &planner->usages[region];
	double full = fmax(its->load_rps / fmax(its->capacity_rps, 1),
			   total->load_rps / fmax(total->capacity_rps, 1));

	return steer_name_can_spill(service->conf->lead) &&
	       100 * full > planner->conf->rules->room.high_pct &&
	       error_mean_ratio(service->sites[region]->error_rate.recent) <
		       1 - FULL_FROM / 2 / full;
}

static enum error_state error_state_of(const struct error_limit *limit,
				       const struct error_limit_input *input)
{
	const struct error_rate *rate = input->rate;
	const struct error_ratio all = rate->counts.all;

	if (limit->shed_permille)
		return limit->is_returning ? ERRORS_RETURNING : ERRORS_LIMITED;
	if (error_rate_alarms(rate, input->conf) && !error_limit_is_undecided(input))
		return input->may_begin ? ERRORS_EVERYWHERE : ERRORS_OVER_CAPACITY;
	if (!all.failures || !rate->is_measured)
		return ERRORS_NONE;
	if (rate->score > 0 ||
	    100.0 * all.failures <= (double)all.requests * input->conf->threshold_pct)
		return ERRORS_FEW;
	return rate->is_one_path && __builtin_popcountll(rate->counts.failed_networks) > 1
		       ? ERRORS_ONE_PATH
		       : ERRORS_ONE_NETWORK;
}

static struct error_limit_input site_limit_input(const struct errors_step *step,
						 struct planner_service *service, size_t region,
						 const struct error_baseline *baseline)
{
	return (struct error_limit_input){
		.conf = &step->planner->conf->rules->errors,
		.rate = &service->sites[region]->error_rate,
		.baseline = baseline,
		.may_begin = !is_over_capacity(step->planner, service, region),
		.ttl_s = service->conf->lead->ttl_s,
		.now = step->now,
		.elapsed_ms = step->elapsed_ms,
	};
}

static void decide_error_limit(const struct errors_step *step, struct planner_service *service,
			       size_t region, bool awaits_ejection)
{
	struct planner_site *site = service->sites[region];
	struct error_status *status = &site->error_status;
	const struct error_baseline baseline = error_baseline_for(service, region);
	struct error_limit_input input = site_limit_input(step, service, region, &baseline);

	input.awaits_ejection = awaits_ejection;
	if (site->error_rate.is_measured || site->errors.shed_permille)
		error_limit_update(&site->errors, &input);
	status->state = error_state_of(&site->errors, &input);
	status->evidence =
		site->errors.shed_permille ? site->errors.evidence : (struct error_evidence){ 0 };
	if (status->state != ERRORS_NONE && !site->errors.shed_permille)
		status->evidence = error_limit_evidence(input.rate, &baseline);
}

/* ---- measuring a site, edge by edge ---- */

/* An edge's last errors may still be reported after it has left DNS. They are not the region's. */
static void collect_service_rows(const struct region_reports *reports, const struct edge_set *edges,
				 const struct planner_service *service,
				 struct error_report *ret_report)
{
	ret_report->n_rows = 0;
	for (size_t i = 0; i < reports->n; i++) {
		const struct view_member *edge = reports->edges[i];

		for (size_t k = 0; k < edge->errors->n_rows; k++) {
			if (edge->errors->rows[k].service != service->key)
				continue;
			struct error_counts row = edge->errors->rows[k];
			row.edge = edge->load_is_share ? row.edge : member_id_number(&edge->id);
			if (!ejection_is_needless(edges, service->conf->name, row.edge))
				error_report_add_row(ret_report, &row);
		}
	}
}

/* Clients reach the edges behind a static address whatever DNS answers. */
static unsigned max_ejected_edges(const struct planner_site *site)
{
	return site->signals.has_static || site->override.is_forced_up
		       ? 0
		       : site->signals.edges.n_works / 2U;
}

static void apply_ejections(struct planner *planner, struct planner_service *service, size_t region,
			    const struct ejection_result *result)
{
	struct planner_site *site = service->sites[region];
	double *capacity_rps = &service->spill.sites[region]->usage.capacity_rps;

	if (result->hash && *capacity_rps < NO_LIMIT_RPS)
		*capacity_rps *= 1 - result->n_edges_out / site->signals.edges.n_works;
	planner->has_new_forward |= result->hash != site->error_status.ejections_hash;
	site->error_status.ejections_hash = result->hash;
	site->error_status.is_on_trial = result->is_on_trial;
}

/* Returns true if the decision about the region must wait for those about its edges. */
static bool measure_error_rate(const struct errors_step *step, struct planner_service *service,
			       size_t region)
{
	struct planner *planner = step->planner;
	struct planner_site *site = service->sites[region];
	const struct region_reports *reports = &step->reports[region];
	const struct error_baseline baseline = error_baseline_for(service, region);
	struct error_report report;
	/* A region that was down returns by slow start, and with a clean record. The errors of a
	 * region's edges are not those of its endpoints. */
	bool is_exempt = (!site_is_up(service, region) && site->finding != FINDING_UNKNOWN) ||
			 planner_endpoints(service, region) ||
			 !planner->conf->rules->errors.max_capacity_pct;

	collect_service_rows(reports, planner->edges[region], service, &report);
	const struct ejection_site edges = {
		.service = (size_t)(service - planner->services),
		.service_name = service->conf->name,
		.region = (uint8_t)region,
		.edges = planner->edges[region],
		.max_ejected = is_exempt ? 0 : max_ejected_edges(site),
		.report = &report,
		.load_rps = site->signals.edges.usage.load_rps,
		.is_limited = site->errors.shed_permille > 0,
		.is_overloaded = site->errors.shed_permille && site->errors.cut_to_permille,
		.is_frozen = planner->partition.is_cut_off,
		.input = site_limit_input(step, service, region, &baseline),
	};
	const struct ejection_result rest = ejection_step(&planner->ejections, &edges);

	apply_ejections(planner, service, region, &rest);
	if (is_exempt) {
		site->error_rate = (struct error_rate){ 0 };
		site->errors = (struct error_limit){ 0 };
		return false;
	}
	site->error_rate.is_measured =
		report.n_rows || (reports->is_present && !reports->is_truncated);
	if (site->error_rate.is_measured)
		error_rate_update(&site->error_rate, edges.input.conf, &rest.counts, rest.load_rps,
				  step->elapsed_ms);
	return rest.is_pending;
}

/* ---- the cap ---- */

static unsigned wanted_shed(const struct planner_site *site)
{
	return site->override.is_forced_up ? 0 : site->errors.shed_permille;
}

/* The factor by which the regions' cuts fit the cap. Capacity is in requests a second if all
 * regions state one, and else in edges. A balancing region stays full, so it loses none. */
static double fit_to_cap(const struct planner *planner, const struct planner_service *service)
{
	struct {
		double all, shed;
	} rps = { 0 }, edges = { 0 };

	for (size_t i = 0; i < service->spill.n_sites; i++) {
		const struct planner_site *site = service->sites[i];
		double up = service->spill.sites[i]->ceiling_permille / (double)ALL_PERMILLE;
		double shed = site->errors.is_balancing ? 0 : up * wanted_shed(site) / ALL_PERMILLE;
		double capacity_rps = service->spill.sites[i]->usage.capacity_rps;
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

/* The regions that must stay up: the clients of a geofence have no other region,
 * which is worse than any error rate. */
static region_set last_fenced_regions(const struct planner *planner,
				      const struct planner_service *service)
{
	const struct steer_conf *conf = planner->conf;
	region_set emptied = 0, up = 0, last = 0;

	for (size_t i = 0; i < service->spill.n_sites; i++) {
		if (wanted_shed(service->sites[i]) == ALL_PERMILLE)
			emptied |= region_bit(i);
		else if (service->spill.sites[i]->ceiling_permille)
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
		struct planner_site *site = service->sites[i];
		uint16_t *ceiling = &service->spill.sites[i]->ceiling_permille;
		bool is_capped = factor < 1 && wanted_shed(site) && !site->errors.is_balancing;
		unsigned shed = (unsigned)((is_capped ? factor : 1) * wanted_shed(site)) / 10 * 10;

		if (last & region_bit(i))
			shed = MIN(shed, (unsigned)ALL_PERMILLE - LEAST_KEPT_PERMILLE);
		site->error_status.shed_permille = (uint16_t)shed;
		site->error_status.is_capped = is_capped;
		site->error_status.is_on_trial |=
			site->errors.shed_permille && site->errors.is_on_trial;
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
				 struct region_reports *reports)
{
	for (size_t i = 0; view && i < view->n_members; i++) {
		const struct view_member *edge = &view->members[i];
		uint8_t region =
			edge->errors && has_fresh_report(edge)
				? baseline_region(planner->conf->baseline, span_str(edge->region))
				: NO_REGION;

		if (region == NO_REGION || planner->partition.regions[region].state != CONTACT_LIVE)
			continue;
		struct region_reports *its = &reports[region];
		bool is_full = its->n == ARRAY_LEN(its->edges);

		its->is_present |= edge->errors->is_present;
		its->is_truncated |= edge->errors->is_truncated || is_full;
		if (edge->errors->n_rows && !is_full)
			its->edges[its->n++] = edge;
	}
}

static bool planner_is_new(const struct planner *planner, mono_t now)
{
	return mono_diff_ms(now, planner->started_at) < ADOPT_MS;
}

int planner_limit_errors(struct planner *planner, const struct view *view, mono_t now)
{
	size_t n_regions = planner->conf->n_regions;
	CLEANUP(free_drop) struct region_reports *reports = calloc(n_regions + 1, sizeof(*reports));
	/* After a pause, the latest reports do not cover all of the elapsed time. */
	const struct errors_step step = { planner, reports, now,
					  MIN(mono_diff_ms(now, planner->errors_at),
					      (int64_t)ERROR_WINDOW_S * MS_PER_S / 2) };

	if (!reports)
		return err_new(-ENOMEM);
	gather_error_reports(planner, view, reports);
	planner->errors_at = now;
	EACH_ACTIVE_SERVICE (planner, service) {
		if (!service->conf->lead || service->conf->has_only_endpoints)
			continue;
		region_set pending = 0;
		for (size_t i = 0; i < n_regions; i++)
			pending |= measure_error_rate(&step, service, i) ? region_bit(i) : 0;
		for (size_t i = 0; i < n_regions && !planner->partition.is_cut_off; i++)
			decide_error_limit(&step, service, i, pending & region_bit(i));
		apply_error_limits(planner, service);
	}
	if (!planner_is_new(planner, now))
		ejection_drop_unknown(&planner->ejections);
	return 0;
}

void planner_adopt_errors(struct planner *planner, struct error_limit *limit,
			  uint32_t shed_permille, mono_t now)
{
	planner->activates_all |=
		error_limit_merge(limit, &planner->conf->rules->errors, shed_permille,
				  planner_is_new(planner, now), now);
}

void planner_adopt_ejection(struct planner *planner, size_t service, uint64_t edge, mono_t now)
{
	struct ejection *ejection =
		ejection_find(&planner->ejections, service, edge, planner_is_new(planner, now));

	if (ejection)
		planner_adopt_errors(planner, &ejection->limit, ALL_PERMILLE, now);
}
