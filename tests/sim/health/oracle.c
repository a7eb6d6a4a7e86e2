/* SPDX-License-Identifier: Apache-2.0
 *
 * oracle: knows the faults and the real capacities, and gives each network that obeys the TTL the
 * edge where it adds the fewest failures. It is greedy, and prefers the network's own region.
 */
#include "tests/sim/health/world.h"

#define CLEAR_GAIN 0.05

/* The share of `rps` more requests that would exceed the capacity. */
static double excess_share(double load_rps, double rps, double capacity_rps)
{
	return fmin(1, fmax(0, load_rps + rps - capacity_rps) / rps);
}

/* An overloaded origin fails no cache hit. */
static double miss_share(const struct world *w, const struct network *network)
{
	const struct scenario *s = w->scenario;
	double share = 0;

	for (int k = 0; k < s->n_routes; k++)
		share += s->regions[network->home].routes[k] * (1 - s->routes[k].hits);
	return share;
}

/* The network's own load must not be in the oracle's loads. */
static double added_failures(const struct world *w, const struct network *network, int edge)
{
	const struct loads *loads = &w->loads[ORACLE];
	int region = w->members[edge].region;
	double shed = fmax(
		excess_share(loads->regions[region], network->rps, faults_capacity_rps(w, region)),
		excess_share(loads->edges[edge], network->rps, faults_edge_capacity_rps(w, edge)));

	return 1 - (1 - shed * miss_share(w, network)) * (1 - faults_expected(w, network, edge));
}

static void add_load(struct world *w, const struct network *network, double sign)
{
	w->loads[ORACLE].edges[network->oracle_edge] += sign * network->rps;
	w->loads[ORACLE].regions[w->members[network->oracle_edge].region] += sign * network->rps;
}

static void place_network(struct world *w, struct network *network)
{
	add_load(w, network, -1);
	double best = added_failures(w, network, network->oracle_edge);
	for (int i = 0; i < w->n_edges && best > CLEAR_GAIN; i++) {
		int edge = (w->regions[network->home].first_edge + i) % w->n_edges;
		double failures = added_failures(w, network, edge);

		if (failures < best - CLEAR_GAIN) {
			best = failures;
			network->oracle_edge = edge;
		}
	}
	add_load(w, network, 1);
}

/* Nobody moves for a fault that affects only a few of an edge's requests. */
static void find_failing_edges(const struct world *w, const struct region *region, bool *is_failing)
{
	const struct loads *loads = &w->loads[UNSTEERED];
	int number = (int)(region - w->regions);
	double failing_rps[REGION_EDGES] = { 0 };

	for (const struct network *n = region->networks;
	     n < region->networks + region->spec->n_networks; n++)
		failing_rps[n->usual_edge - region->first_edge] +=
			n->rps * faults_expected(w, n, n->usual_edge);
	for (int i = 0, edge = region->first_edge; i < region->spec->n_edges; i++, edge++)
		is_failing[i] = failing_rps[i] > CLEAR_GAIN * loads->edges[edge] ||
				loads->edges[edge] > faults_edge_capacity_rps(w, edge) ||
				loads->regions[number] > faults_capacity_rps(w, number);
}

/* DNS cannot select the affected clients, so the whole region may leave if some must. Under
 * overload, twice the excess may. */
static void plan_region(struct world *w, struct region *region)
{
	bool is_failing[REGION_EDGES];
	double allowed = 0;

	find_failing_edges(w, region, is_failing);
	for (int i = region->spec->n_networks - 1; i >= 0; i--) { /* the smallest first */
		struct network *network = &region->networks[i];

		if (network->overstay > 1 || network->rps <= 0 ||
		    !is_failing[network->usual_edge - region->first_edge])
			continue;
		place_network(w, network);
		if (w->members[network->oracle_edge].region != network->home)
			allowed += faults_expected(w, network, network->usual_edge) > CLEAR_GAIN
					   ? 1
					   : 2 * network->rps / region->spec->rps;
	}
	if (allowed >= region->allowed_away) {
		region->allowed_away = fmin(1, allowed);
		region->allowed_until_s = INT32_MAX;
	} else {
		region->allowed_until_s =
			MIN(region->allowed_until_s, w->now_s + w->scenario->ttl_s);
	}
	region->allowed_later = fmin(1, allowed);
}

void oracle_plan(struct world *w)
{
	struct region *end = w->regions + w->scenario->n_regions;

	for (struct region *r = w->regions; r < end; r++) {
		for (int i = 0; i < r->spec->n_networks; i++)
			r->networks[i].oracle_edge = r->networks[i].usual_edge;
	}
	traffic_sum_loads(w, ORACLE);
	for (struct region *r = w->regions; r < end; r++)
		plan_region(w, r);
}
