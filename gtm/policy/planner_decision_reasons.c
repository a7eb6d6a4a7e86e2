/* SPDX-License-Identifier: Apache-2.0
 *
 * planner_decision_reasons: turns the result of a step into a snapshot, with the reason for each
 * state.
 */
#include "gtm/policy/planner_priv.h"

#include <math.h>

enum { MAX_SHOWN_PCT = 9999 };
static const char requests_fail[] = "its error rate is too high";
static const char taken_out[] = "taken out by an operator override or drain";
static const char forced_up[] = "forced up by an operator override";
static const char limited[] = "limited by an operator override or drain";
static const char spillover[] = "spillover: it is or recently was near its capacity";
static const char learned_spillover[] = "spillover: its requests failed when its load rose";

static void free_decision(struct snapshot *snapshot)
{
	struct decision *decision = CONTAINER_OF(snapshot, struct decision, snapshot);

	for (size_t i = 0; i < ARRAY_LEN(decision->edge_sets); i++) {
		edge_set_unref(decision->edge_sets[i].now);
		edge_set_unref(decision->edge_sets[i].intact);
	}
	spill_plans_fini(&decision->plans);
	prox_map_unref(decision->map);
	unreachable_unref(decision->unreachable);
	target_set_unref(decision->targets);
	nested_health_unref(decision->nested);
	free(decision->ejected);
	free(decision);
}

const struct ejected_edge *decision_first_ejected(const struct decision *decision, size_t service)
{
	size_t first = 0, end = decision->n_ejected;

	while (first < end) {
		size_t middle = first + (end - first) / 2;

		if (decision->ejected[middle].service < service)
			first = middle + 1;
		else
			end = middle;
	}
	return decision->ejected + first;
}

static const char *site_reason(const struct planner_site *site)
{
	const struct edge_set *edge_set = site->signals.contact->now;

	if (edge_set && !edge_set->n && edge_set->n_excluded && !finding_works(site->finding))
		return "no edge has an address that DNS may answer with";
	if (site->finding == FINDING_UNKNOWN)
		return finding_text(site->finding);
	if (!site->override.permille)
		return taken_out;
	if (site->health.standby.role == SITE_HELD && site_is_healthy(site))
		return "healthy, but passive until `meridianctl failback`";
	if (site->health.standby.role == SITE_STANDBY && site_is_healthy(site))
		return "a standby, which gets no clients until the active region fails";
	if (site->override.is_forced_up)
		return forced_up;
	if (finding_works(site->finding) && !site->health.is_up)
		return "healthy again, waiting for the failback delay";
	return site->error_status.shed_permille == ALL_PERMILLE ? requests_fail
								: finding_text(site->finding);
}

static const char *limit_reason(const struct planner_site *site, struct admit_shares admits)
{
	if (!admits.rest || admits.spill_permille == ALL_PERMILLE)
		return NULL;
	if (site->is_last_resort && !site->override.is_forced_up)
		return "it is failing, but the clients of a geofence have no other region";
	if (site->keeps_excess)
		return "it loses packets, but the other regions have failed under more load";
	if (site->error_status.shed_permille &&
	    admits.own_permille >= ALL_PERMILLE - site->error_status.shed_permille)
		return requests_fail;
	if (admits.own_permille < admits.rest || admits.rest == ALL_PERMILLE)
		return site->error_status.has_learned_capacity ? learned_spillover : spillover;
	if (admits.rest == site->override.permille)
		return limited;
	return "slow start after failback";
}

static uint32_t utilization_pct(double load_rps, double capacity_rps)
{
	return capacity_rps > 0 && load_rps > 0
		       ? (uint32_t)fmin(round(100 * load_rps / capacity_rps), MAX_SHOWN_PCT)
		       : 0;
}

