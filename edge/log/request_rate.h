/* SPDX-License-Identifier: Apache-2.0
 *
 * request_rate: how many requests each service of a plan gets. Workers count, each on cache lines
 * of its own as long as there are enough; the control thread makes rates of it.
 */
#pragma once

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

struct demand;

/* Errors: -ENOMEM. */
int demand_new(size_t n_services, struct demand **ret_demand);
void demand_free(struct demand *demand); /* NULL is fine */

/* For one more worker: a counter a service, borrowed. Any thread. */
_Atomic uint32_t *demand_counters(struct demand *demand);
/* `counters` NULL: nobody asks. */
static inline void demand_count(_Atomic uint32_t *counters, size_t service)
{
	if (counters)
		atomic_fetch_add_explicit(&counters[service], 1, memory_order_relaxed);
}

/* Requests a second, smoothed. The control thread, once a second for each. */
uint32_t demand_take(struct demand *demand, size_t service);
/* Half of a step is seen after 2 s. */
static inline double demand_smooth(double past_per_s, double now_per_s)
{
	return 0.7 * past_per_s + 0.3 * now_per_s;
}
