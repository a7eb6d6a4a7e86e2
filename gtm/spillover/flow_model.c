/* SPDX-License-Identifier: Apache-2.0
 *
 * flow_model: an approximation is enough, because spillover starts from the measured loads.
 */
#include "gtm/spillover/flow_model.h"

#include "core/base/obj.h"
#include "gtm/health/failover_failback.h"

/* ---- classes of clients ---- */

struct mix_counter {
	struct client_mix *mix;
	size_t n_regions;
	uint16_t places[STEER_MAX_REGIONS][STEER_MAX_REGIONS]; /* 1 + the class's index */
};

static void count_network(const struct rtt_network *network, void *arg)
{
	struct mix_counter *counting = arg;
	struct client_mix *mix = counting->mix;
	uint16_t *place = &counting->places[network->rankings[0]][network->rankings[1]];

	if (!network->weight)
		return;
	if (!*place) {
		mix->classes[mix->n++] = (struct client_class){ .weight = 0 };
		*place = (uint16_t)mix->n;
	}
	struct client_class *class = &mix->classes[*place - 1];
	class->weight += network->weight;
	if (network->weight > class->heaviest ||
	    (network->weight == class->heaviest && network->key < class->key)) {
		class->key = network->key;
		class->heaviest = network->weight;
		memcpy(class->order, network->rankings, counting->n_regions);
	}
}

void client_mix_count(struct client_mix *mix, const struct geo_baseline *baseline,
		      const struct rtt_store *rtts)
{
	struct mix_counter counting = { .mix = mix, .n_regions = baseline->n_regions };

	mix->n = 0;
	rtt_store_each(rtts, count_network, &counting);
}

/* Appends the regions of `order` that are in `left`, and removes them from `left`. */
static uint8_t *append_ranking(uint8_t *next, region_set *left, struct span order)
{
	for (size_t i = 0; i < order.len; i++) {
		if (*left & region_bit(order.at[i]))
			*next++ = order.at[i];
		*left &= ~region_bit(order.at[i]);
	}
	return next;
}

void flow_planned_order(const struct region_latency *latency, region_set regions,
			const uint8_t *ranking, uint8_t *ret_order)
{
	size_t n = latency->n_regions, n_kept = 0;
	region_set left = ~(region_set)0;

	for (int n_found = 0; n_kept < n && n_found < 2; n_kept++)
		n_found += (regions & region_bit(ranking[n_kept])) != 0;
	uint8_t *next = append_ranking(ret_order, &left, span_of(ranking, n_kept));
	(void)append_ranking(next, &left, span_of(latency->neighbours[ranking[0]], n));
}

static void add_flow_class(struct flow_model *flow, region_set regions, struct span first,
			   struct span then, double weight)
{
	struct flow_class *class = &flow->classes[flow->n_classes++];

	class->share = weight;
	class->n_pinned = 0;
	class->n_ranked = (size_t)__builtin_popcountll(regions);
	(void)append_ranking(append_ranking(class->order, &regions, first), &regions, then);
}

/* Adds the rankings that the policy predicts for a region's unmeasured clients. */
static void add_expected_classes(struct flow_model *flow, const struct steer_conf *conf,
				 const struct steer_name_conf *name, region_set regions,
				 uint8_t home)
{
	const struct span configured = span_of(name->regions, name->n_regions);
	region_set seconds = name->policy == STEER_WEIGHTED ? regions & ~region_bit(home) : 0;

	if (!seconds)
		add_flow_class(flow, regions, span_of(&home, 1),
			       name->policy != STEER_FAILOVER
				       ? span_of(conf->baseline->neighbours[home], conf->n_regions)
				       : configured,
			       1);
	for (size_t i = 0; seconds && i < name->n_regions; i++) {
		const uint8_t two[] = { home, name->regions[i] };

		if (seconds & region_bit(two[1])) /* weight 0 counts if there is no other */
			add_flow_class(flow, regions, span_of(two, 2), configured,
				       MAX((double)name->weights[i], 1e-6));
		seconds &= ~region_bit(two[1]);
	}
}

/* The rules that start with `home` count equally. Other regions follow a rule's only as rescue
 * targets. */
