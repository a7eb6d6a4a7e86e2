/* SPDX-License-Identifier: Apache-2.0
 *
 * spill_by_latency: states the choice as a transportation problem, with the cohorts of limited
 * regions as sources, and the loads that the flow model predicts for them as quotas.
 */
#include "gtm/spillover/spill_by_latency.h"

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "gtm/health/failover_failback.h"
#include "gtm/spillover/transportation_solver.h"

enum {
	ALL_UNITS = 1 << 30, /* the service's demand */
	COST_PER_MS = 1024,
	MOVE_MS = 20,     /* making way for spillover must save this much, which limits churn */
	EXCHANGE_MS = 25, /* a network that would lose more must save FAR_MOVE_MS */
	FAR_MOVE_MS = 200,
	HEAVY_PERMILLE = 980, /* a region that admits fewer of its own clients sheds heavily */
	ORDER_WEIGHT = 30,
	LAST_RESORT_MS = 16000,
};

struct plan_range { /* of a cohort's positions; it starts where the previous one ends */
	uint16_t end;
	uint8_t region;
};

struct plan_draft {
	struct spill_plan *plan;
	size_t n_regions, n_sinks, n_sources;
	uint8_t sinks[STEER_MAX_REGIONS]; /* the regions */
	uint16_t sources[MAX_COHORTS];    /* the cohorts */
	uint32_t quotas[STEER_MAX_REGIONS], supplies[MAX_COHORTS];
	struct plan_home {
		double weight, units;
		double share; /* that goes to the sinks */
	} homes[STEER_MAX_REGIONS];
};

static uint8_t cohort_home(const struct cohort *cohort, region_set regions)
{
	uint8_t home = NO_REGION;

	if (regions & region_bit(cohort->first))
		return cohort->first;
	for (; regions; regions &= regions - 1) {
		uint8_t region = (uint8_t)__builtin_ctzll(regions);

		if (home == NO_REGION || cohort->added_ms[region] < cohort->added_ms[home])
			home = region;
	}
	return home;
}

/* The clients of a region without a limit stay there. */
static void find_plan_homes(struct plan_draft *draft)
{
	struct spill_plan *plan = draft->plan;
	const struct spill_plan_input *input = &plan->input;
	double all_rps = 1;

	for (size_t i = 0; i < draft->n_regions; i++)
		all_rps += input->demand_rps[i];
	for (size_t i = 0; i < input->cohorts->n; i++) {
		uint8_t home = cohort_home(&input->cohorts->all[i], input->regions);

		plan->of_cohort[i].home = NO_REGION;
		if (home == NO_REGION || !input->demand_rps[home] ||
		    input->admits[home].spill_permille == ALL_PERMILLE)
			continue;
		plan->homes |= region_bit(home);
		draft->sources[draft->n_sources++] = (uint16_t)i;
		draft->homes[home].weight += (double)input->cohorts->all[i].weight;
		draft->homes[home].units = input->demand_rps[home] / all_rps * ALL_UNITS;
	}
}

/* Moves the shares that the plan assigns from `plan->shares` to the quotas. */
static void find_plan_quotas(struct plan_draft *draft)
{
	struct spill_plan *plan = draft->plan;

	for (size_t region = 0; region < draft->n_regions; region++) {
		double units = 0;

		if (!(plan->input.regions & region_bit(region)) ||
		    plan->input.admits[region].rest != ALL_PERMILLE)
			continue;
		for (region_set left = plan->homes; left; left &= left - 1) {
			size_t home = (size_t)__builtin_ctzll(left);
			double *share = &plan->shares[home * draft->n_regions + region];

			units += *share * draft->homes[home].units;
			draft->homes[home].share += *share;
			*share = 0;
		}
		if (units > 0) {
			draft->quotas[draft->n_sinks] = (uint32_t)units + 1;
			draft->sinks[draft->n_sinks++] = (uint8_t)region;
		}
	}
}

static bool is_shedding_heavily(const struct plan_draft *draft, uint8_t region)
{
	return draft->plan->input.admits[region].own_permille < HEAVY_PERMILLE;
}

/* What the cohort loses in the service's second-best region. */
static float least_loss_ms(const struct cohort *cohort, region_set regions, uint8_t home)
{
	uint8_t second = cohort_home(cohort, regions & ~region_bit(home));

	return second == NO_REGION ? 0 : cohort->added_ms[second] - cohort->added_ms[home];
}

/* Exchanging clients makes a region's load swing, because their weights are estimates. A region
 * that sheds heavily therefore takes no spillover, and sheds in a nearly fixed order. */
static float move_cost_ms(const struct plan_draft *draft, uint8_t home, uint8_t region,
			  float loss_ms, float least_ms)
{
	if (region == home)
		return 0;
	if (is_shedding_heavily(draft, region))
		return LAST_RESORT_MS;
	if (is_shedding_heavily(draft, home))
		return loss_ms + ORDER_WEIGHT * least_ms;
	return loss_ms + (float)(loss_ms > EXCHANGE_MS ? FAR_MOVE_MS : MOVE_MS);
}

