/* SPDX-License-Identifier: Apache-2.0
 *
 * cache: opens and resizes the cache stores, and updates their metrics. A timer sweeps out purged
 * and unused responses in small steps.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/control/control_priv.h"

enum { SWEEP_MS = 50, SWEEP_STEPS = 8 };

static void on_sweep(void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);
	const struct edge_plan *plan = control->plan;
	struct cache_stats stats, sum = { 0 };

	for (size_t i = 0; i < plan->edge->n_stores; i++) {
		for (unsigned step = 0; step < SWEEP_STEPS; step++) {
			if (cache_sweep(plan->caches[i], loop_wall_s(control->loop)))
				break;
		}
		cache_stats(plan->caches[i], &stats);
		sum.n_objects += stats.n_objects;
		sum.bytes += stats.bytes;
		sum.n_flights += stats.n_flights;
	}
	metric_set(control->daemon.metrics, CONTROL_METRIC_CACHE_OBJECTS, (int64_t)sum.n_objects);
	metric_set(control->daemon.metrics, CONTROL_METRIC_CACHE_BYTES, (int64_t)sum.bytes);
	metric_set(control->daemon.metrics, CONTROL_METRIC_CACHE_FLIGHTS, (int64_t)sum.n_flights);
	control_purge_look(control);
	loop_timer_set(&control->sweep, mono_add_ms(loop_now(control->loop), SWEEP_MS));
}

/* Call before the workers get the stores. */
static void stores_open(struct control *control)
{
	const struct edge_plan *plan = control->plan;

	for (size_t i = 0; i < plan->edge->n_stores; i++)
		cache_open_disk(plan->caches[i], &plan->edge->stores[i],
				loop_wall_s(control->loop));
}

void control_cache_start(struct control *control)
{
	stores_open(control);
	loop_timer_init(&control->sweep, control->loop, on_sweep, control);
	if (control->plan->edge->n_stores)
		on_sweep(control);
}

void control_cache_taken(struct control *control)
{
	const struct edge_plan *plan = control->plan;

	stores_open(control);
	for (size_t i = 0; i < plan->edge->n_stores; i++)
		cache_set_conf(plan->caches[i], &plan->edge->stores[i]);
	if (plan->edge->n_stores)
		on_sweep(control);
	else
		loop_timer_stop(&control->sweep);
}

void control_cache_hand_over(struct control *control)
{
	for (size_t i = 0; i < control->plan->edge->n_stores; i++)
		cache_leave_disk(control->plan->caches[i]);
}