static void add_rule_classes(struct flow_model *flow, const struct steer_conf *conf,
			     const struct steer_name_conf *name, region_set regions, uint8_t home)
{
	const struct span neighbours = span_of(conf->baseline->neighbours[home], conf->n_regions);
	size_t n_before = flow->n_classes;

	for (size_t i = 0; i < name->n_rules && flow->n_classes - n_before < STEER_MAX_REGIONS;
	     i++) {
		uint8_t order[STEER_MAX_REGIONS];
		region_set left = regions;
		size_t n = (size_t)(append_ranking(order, &left, name->rule_regions[i]) - order);

		if (n == 0 || order[0] != home)
			continue;
		add_flow_class(flow, regions, span_of(order, n), neighbours, 1);
		flow->classes[flow->n_classes - 1].n_pinned = n;
	}
	if (flow->n_classes > n_before)
		return;
	add_flow_class(flow, regions, span_of(&home, 1), neighbours, 1);
	flow->classes[n_before].n_pinned = 1;
}

void flow_init(struct flow_model *flow, const struct steer_conf *conf,
	       const struct steer_service_conf *service, region_set known,
	       const struct client_mix *mix, const struct region_latency *planned)
{
	const struct steer_name_conf *name = service->lead;
	double of_home[STEER_MAX_REGIONS] = { 0 };
	region_set regions = known & steer_name_regions(name);

	flow->n_classes = 0;
	flow->n_regions = conf->n_regions;
	flow->standby = name->standby;
	for (size_t home = 0; home < conf->n_regions; home++) {
		const struct steer_name_conf *its = service->leads[home];

		if (its && (known & region_bit(home)))
			(its->n_rules ? add_rule_classes : add_expected_classes)(
				flow, conf, its, known & steer_name_regions(its), (uint8_t)home);
	}
	for (size_t i = 0; regions && steer_is_by_distance(name) && i < mix->n; i++) {
		struct client_class class = mix->classes[i];

		if (planned)
			flow_planned_order(planned, regions, mix->classes[i].order, class.order);
		add_flow_class(flow, regions, span_of(class.order, conf->n_regions), SPAN_NONE,
			       class.weight);
	}
	for (size_t i = 0; i < flow->n_classes; i++)
		of_home[flow->classes[i].order[0]] += flow->classes[i].share;
	for (size_t i = 0; i < flow->n_classes; i++)
		flow->classes[i].share /= of_home[flow->classes[i].order[0]];
}

struct span flow_order_of(const struct flow_model *flow, uint8_t home)
{
	const struct flow_class *most = NULL;

	for (const struct flow_class *class = flow->classes;
	     class < flow->classes + flow->n_classes; class ++) {
		if (class->order[0] == home && (!most || class->share > most->share))
			most = class;
	}
	return most ? span_of(most->order, most->n_ranked) : SPAN_NONE;
}

/* ---- routing ---- */

region_set flow_idle_regions(const struct flow_model *flow, const struct admit_shares *admits)
{
	for (size_t i = 0; flow->standby && i < flow->n_regions; i++) {
		if (!(flow->standby & region_bit(i)) && admits[i].rest == ALL_PERMILLE)
			return flow->standby;
	}
	return 0;
}

static void route_class(const struct flow_class *class, const struct admit_shares *admits,
			region_set idle, double amount, double *into)
{
	uint8_t takes_rest = class->order[0];

	for (size_t i = class->n_pinned; i-- > 0;)
		takes_rest = admits[class->order[i]].rest ? class->order[i] : takes_rest;
	for (size_t i = 0; !class->n_pinned && amount > 0 && i < class->n_ranked; i++) {
		if (i && idle & region_bit(class->order[i]))
			continue;
		const struct admit_shares *its = &admits[class->order[i]];
		double stays = amount * ((i ? its->spill_permille : its->own_permille) /
					 (double)ALL_PERMILLE);

		into[class->order[i]] += stays;
		amount -= stays;
		takes_rest = its->rest > admits[takes_rest].rest ? class->order[i] : takes_rest;
	}
	into[takes_rest] += amount;
}

void flow_add_shares(const struct flow_model *flow, const struct admit_shares *admits,
		     double weight, double *shares)
{
	region_set idle = flow_idle_regions(flow, admits);

	for (const struct flow_class *class = flow->classes;
	     class < flow->classes + flow->n_classes; class ++)
		route_class(class, admits, idle, weight * class->share,
			    shares + class->order[0] * flow->n_regions);
}

void flow_loads(const struct flow_model *flow, const struct admit_shares *admits,
		const double *demand_rps, double *ret_loads_rps)
{
	region_set idle = flow_idle_regions(flow, admits);

	memset(ret_loads_rps, 0, flow->n_regions * sizeof(*ret_loads_rps));
	for (const struct flow_class *class = flow->classes;
	     class < flow->classes + flow->n_classes; class ++)
		route_class(class, admits, idle, demand_rps[class->order[0]] * class->share,
			    ret_loads_rps);
}