/* A fixed fraction of a millisecond breaks ties, so that similar inputs give similar plans. */
static void describe_source(struct plan_draft *draft, size_t source, int32_t *ret_costs)
{
	const struct cohort *cohort = &draft->plan->input.cohorts->all[draft->sources[source]];
	uint8_t home = cohort_home(cohort, draft->plan->input.regions);
	MUST(home < STEER_MAX_REGIONS);
	const struct plan_home *its = &draft->homes[home];
	float least_ms = least_loss_ms(cohort, draft->plan->input.regions, home);

	draft->supplies[source] =
		(uint32_t)(its->units * its->share * (double)cohort->weight / its->weight);
	if (draft->supplies[source])
		draft->plan->of_cohort[draft->sources[source]].home = home;
	for (size_t i = 0; i < draft->n_sinks; i++) {
		uint8_t region = draft->sinks[i];

		ret_costs[i] =
			(int32_t)(move_cost_ms(draft, home, region,
					       cohort->added_ms[region] - cohort->added_ms[home],
					       least_ms) *
				  COST_PER_MS) +
			(int32_t)(hash_fixed(span_of(&region, 1), cohort->id) % COST_PER_MS);
	}
}

static void write_plan_ranges(const struct plan_draft *draft, const uint32_t *amounts)
{
	struct spill_plan *plan = draft->plan;
	uint32_t n_ranges = 0;

	for (size_t source = 0; source < draft->n_sources; source++) {
		struct cohort_plan *its = &plan->of_cohort[draft->sources[source]];
		uint64_t placed = 0;

		its->first_range = n_ranges;
		for (size_t i = 0; i < draft->n_sinks; i++) {
			uint32_t amount = amounts[i * draft->n_sources + source];

			if (!amount)
				continue;
			placed += amount;
			plan->ranges[n_ranges++] = (struct plan_range){
				(uint16_t)(placed * COHORT_POSITIONS / draft->supplies[source]),
				draft->sinks[i]
			};
			plan->shares[its->home * draft->n_regions + draft->sinks[i]] +=
				amount / draft->homes[its->home].units;
		}
	}
}

static int solve_spill_plan(struct spill_plan *plan, const struct flow_model *flow)
{
	struct plan_draft draft = { .plan = plan, .n_regions = flow->n_regions };

	flow_add_shares(flow, plan->input.admits, 1, plan->shares);
	find_plan_homes(&draft);
	find_plan_quotas(&draft);
	size_t n = draft.n_sources * draft.n_sinks;
	if (!n)
		return 0;
	CLEANUP(free_drop) int32_t *costs = calloc(n, sizeof(*costs));
	CLEANUP(free_drop) uint32_t *amounts = calloc(n, sizeof(*amounts));
	plan->ranges = calloc(n, sizeof(*plan->ranges));
	if (!costs || !amounts || !plan->ranges)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < draft.n_sources; i++)
		describe_source(&draft, i, costs + i * draft.n_sinks);
	transportation_solve(&(struct transportation){ draft.n_sources, draft.n_sinks,
						       draft.supplies, draft.quotas, costs },
			     amounts);
	write_plan_ranges(&draft, amounts);
	return 0;
}

static void free_spill_plan(struct snapshot *snapshot)
{
	struct spill_plan *plan = CONTAINER_OF(snapshot, struct spill_plan, snapshot);

	cohorts_unref(plan->input.cohorts);
	free(plan->shares);
	free(plan->ranges);
	free(plan);
}

int spill_plan_new(const struct spill_plan_input *input, const struct flow_model *flow,
		   struct spill_plan **ret_plan)
{
	struct spill_plan *plan =
		calloc(1, sizeof(*plan) + input->cohorts->n * sizeof(struct cohort_plan));

	if (!plan)
		return err_new(-ENOMEM);
	snapshot_init(&plan->snapshot, free_spill_plan);
	plan->input = *input;
	cohorts_ref(input->cohorts);
	plan->shares = calloc(flow->n_regions * flow->n_regions, sizeof(*plan->shares));
	int r = plan->shares ? solve_spill_plan(plan, flow) : err_new(-ENOMEM);
	if (r < 0)
		snapshot_unref(&plan->snapshot);
	else
		*ret_plan = plan;
	return err_pass(r);
}

uint8_t spill_plan_region(const struct spill_plan *plan, const struct client_net *client,
			  struct span order, uint64_t hash)
{
	struct cohort_match match;
	size_t at = 0;

	while (at + 1 < order.len && !(plan->input.regions & region_bit(order.at[at])))
		at++;
	if (!(plan->homes & region_bit(order.at[at])) ||
	    !cohorts_match(plan->input.cohorts, client, order.at[0], hash, &match) ||
	    plan->of_cohort[match.cohort].home != order.at[at])
		return NO_REGION;
	const struct plan_range *range = &plan->ranges[plan->of_cohort[match.cohort].first_range];
	while (range->end <= match.position)
		range++;
	return range->region;
}

struct spill_plans spill_plans_copy(const struct spill_plans *plans)
{
	for (size_t i = 0; i < plans->n; i++)
		snapshot_ref(&plans->all[i].plan->snapshot);
	return *plans;
}

void spill_plans_fini(struct spill_plans *plans)
{
	for (size_t i = 0; i < plans->n; i++)
		snapshot_unref(&plans->all[i].plan->snapshot);
}
