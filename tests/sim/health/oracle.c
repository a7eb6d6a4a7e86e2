/* SPDX-License-Identifier: Apache-2.0
 *
 * oracle: knows each fault from its first moment, and the real capacities. It has the product's
 * means: DNS answers, which wait for the resolvers' caches, and with rescue, forwarding. It cannot
 * recognize a poison request, so it moves nothing for one.
 */
#include "tests/sim/health/world.h"

#define NO_GAIN          1e-9
#define SWITCH_SHARE     (1.0 / 3) /* of failing requests, which is worth an active-passive switch */
#define AWAY_PER_FAILURE 100       /* one failure is as bad as this many requests served far away */

/* Rescue can serve single requests elsewhere, unless only one region may serve. */
static bool selects_requests(const struct world *w)
{
	return w->scenario->has_rescue && !w->scenario->is_active_passive;
}

static bool may_serve(const struct world *w, int edge)
{
	return !w->scenario->is_active_passive || w->members[edge].region == w->oracle_active;
}

/* ---- DNS ---- */

struct plan {
	double regions[SIM_REGIONS], edges[SIM_EDGES]; /* spare capacity */
};

static void take(const struct world *w, struct plan *plan, int edge, double rps)
{
	plan->edges[edge] -= rps;
	plan->regions[w->members[edge].region] -= rps;
}

/* The share of a network's requests that exceeds the spare capacity. */
static double excess_share(const struct world *w, const struct plan *plan, int edge, double rps)
{
	double spare_rps = fmin(plan->edges[edge], plan->regions[w->members[edge].region]);

	return fmin(1, fmax(0, rps - spare_rps) / rps);
}

/* A network moves to where it fits and fails least, and prefers its own region. With rescue, only
 * faults on the way to an edge need DNS. */
static void place_network(const struct world *w, struct plan *plan, struct network *network)
{
	enum symptom first = selects_requests(w) ? SYMPTOM_BLACK_HOLE : SYMPTOM_5XX;
	int usual = network->planned_edge;
	double least = faults_expected(w, network, usual, first);

	take(w, plan, usual, -network->rps);
	if (!selects_requests(w))
		least += (1 - least) * excess_share(w, plan, usual, network->rps);
	if (!may_serve(w, usual))
		least = INFINITY;
	for (int i = 0; i < w->n_edges && least > NO_GAIN; i++) {
		int edge = (w->regions[network->home].first_edge + i) % w->n_edges;

		if (!may_serve(w, edge) ||
		    (excess_share(w, plan, edge, network->rps) > 0 && isfinite(least)))
			continue;
		double failing = faults_expected(w, network, edge, first);
		if (failing < least - NO_GAIN) {
			least = failing;
			network->planned_edge = edge;
		}
	}
	take(w, plan, network->planned_edge, network->rps);
}

/* With active-passive: the share of all requests that would fail if this region were active. */
static double failing_if_active(const struct world *w, int number)
{
	const struct region *clients = w->regions, *region = &w->regions[number];
	double served = 0;

	for (const struct network *n = clients->networks;
	     n < clients->networks + clients->spec->n_networks; n++) {
		double least = 1;

		for (int i = 0; i < region->spec->n_edges; i++)
			least = fmin(least,
				     faults_expected(w, n, region->first_edge + i, SYMPTOM_5XX));
		served += n->rps / clients->spec->rps * (1 - least);
	}
	return 1 - served * fmin(1, origins_capacity_rps(w, number) / clients->spec->rps);
}

static void choose_active(struct world *w)
{
	double least = failing_if_active(w, 0);

	w->oracle_active = 0;
	if (least < SWITCH_SHARE)
		return;
	for (int i = 1; i < w->scenario->n_regions; i++) {
		double failing = failing_if_active(w, i);

		if (failing < least - NO_GAIN) {
			least = failing;
			w->oracle_active = i;
			w->oracle_has_switched = true;
		}
	}
}