static void fill_site_status(const struct planner *planner, const struct planner_service *service,
			     size_t region, struct site_status *status)
{
	const struct planner_site *site = service->sites[region];
	const struct spill_site *spill = service->spill.sites[region];
	const struct region_utilization *total = &planner->utilizations[region];
	bool in_contact = site->signals.contact->state == CONTACT_LIVE;

	memset(status, 0, sizeof(*status)); /* statuses are compared as bytes */
	status->admits = spill_admits(spill);
	status->role = site->health.standby.role;
	if (status->role == SITE_ACTIVE) /* it has no region to spill over to */
		status->admits.own_permille = status->admits.spill_permille = status->admits.rest;
	status->is_healthy = site_is_healthy(site);
	status->is_up =
		status->role == SITE_STANDBY ? status->is_healthy : spill->ceiling_permille > 0;
	status->is_out = !site->override.permille;
	status->is_partly_out = site->override.permille < ALL_PERMILLE;
	status->uses_last_known =
		site->finding == FINDING_LAST_KNOWN || site->finding == FINDING_PROBES_ONLY;
	status->keeps_excess = site->keeps_excess;
	status->has_stopped = site->signals.contact->state == CONTACT_GONE;
	status->finding = site->finding;
	status->why = site_reason(site);
	status->why_limited = limit_reason(site, status->admits);
	status->why_is_override = status->why == taken_out || status->why == forced_up;
	status->limit_is_override = status->why_limited == limited;
	status->limit_is_spillover =
		status->why_limited == spillover || status->why_limited == learned_spillover;
	memcpy(&status->errors, &site->error_status, sizeof(status->errors));
	status->is_error_limited =
		status->why == requests_fail || status->why_limited == requests_fail;
	status->n_voters = (uint16_t)(site->signals.probes.n_ok + site->signals.probes.n_failed);
	status->n_failing = site->signals.probes.n_failed;
	if (in_contact || status->uses_last_known) {
		status->n_live = site->signals.edges.n_live;
		status->n_works = site->signals.edges.n_works;
		status->share_pct = site->signals.edges.share_pct;
		status->has_capacity =
			spill->usage.capacity_rps < NO_LIMIT_RPS || total->has_capacity;
		status->full_pct =
			MAX(utilization_pct(spill->usage.load_rps, spill->usage.capacity_rps),
			    total->full_pct);
		status->region_full_pct = total->full_pct;
		status->expected_pct =
			MAX(utilization_pct(spill->expected_rps, spill->usage.capacity_rps),
			    total->expected_pct);
	}
	if (finding_has_endpoints(site->finding) || site->finding == FINDING_STATIC)
		status->share_pct = (uint16_t)MAX(site->signals.share_pct, 0);
	status->is_forced = site->finding == FINDING_STARTING ||
			    (status->is_up && !status->n_works && !finding_works(site->finding));
	status->has_headroom = in_contact && status->admits.spill_permille == ALL_PERMILLE &&
			       status->expected_pct < planner->conf->rules->spillover.target_pct;
}

/* Returns the regions whose utilization has changed. */
static region_set update_utilizations(struct planner *planner)
{
	region_set changed = 0;

	for (size_t i = 0; i < planner->conf->n_regions; i++) {
		const struct usage *total = &planner->usages[i];
		const struct region_utilization before = planner->utilizations[i];
		const struct region_utilization now = {
			utilization_pct(total->load_rps, total->capacity_rps),
			utilization_pct(planner->totals[i].expected_rps, total->capacity_rps),
			total->capacity_rps < NO_LIMIT_RPS,
		};

		if (now.full_pct != before.full_pct || now.expected_pct != before.expected_pct ||
		    now.has_capacity != before.has_capacity)
			changed |= region_bit(i);
		planner->utilizations[i] = now;
	}
	return changed;
}

/* Recomputes the sites of active services and of `regions` into `statuses`. With `statuses` NULL,
 * it only returns whether one of them differs from the last decision. */
static bool update_statuses(const struct planner *planner, region_set regions,
			    struct site_status *statuses)
{
	size_t n_regions = planner->conf->n_regions;
	struct site_status status;

