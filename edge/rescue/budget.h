/* SPDX-License-Identifier: Apache-2.0
 *
 * budget: how much an edge takes to others, and how much from them. One a plan, shared by the
 * workers: the control thread sets the rates once a second, and a request that is rescued takes a
 * token. All others only read. Any thread; time is given.
 */
#pragma once

#include "cluster/records/rescue_targets.h"
#include "core/base/clock.h"

enum { BUDGET_WHOLE = 1000 };

struct budget;

/* Of the edge, or of a service there; of its own clients alone. */
struct budget_load {
	uint32_t load_rps;
	uint32_t capacity_rps;    /* 0: any */
	bool is_full;             /* of something else than requests */
	uint32_t metric_permille; /* of the limit of a metric that falls when requests leave */
};

int budget_new(size_t n_services, struct budget **ret_budget); /* Errors: -ENOMEM. */
void budget_free(struct budget *budget);                       /* NULL is fine */

/* `share`: so many thousandths of a room that is the region's are ours. */
void budget_set_edge(struct budget *budget, struct budget_load load, uint32_t share);
void budget_set_service(struct budget *budget, size_t service, struct budget_load load);

/* So many thousandths of its requests are more than there is capacity for. */
uint32_t budget_excess(const struct budget *budget, size_t service);
/* One request to the row's i-th target. False: our part of its room is used up. */
bool budget_send(struct budget *budget, size_t service, const struct rescue_row *row, size_t i,
		 mono_t now);
/* One request of another edge's. False: our own clients leave no room for it. */
bool budget_take(struct budget *budget, size_t service, mono_t now);