void oracle_plan(struct world *w)
{
	struct region *end = w->regions + w->scenario->n_regions;
	struct plan plan = { 0 };

	faults_select(w, true);
	if (w->scenario->is_active_passive)
		choose_active(w);
	for (int i = 0; i < w->scenario->n_regions; i++)
		plan.regions[i] = origins_capacity_rps(w, i);
	for (int i = 0; i < w->n_edges; i++) {
		plan.edges[i] = origins_edge_capacity_rps(w, i);
		take(w, &plan, i, w->loads[UNSTEERED].arriving[i]);
	}
	for (struct region *r = w->regions; r < end; r++) {
		for (int i = r->spec->n_networks - 1; i >= 0; i--) { /* the smallest first */
			struct network *network = &r->networks[i];

			network->planned_edge = network->edges[UNSTEERED];
			if (network->overstay == 1 && network->rps > 0)
				place_network(w, &plan, network);
		}
	}
	faults_select(w, false);
}

/* ---- single requests ---- */

/* A request may overdraw the spare capacity, and later seconds repay it. */
void oracle_step(struct world *w)
{
	for (int i = 0; i < w->scenario->n_regions; i++) {
		struct region *region = &w->regions[i];

		region->oracle_spare =
			fmin(0, region->oracle_spare) +
			fmax(0, origins_capacity_rps(w, i) - w->loads[ORACLE].regions[i]);
	}
}

void oracle_forward(struct world *w, const struct request *request, int edge, struct result *result)
{
	int from = w->members[edge].region;

	if (!w->scenario->has_rescue || !result->harm || result->is_poisoned || request->poison)
		return;
	for (int i = 1; i < w->n_edges; i++) {
		int to = (edge + i) % w->n_edges, number = w->members[to].region;
		struct region *region = &w->regions[number];

		if (!may_serve(w, to) || w->members[to].dead_for_s ||
		    faults_cut_link(w, from, number) ||
		    (number != from && region->oracle_spare <= 0))
			continue;
		const struct result there = faults_serve(w, ORACLE, request, to);
		if (there.harm)
			continue;
		region->oracle_spare -= number != from ? exchange_load(w, request) : 0;
		*result = there;
		return;
	}
}

/* ---- which time away is needed ---- */

static bool lasts(const struct world *w, const struct fault *fault, int longer_s)
{
	return fault->scope != SCOPE_NONE && fault->scope != SCOPE_LINK &&
	       w->now_s >= fault->start_s && w->now_s < fault->end_s + longer_s;
}

static bool is_region_overload(const struct fault *fault)
{
	return fault->symptom == SYMPTOM_OVERLOAD && fault->edge == ANY;
}

/* Without rescue, DNS cannot select the requests that a fault applies to, so all count. */
static bool applies_at_home(const struct world *w, const struct fault *fault,
			    const struct request *request)
{
	const struct network *network = request->network;
	int usual = network->edges[UNSTEERED] - w->regions[network->home].first_edge;

	if (fault->region != network->home || (fault->edge != ANY && fault->edge != usual))
		return false;
	if (!selects_requests(w))
		return true;
	if (request->is_hit && fault->symptom < SYMPTOM_BLACK_HOLE)
		return false;
	return fault_covers_request(w, fault, network, request->route);
}

double oracle_excuse(const struct world *w, const struct request *request, bool is_by_dns)
{
	const struct scenario *s = w->scenario;
	double failing = 0;

	if (s->is_active_passive)
		return w->oracle_has_switched &&
		       w->now_s <= scenario_end_s(s) + OPERATOR_S + s->ttl_s;
	for (const struct fault *fault = s->faults; fault < s->faults + s->n_faults; fault++) {
		if (!lasts(w, fault, is_by_dns ? s->ttl_s : 0) || is_region_overload(fault) ||
		    !applies_at_home(w, fault, request))
			continue;
		if (fault->symptom == SYMPTOM_OVERLOAD || fault->symptom == SYMPTOM_POISON)
			return 1;
		failing += fault_harm(w, fault);
	}
	return fmin(1, AWAY_PER_FAILURE * failing);
}

/* Twice the excess, because nobody can measure it exactly. */
double oracle_overload_excuse(const struct world *w, int region)
{
	const struct scenario *s = w->scenario;
	double share = 0;

	for (const struct fault *fault = s->faults; fault < s->faults + s->n_faults; fault++) {
		if (lasts(w, fault, s->ttl_s) && is_region_overload(fault) &&
		    fault->region == region)
			share = fmax(share, 2 * fault->share);
	}
	return s->is_active_passive ? 0 : share;
}