	if (!regions && !planner_next_active(planner, 0))
		return false;
	for (size_t k = 0; k < planner->conf->n_services; k++) {
		region_set due = planner->is_settled[k] ? regions : ~(region_set)0;

		if (!due) /* saves a cache miss */
			continue;
		EACH_REGION (i, due & planner->conf->services[k].evaluated) {
			size_t at = k * n_regions + i;

			fill_site_status(planner, &planner->services[k], i,
					 statuses ? &statuses[at] : &status);
			if (!statuses &&
			    !span_eq(span_of(&status, sizeof(status)),
				     span_of(&planner->decision->statuses[at], sizeof(status))))
				return true;
		}
	}
	return false;
}

void decision_add_edge_changes(struct site_changes *changes, const struct decision *a,
			       const struct decision *b)
{
	for (size_t i = 0; i < a->conf->n_regions; i++) {
		const struct decision_edges *x = &a->edge_sets[i], *y = &b->edge_sets[i];

		site_changes_add_edges(changes, i, x->now, y->now);
		if (x->intact != x->now || y->intact != y->now)
			site_changes_add_edges(changes, i, x->intact, y->intact);
	}
}

/* Compares everything except the statuses. */
static bool decision_inputs_equal(const struct decision *a, const struct decision *b)
{
	const size_t from = offsetof(struct decision, conf),
		     to = offsetof(struct decision, ejected);
	struct site_changes changes = { .conf = a->conf };

	if (memcmp((const uint8_t *)a + from, (const uint8_t *)b + from, to - from) != 0)
		return false;
	if (memcmp(a->ejected, b->ejected, a->n_ejected * sizeof(*a->ejected)) != 0)
		return false;
	decision_add_edge_changes(&changes, a, b);
	return !changes.of_all;
}

int planner_decide(struct planner *planner)
{
	const struct steer_conf *conf = planner->conf;
	size_t statuses_len = conf->n_services * conf->n_regions * sizeof(struct site_status);
	struct decision *decision = malloc(sizeof(*decision) + statuses_len),
			*before = planner->decision;
	struct ejected_edge *ejected = calloc(planner->ejections.n + 1, sizeof(*ejected));

	if (!decision || !ejected) {
		free(decision);
		free(ejected);
		return err_new(-ENOMEM);
	}
	memset(decision, 0, sizeof(*decision));
	snapshot_init(&decision->snapshot, free_decision);
	decision->conf = conf;
	decision->map = prox_map_ref(rtt_store_map(planner->rtts));
	decision->unreachable = unreachable_ref(planner->unreachable);
	decision->targets = target_set_ref(planner->targets);
	decision->nested = nested_health_ref(planner->trees.published);
	decision->drains = planner->drains;
	decision->plans = spill_plans_copy(&planner->plans);
	decision->ejected = ejected;
	decision->n_ejected = ejection_list(&planner->ejections, ejected);
	decision->is_cut_off = planner->partition.is_cut_off;
	for (size_t i = 0; i < conf->n_regions; i++)
		decision->edge_sets[i] = (struct decision_edges){
			edge_set_ref(planner->partition.regions[i].now),
			edge_set_ref(planner->partition.regions[i].intact)
		};

	region_set regions = update_utilizations(planner);
	if (before && !update_statuses(planner, regions, NULL) &&
	    decision_inputs_equal(before, decision)) {
		snapshot_unref(&decision->snapshot);
		return PLANNER_UNCHANGED;
	}
	if (before) {
		memcpy(decision->statuses, before->statuses, statuses_len);
		snapshot_unref(&before->snapshot);
	} else {
		memset(decision->statuses, 0, statuses_len);
	}
	planner->decision = decision;
	(void)update_statuses(planner, regions, decision->statuses);
	return PLANNER_CHANGED;
}

void planner_add_shares(struct planner *planner, size_t service, double *shares)
{
	planner_add_flows(planner, &planner->services[service], shares);
}

mono_t planner_failed_at(const struct planner *planner, size_t service, size_t region)
{
	const struct planner_site *site = planner->services[service].sites[region];
	const struct failback *failback = &site->health.failback;

	return mono_max(failback->state == FAILBACK_IN ? MONO_ZERO : failback->failed_at,
			site->errors.phase == LIMIT_NONE ? MONO_ZERO : site->errors.first_cut_at);
}
