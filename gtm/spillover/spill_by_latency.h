/* SPDX-License-Identifier: Apache-2.0
 *
 * spill_by_latency: selects which measured clients spill over, and to which region. The admission
 * limits decide each region's load. A plan gives every region that same load, with the least added
 * latency (docs/internals/steering.md). Immutable snapshots; any thread.
 *
 * A region that is *capped* by an override, slow start or its error rate is in no plan: it keeps
 * the clients that the hash gives it, so that the stated share holds.
 */
#pragma once

#include "gtm/proximity/cohorts.h"
#include "gtm/spillover/flow_model.h"

enum { MAX_SPILL_PLANS = 32 };

/* With the flow model, this determines a plan. Zero-initialized, and compared with memcmp(). */
struct spill_plan_input {
	struct cohorts *cohorts;
	region_set regions; /* those of the service's lead name that have the service */
	struct admit_shares admits[STEER_MAX_REGIONS];
	struct admit_shares resolver_admits[STEER_MAX_REGIONS]; /* for resolvers of unknown size */
	uint32_t demand_rps[STEER_MAX_REGIONS];
};

struct spill_plan {
	struct snapshot snapshot;
	struct spill_plan_input input; /* holds a reference to the cohorts */
	region_set homes;              /* whose measured clients it assigns */
	double *shares;                /* owned: the result, as from flow_add_shares() */
	struct plan_range *ranges;     /* owned */
	struct cohort_plan {
		uint32_t first_range;
		uint8_t home; /* NO_REGION: the cohort is not assigned */
	} of_cohort[];
};

/* Errors: -ENOMEM. */
int spill_plan_new(const struct spill_plan_input *input, const struct flow_model *flow,
		   struct spill_plan **ret_plan);
/* The region for a client with this ranking and steer_hash(), or NO_REGION if the plan does not
 * cover it. No allocation, no lock. */
uint8_t spill_plan_region(const struct spill_plan *plan, const struct client_net *client,
			  struct span order, uint64_t hash);

/* The plans of all services. Zero-initialized; equal sets have equal bytes. */
struct spill_plans {
	size_t n;
	struct service_plan {
		size_t service;
		struct spill_plan *plan; /* a reference */
	} all[MAX_SPILL_PLANS];
};
struct spill_plans spill_plans_copy(const struct spill_plans *plans);
void spill_plans_fini(struct spill_plans *plans);
