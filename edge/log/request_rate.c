/* SPDX-License-Identifier: Apache-2.0
 *
 * request_rate: striped counters, which the control thread reads and resets.
 */
#include "edge/log/request_rate.h"

#include <math.h>

#include "core/base/error.h"
#include "core/base/obj.h"

enum { N_STRIPES = 64, GAP = 64 / sizeof(uint32_t) /* a cache line between stripes */ };

struct demand {
	size_t stride;
	_Atomic size_t n_workers;
	_Atomic uint32_t *counters; /* owned */
	double per_s[];             /* negative: no sample yet */
};

int demand_new(size_t n_services, struct demand **ret_demand)
{
	struct demand *demand = calloc(1, sizeof(*demand) + n_services * sizeof(double));

	if (!demand)
		return err_new(-ENOMEM);
	demand->stride = n_services + GAP;
	demand->counters = calloc(N_STRIPES * demand->stride, sizeof(*demand->counters));
	if (!demand->counters) {
		free(demand);
		return err_new(-ENOMEM);
	}
	for (size_t i = 0; i < n_services; i++)
		demand->per_s[i] = -1;
	*ret_demand = demand;
	return 0;
}

void demand_free(struct demand *demand)
{
	if (demand)
		free(demand->counters);
	free(demand);
}

_Atomic uint32_t *demand_counters(struct demand *demand)
{
	return demand->counters +
	       atomic_fetch_add(&demand->n_workers, 1) % N_STRIPES * demand->stride;
}

/* After a reload the average starts at the first sample, not at 0. */
uint32_t demand_take(struct demand *demand, size_t service)
{
	size_t n_workers = atomic_load(&demand->n_workers);
	double *per_s = &demand->per_s[service], n = 0;

	MUST(service + GAP < demand->stride);
	for (size_t i = 0; i < MIN(n_workers, (size_t)N_STRIPES); i++)
		n += atomic_exchange_explicit(&demand->counters[i * demand->stride + service], 0,
					      memory_order_relaxed);
	*per_s = *per_s < 0 ? n : demand_smooth(*per_s, n);
	return (uint32_t)lround(*per_s);
}
