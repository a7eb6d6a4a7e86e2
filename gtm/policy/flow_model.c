/* SPDX-License-Identifier: Apache-2.0
 *
 * flow_model: an approximation is enough, because spillover starts from the measured loads.
 */
#include "gtm/policy/flow_model.h"

#include "core/base/obj.h"
#include "gtm/policy/region_health.h"

/* ---- classes of clients ---- */

struct counting {
	struct clientele *clientele;
	size_t n_regions;
	uint16_t places[STEER_MAX_REGIONS][STEER_MAX_REGIONS]; /* 1 + the class's index */
};

static void count_network(const struct network *network, void *arg)
{
	struct counting *counting = arg;
	struct clientele *clientele = counting->clientele;
	uint16_t *place = &counting->places[network->orders[0]][network->orders[1]];

	if (!network->weight)
		return;
	if (!*place) {
		clientele->kinds[clientele->n++] = (struct client_kind){ .weight = 0 };
		*place = (uint16_t)clientele->n;
	}
	struct client_kind *kind = &clientele->kinds[*place - 1];
	kind->weight += network->weight;
	if (network->weight > kind->heaviest) {
		kind->heaviest = network->weight;
		memcpy(kind->order, network->orders, counting->n_regions);
	}
}

void clientele_count(struct clientele *clientele, const struct ground *ground,
		     const struct survey *survey)
{
	struct counting counting = { .clientele = clientele, .n_regions = ground->n_regions };

	clientele->n = 0;
	survey_each(survey, count_network, &counting);
}

/* Appends the regions of `order` that are in `left`, and removes them from `left`. */
static uint8_t *rank(uint8_t *next, region_set *left, struct span order)
{
	for (size_t i = 0; i < order.len; i++) {
		if (*left & region_bit(order.at[i]))
			*next++ = order.at[i];
		*left &= ~region_bit(order.at[i]);
	}
	return next;
}

static void add_kind(struct flow *flow, region_set regions, struct span first, struct span then,
		     double weight)
{
	struct flow_kind *kind = &flow->kinds[flow->n_kinds++];

	kind->share = weight;
	kind->n_ranked = (size_t)__builtin_popcountll(regions);
	(void)rank(rank(kind->order, &regions, first), &regions, then);
}

/* Adds the rankings that the policy predicts for a region's unmeasured clients. */
static void add_expected(struct flow *flow, const struct steer_conf *conf,
			 const struct steer_name_conf *name, region_set regions, uint8_t home)
{
	const struct span configured = span_of(name->regions, name->n_regions);
	region_set seconds = name->policy == STEER_WEIGHTED ? regions & ~region_bit(home) : 0;

	if (!seconds)
		add_kind(flow, regions, span_of(&home, 1),
			 name->policy != STEER_FAILOVER
				 ? span_of(conf->ground->around[home], conf->n_regions)
				 : configured,
			 1);
	for (size_t i = 0; seconds && i < name->n_regions; i++) {
		const uint8_t two[] = { home, name->regions[i] };

		if (seconds & region_bit(two[1])) /* weight 0 counts if there is no other */
			add_kind(flow, regions, span_of(two, 2), configured,
				 MAX((double)name->weights[i], 1e-6));
		seconds &= ~region_bit(two[1]);
	}
}

void flow_init(struct flow *flow, const struct steer_conf *conf,
	       const struct steer_service_conf *service, region_set known,
	       const struct clientele *clientele)
{
	const struct steer_name_conf *name = service->lead;
	double of_home[STEER_MAX_REGIONS] = { 0 };
	region_set regions = known & steer_name_regions(name);

	flow->n_kinds = 0;
	flow->n_regions = conf->n_regions;
	for (size_t home = 0; home < conf->n_regions; home++) {
		const struct steer_name_conf *its = service->leads[home];

		if (its && (known & region_bit(home)))
			add_expected(flow, conf, its, known & steer_name_regions(its),
				     (uint8_t)home);
	}
	for (size_t i = 0; regions && steer_is_by_distance(name) && i < clientele->n; i++)
		add_kind(flow, regions, span_of(clientele->kinds[i].order, conf->n_regions),
			 SPAN_NONE, clientele->kinds[i].weight);
	for (size_t i = 0; i < flow->n_kinds; i++)
		of_home[flow->kinds[i].order[0]] += flow->kinds[i].share;
	for (size_t i = 0; i < flow->n_kinds; i++)
		flow->kinds[i].share /= of_home[flow->kinds[i].order[0]];
}

struct span flow_order_of(const struct flow *flow, uint8_t home)
{
	const struct flow_kind *most = NULL;

	for (const struct flow_kind *kind = flow->kinds; kind < flow->kinds + flow->n_kinds;
	     kind++) {
		if (kind->order[0] == home && (!most || kind->share > most->share))
			most = kind;
	}
	return most ? span_of(most->order, most->n_ranked) : SPAN_NONE;
}

/* ---- routing ---- */

static void pour(const struct flow_kind *kind, const struct admits *admits, double amount,
		 double *into)
{
	uint8_t takes_rest = kind->order[0];

	for (size_t i = 0; amount > 0 && i < kind->n_ranked; i++) {
		const struct admits *its = &admits[kind->order[i]];
		double stays = amount * ((i ? its->guests_permille : its->own_permille) /
					 (double)ALL_PERMILLE);

		into[kind->order[i]] += stays;
		amount -= stays;
		takes_rest = its->rest > admits[takes_rest].rest ? kind->order[i] : takes_rest;
	}
	into[takes_rest] += amount;
}

void flow_add_shares(const struct flow *flow, const struct admits *admits, double weight,
		     double *shares)
{
	for (const struct flow_kind *kind = flow->kinds; kind < flow->kinds + flow->n_kinds; kind++)
		pour(kind, admits, weight * kind->share, shares + kind->order[0] * flow->n_regions);
}

void flow_loads(const struct flow *flow, const struct admits *admits, const double *demand_rps,
		double *ret_loads_rps)
{
	memset(ret_loads_rps, 0, flow->n_regions * sizeof(*ret_loads_rps));
	for (const struct flow_kind *kind = flow->kinds; kind < flow->kinds + flow->n_kinds; kind++)
		pour(kind, admits, demand_rps[kind->order[0]] * kind->share, ret_loads_rps);
}
