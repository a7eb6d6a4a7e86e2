/* SPDX-License-Identifier: Apache-2.0
 *
 * cache_stores: opens and resizes the cache stores, and updates their metrics. A timer sweeps out
 * purged and unused responses in small steps.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/control/control_priv.h"

enum { SWEEP_MS = 50, SWEEP_STEPS = 8 };

static void on_cache_sweep_timer(void *arg)
{
	struct edge_control *control = OBJ_CAST(struct edge_control, arg, CONTROL_KIND);
	const struct edge_config *config = control->env.config;
	struct cache_stats stats, sum = { 0 };

	for (size_t i = 0; i < config->edge->n_stores; i++) {
		for (unsigned step = 0; step < SWEEP_STEPS; step++) {
			if (cache_sweep(config->caches[i], loop_wall_s(control->env.loop)))
				break;
		}
		cache_stats(config->caches[i], &stats);
		sum.n_objects += stats.n_objects;
		sum.bytes += stats.bytes;
		sum.n_inflight += stats.n_inflight;
	}
	metric_set(control->daemon.metrics, CONTROL_METRIC_CACHE_OBJECTS, (int64_t)sum.n_objects);
	metric_set(control->daemon.metrics, CONTROL_METRIC_CACHE_BYTES, (int64_t)sum.bytes);
	metric_set(control->daemon.metrics, CONTROL_METRIC_CACHE_INFLIGHT, (int64_t)sum.n_inflight);
	edge_purge_expire(control);
	loop_timer_set(&control->sweep, mono_add_ms(loop_now(control->env.loop), SWEEP_MS));
}

/* Call before the workers get the stores. */
static void open_store_disks(struct edge_control *control)
{
	const struct edge_config *config = control->env.config;

	for (size_t i = 0; i < config->edge->n_stores; i++)
		cache_open_disk(config->caches[i], &config->edge->stores[i],
				loop_wall_s(control->env.loop));
}

void edge_cache_start(struct edge_control *control)
{
	open_store_disks(control);
	loop_timer_init(&control->sweep, control->env.loop, on_cache_sweep_timer, control);
	if (control->env.config->edge->n_stores)
		on_cache_sweep_timer(control);
}

void edge_cache_release_removed(struct edge_control *control, const struct edge_config *next)
{
	for (size_t i = 0; i < control->env.config->edge->n_stores; i++) {
		struct cache *cache = control->env.config->caches[i];
		bool is_kept = false;

		for (size_t k = 0; k < next->edge->n_stores; k++)
			is_kept |= next->caches[k] == cache;
		if (!is_kept)
			cache_release_disk(cache);
	}
}

void edge_cache_apply(struct edge_control *control)
{
	const struct edge_config *config = control->env.config;

	open_store_disks(control);
	cluster_purge_align(control);
	for (size_t i = 0; i < config->edge->n_stores; i++)
		cache_set_conf(config->caches[i], &config->edge->stores[i]);
	if (config->edge->n_stores)
		on_cache_sweep_timer(control);
	else
		loop_timer_stop(&control->sweep);
}

void edge_cache_hand_over(struct edge_control *control)
{
	for (size_t i = 0; i < control->env.config->edge->n_stores; i++)
		cache_release_disk(control->env.config->caches[i]);
}
