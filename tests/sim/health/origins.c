/* SPDX-License-Identifier: Apache-2.0
 *
 * origins: what earlier requests do to later ones: overload, queues and poison. Each policy has its
 * own origins.
 */
#include "tests/sim/health/world.h"

enum { DICE_ORIGIN = 50 };

/* An overload leaves a share of this. An idle region is sized for the first region's clients. */
static double usual_rps(const struct world *w, int region)
{
	return w->regions[region].spec->rps > 0 ? w->regions[region].spec->rps
						: w->regions->spec->rps;
}

double origins_capacity_rps(const struct world *w, int region)
{
	const struct fault *fault = fault_at(w, w->regions[region].first_edge, SYMPTOM_OVERLOAD);
	double capacity_rps = w->regions[region].spec->capacity_rps;

	if (fault && fault->edge == ANY)
		return fmin(capacity_rps, (1 - fault->share) * usual_rps(w, region));
	return capacity_rps;
}

double origins_edge_capacity_rps(const struct world *w, int edge)
{
	const struct fault *fault = fault_at(w, edge, SYMPTOM_OVERLOAD);
	int region = w->members[edge].region;

	if (fault && fault->edge != ANY)
		return (1 - fault->share) * usual_rps(w, region) / w->regions[region].spec->n_edges;
	return INFINITY;
}

/* With rescue, the oracle forwards or refuses the excess before it can queue. */
static int max_queue_ms(const struct world *w, enum policy policy)
{
	return policy == ORACLE && w->scenario->has_rescue ? 0 : w->scenario->queue_ms;
}

void origins_step(struct world *w, enum policy policy)
{
	struct loads *loads = &w->loads[policy];

	memset(loads->regions, 0, sizeof(loads->regions));
	for (int i = 0; i < w->n_edges; i++) {
		loads->added_rps[i] = (loads->added_rps[i] + loads->added[i]) / 2;
		if (fabs(loads->added_rps[i]) < 1e-6)
			loads->added_rps[i] = 0;
		loads->added[i] = 0;
		loads->edges[i] = fmax(0, loads->arriving[i] + loads->added_rps[i]);
		loads->regions[w->members[i].region] += loads->edges[i];
	}
	for (int i = 0; i < w->n_edges; i++) {
		int region = w->members[i].region;

		loads->pressure[i] = fmax(loads->regions[region] / origins_capacity_rps(w, region),
					  loads->edges[i] / origins_edge_capacity_rps(w, i));
		loads->queue_ms[i] =
			fmin(max_queue_ms(w, policy),
			     fmax(0, loads->queue_ms[i] + 1000 * (loads->pressure[i] - 1)));
	}
}

/* Origins admit the first requests of each second, so a poller's luck depends on its phase. Returns
 * false if the request is refused. */
static bool admit(const struct world *w, enum policy policy, int edge, struct result *result)
{
	const struct loads *loads = &w->loads[policy];
	double pressure = loads->pressure[edge];

	result->took_ms += (int)loads->queue_ms[edge];
	if (pressure <= 1)
		return true;
	result->is_exposed = true;
	if (loads->queue_ms[edge] < max_queue_ms(w, policy) ||
	    pressure * ((w->now_ms + w->now_s * w->scenario->drift_ms) % 1000) < 1000)
		return true;
	*result = (struct result){
		.status = 503, .took_ms = 2, .harm = HARM_CLEAR, .is_exposed = true
	};
	return false;
}

bool origins_have_crashed(const struct world *w, enum policy policy, int region)
{
	const struct loads *loads = &w->loads[policy];

	for (int i = 0; i < w->scenario->n_origins; i++) {
		if (loads->down_until_ms[region][i] <= w->now_ms)
			return false;
	}
	return !loads->blocks[region];
}

void origins_serve(struct world *w, enum policy policy, const struct request *request, int edge,
		   struct result *result)
{
	static const struct result reset = { .status = 502,
					     .took_ms = 2,
					     .harm = HARM_CLEAR,
					     .is_exposed = true,
					     .is_poisoned = true };
	struct loads *loads = &w->loads[policy];
	int region = w->members[edge].region, n = w->scenario->n_origins;
	int *until_ms = loads->down_until_ms[region];

	if (origins_have_crashed(w, policy, region)) {
		*result = reset;
		result->has_no_origin = true;
		return;
	}
	if (!admit(w, policy, edge, result))
		return;
	int origin = (int)(dice_unit(request->attempt_dice, DICE_ORIGIN) * n);
	while (!loads->blocks[region] && until_ms[origin] > w->now_ms)
		origin = (origin + 1) % n; /* the edge retries a refused connection */
	if (request->poison) {
		until_ms[origin] = w->now_ms + request->poison->poison.down_ms;
		loads->blocks[region] = request->poison->poison.blocks;
		*result = reset;
		result->has_died = !loads->blocks[region];
	}
	if (loads->blocks[region] && until_ms[origin] > w->now_ms) {
		result->took_ms += until_ms[origin] - w->now_ms;
		result->is_exposed = result->is_poisoned = true;
	}
}
