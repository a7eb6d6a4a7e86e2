/* SPDX-License-Identifier: Apache-2.0
 *
 * outlier_timer: a timer, and a table with an entry for each origin that can be ejected.
 */
#include "edge/balance/outlier_timer.h"

#include "core/base/buf.h"
#include "core/base/error.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "core/metrics/metrics.h"

#define EJECTOR_KIND OBJ_KIND('e', 'j', 'c', 't')

enum { INTERVAL_MS = 200 };

enum ejector_metric {
	EJECTOR_METRIC_EJECTIONS,
	EJECTOR_METRIC_WITHHELD,
	EJECTOR_METRIC_EJECTED,
	EJECTOR_METRIC_PANICS,
	EJECTOR_METRIC_N
};

/* clang-format off */
static const struct metric_def metric_defs[EJECTOR_METRIC_N] = {
	[EJECTOR_METRIC_EJECTIONS] = { "meridian_edge_pool_ejections_total",          METRIC_COUNTER, "Counts origins ejected by outlier detection (passive health checks)." },
	[EJECTOR_METRIC_WITHHELD]  = { "meridian_edge_pool_ejections_withheld_total", METRIC_COUNTER, "Counts ejections that outlier detection skipped because too many origins were already ejected." },
	[EJECTOR_METRIC_EJECTED]   = { "meridian_edge_pool_ejected",                  METRIC_GAUGE,   "Reports the number of origins that are ejected or half-open (on trial after an ejection)." },
	[EJECTOR_METRIC_PANICS]    = { "meridian_edge_pool_panics",                   METRIC_GAUGE,   "Is 1 while the pool is in panic mode, otherwise 0. In panic mode so few origins are healthy that all origins receive requests." },
};
/* clang-format on */

struct ejector_entry {
	UT_hash_handle hh;
	uint64_t id;                /* the key */
	struct origin_stats *stats; /* a reference */
	struct outlier outlier;
	bool present; /* in the current view */
};

struct ejector_pool {
	const struct pool_conf *conf;
	const struct origin_pool_info *info; /* in the view */
	struct outlier_pool state;
	struct metric_block *metrics; /* NULL: no ejection or panic mode, or out of memory */
	bool in_panic;
};

struct ejector {
	uint32_t kind;
	struct ejector_setup setup;
	struct loop_timer timer;
	struct loop_task task; /* calls on_change */
	struct origin_view *view;
	const struct pool_conf *confs; /* of `pools` */
	struct ejector_pool *pools;
	size_t n_pools;
	struct ejector_entry *entries;
};

/* ---- entries ---- */

static struct span ejector_key(const uint64_t *id)
{
	return span_of(id, sizeof(*id));
}

static struct ejector_entry *ejector_find_entry(const struct ejector *ejector, uint64_t id)
{
	struct ejector_entry *entry;

	TABLE_FIND(ejector->entries, ejector_key(&id), entry);
	return entry;
}

static struct origin_counts ejector_read_counts(struct origin_stats *stats)
{
	struct origin_counts counts;

	origin_outcomes_read(&stats->outcomes, &counts);
	counts.n_requests = atomic_load_explicit(&stats->n_requests, memory_order_relaxed);
	counts.n_failed = atomic_load_explicit(&stats->n_failed, memory_order_relaxed);
	return counts;
}

static int ejector_add_entry(struct ejector *ejector, const struct origin_info *info)
{
	struct ejector_entry *entry = calloc(1, sizeof(*entry));

	if (!entry)
		return err_new(-ENOMEM);
	entry->id = info->id;
	if (!TABLE_ADD(ejector->entries, ejector_key(&entry->id), entry)) {
		free(entry);
		return err_new(-ENOMEM);
	}
	entry->stats = origin_stats_ref(info->stats);
	entry->present = true;
	origin_reset_streaks(&entry->stats->outcomes);
	const struct origin_counts counts = ejector_read_counts(entry->stats);
	outlier_init(&entry->outlier, &counts);
	return 0;
}

/* Ends any ejection, because nothing would end it later. */
static void ejector_free_entry(struct ejector *ejector, struct ejector_entry *entry)
{
	if (entry->stats->outcomes.ejection != ORIGIN_ACTIVE) {
		entry->stats->outcomes.ejection = ORIGIN_ACTIVE;
		loop_defer(ejector->setup.loop, &ejector->task);
	}
	TABLE_DELETE(ejector->entries, entry);
	origin_stats_unref(entry->stats);
	free(entry);
}

static int ejector_sync_entries(struct ejector *ejector)
{
	struct ejector_entry *entry, *next;
	int r = 0;

	TABLE_FOREACH (ejector->entries, entry, next)
		entry->present = false;
	for (size_t i = 0; i < ejector->n_pools; i++) {
		const struct ejector_pool *pool = &ejector->pools[i];
		for (size_t j = 0; pool_ejects(pool->conf) && j < pool->info->n_origins; j++) {
			const struct origin_info *info = &pool->info->origins[j];
			entry = ejector_find_entry(ejector, info->id);
			if (entry)
				entry->present = true;
			else if (info->stats && r == 0)
				r = ejector_add_entry(ejector, info);
		}
	}
	TABLE_FOREACH (ejector->entries, entry, next) {
		if (!entry->present)
			ejector_free_entry(ejector, entry);
	}
	return err_pass(r);
}

const struct outlier *ejector_find(const struct ejector *ejector, uint64_t id)
{
	const struct ejector_entry *entry = ejector_find_entry(ejector, id);

	return entry ? &entry->outlier : NULL;
}

/* ---- logs and metrics ---- */

static void ejector_report_event(const struct ejector_pool *pool, const struct origin_info *info,
				 const struct outlier *outlier, enum outlier_event event)
{
	struct log_field name = kv_str("pool", pool->conf->name);
	struct log_field server = kv_str("server", info->server);
	struct log_field addr = kv_addr("addr", &info->addr);
	struct log_field reason = kv_str("reason", outlier->reason);

	switch (event) {
	case OUTLIER_UNCHANGED:
	case OUTLIER_HALF_OPEN:
		return;
	case OUTLIER_EJECTED:
		metric_add(pool->metrics, EJECTOR_METRIC_EJECTIONS, 1);
		LOG_WARN("origin.ejected", name, server, addr, reason,
			 kv_int("for_ms", mono_diff_ms(outlier->until, outlier->ejected_at)),
			 kv_uint("times", outlier->n_ejections));
		return;
	case OUTLIER_RETURNED:
		LOG_INFO("origin.returned", name, server, addr, reason);
		return;
	case OUTLIER_WITHHELD:
		metric_add(pool->metrics, EJECTOR_METRIC_WITHHELD, 1);
		LOG_WARN("origin.ejection-withheld", name, server, addr, reason);
		return;
	}
	UNREACHABLE();
}

static void ejector_report_panic(struct ejector_pool *pool)
{
	if (pool->in_panic == pool->info->panics)
		return;
	pool->in_panic = pool->info->panics;
	metric_set(pool->metrics, EJECTOR_METRIC_PANICS, pool->in_panic);
	if (pool->in_panic)
		LOG_WARN("pool.panic", kv_str("pool", pool->conf->name),
			 kv_uint("up_below_pct", pool->conf->panic_below_pct));
	else
		LOG_INFO("pool.calm", kv_str("pool", pool->conf->name));
}

/* ---- evaluation ---- */

static struct outlier_member ejector_member(const struct ejector *ejector,
					    const struct origin_info *info,
					    struct ejector_entry *entry)
{
	const struct ejector_setup *setup = &ejector->setup;
	struct outlier_member member = {
		.outlier = &entry->outlier,
		.counts = ejector_read_counts(entry->stats),
		.up = info->state != ORIGIN_DOWN && !info->held,
		.has_weight = info->weight > 0,
	};

	if (entry->outlier.state == ORIGIN_EJECTED)
		member.passed = mono_before(entry->outlier.ejected_at,
					    setup->passed_at(info->id, setup->arg));
	if (entry->outlier.state == ORIGIN_HALF_OPEN)
		member.trial_done = origin_half_open_result(&entry->stats->outcomes, &member.trial);
	return member;
}

/* Returns true if the origin's ejection state changed. */
static bool ejector_apply_event(const struct ejector_pool *pool, const struct origin_info *info,
				struct ejector_entry *entry, enum outlier_event event)
{
	struct origin_outcomes *record = &entry->stats->outcomes;

	ejector_report_event(pool, info, &entry->outlier, event);
	if (event == OUTLIER_HALF_OPEN)
		origin_half_open_start(record);
	if (event == OUTLIER_RETURNED)
		origin_reset_streaks(record);
	if (record->ejection == entry->outlier.state)
		return false;
	record->ejection = entry->outlier.state;
	return true;
}

static bool ejector_evaluate_pool(const struct ejector *ejector, struct ejector_pool *pool)
{
	size_t n = 0, n_ejected = 0, n_all = pool->info->n_origins;
	CLEANUP(free_drop) struct outlier_member *members = calloc(n_all + 1, sizeof(*members));
	CLEANUP(free_drop) const struct origin_info **infos = calloc(n_all + 1, sizeof(void *));
	bool changed = false;

	if (!members || !infos)
		return false;
	for (size_t i = 0; i < n_all; i++) {
		struct ejector_entry *entry =
			ejector_find_entry(ejector, pool->info->origins[i].id);
		if (!entry)
			continue;
		infos[n] = &pool->info->origins[i];
		members[n] = ejector_member(ejector, infos[n], entry);
		n++;
	}
	outlier_evaluate(pool->conf, &pool->state, members, n, loop_now(ejector->setup.loop));
	for (size_t i = 0; i < n; i++) {
		struct ejector_entry *entry =
			CONTAINER_OF(members[i].outlier, struct ejector_entry, outlier);
		changed |= ejector_apply_event(pool, infos[i], entry, members[i].event);
		n_ejected += entry->outlier.state != ORIGIN_ACTIVE;
	}
	metric_set(pool->metrics, EJECTOR_METRIC_EJECTED, (int64_t)n_ejected);
	return changed;
}

static void on_ejector_timer(void *arg)
{
	struct ejector *ejector = OBJ_CAST(struct ejector, arg, EJECTOR_KIND);
	struct loop *loop = ejector->setup.loop;
	bool changed = false;

	for (size_t i = 0; i < ejector->n_pools; i++) {
		if (pool_ejects(ejector->pools[i].conf))
			changed |= ejector_evaluate_pool(ejector, &ejector->pools[i]);
	}
	if (changed)
		loop_defer(loop, &ejector->task);
	loop_timer_set(&ejector->timer, mono_add_ms(loop_now(loop), INTERVAL_MS));
}

static void on_ejector_change(void *arg)
{
	struct ejector *ejector = OBJ_CAST(struct ejector, arg, EJECTOR_KIND);

	ejector->setup.on_change(ejector->setup.arg);
}

/* ---- pools ---- */

static void ejector_free_pools(struct ejector *ejector)
{
	for (size_t i = 0; i < ejector->n_pools; i++)
		metric_block_free(ejector->pools[i].metrics);
	free(ejector->pools);
	ejector->pools = NULL;
	ejector->n_pools = 0;
	ejector->confs = NULL;
}

static int ejector_init_metrics(struct ejector_pool *pool, const struct pool_conf *conf)
{
	if (!pool_ejects(conf) && !conf->panic_below_pct)
		return 0;
	return err_pass(metric_block_new_for(metric_defs, EJECTOR_METRIC_N, "pool", conf->name,
					     &pool->metrics));
}

static int ejector_init_pools(struct ejector *ejector, const struct pool_conf *confs, size_t n)
{
	int r = 0;

	ejector_free_pools(ejector);
	ejector->pools = calloc(n + 1, sizeof(*ejector->pools));
	if (!ejector->pools)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < n && r == 0; i++) {
		ejector->n_pools = i + 1;
		r = ejector_init_metrics(&ejector->pools[i], &confs[i]);
	}
	if (r < 0) {
		ejector_free_pools(ejector);
		return err_pass(r);
	}
	ejector->confs = confs;
	return 0;
}

int ejector_set(struct ejector *ejector, const struct pool_conf *pools, struct origin_view *view)
{
	bool any = false;
	int r = pools == ejector->confs ? 0 : ejector_init_pools(ejector, pools, view->n_pools);

	snapshot_ref(&view->snapshot);
	origin_view_unref(ejector->view);
	ejector->view = view;
	for (size_t i = 0; i < ejector->n_pools; i++) {
		struct ejector_pool *pool = &ejector->pools[i];
		pool->conf = &pools[i];
		pool->info = &view->pools[i];
		ejector_report_panic(pool);
		any |= pool_ejects(pool->conf);
	}
	if (r == 0)
		r = ejector_sync_entries(ejector);
	if (!any)
		loop_timer_stop(&ejector->timer);
	else if (ejector->timer.at.ns == MONO_NEVER.ns)
		loop_timer_set(&ejector->timer,
			       mono_add_ms(loop_now(ejector->setup.loop), INTERVAL_MS));
	return err_pass(r);
}

int ejector_new(const struct ejector_setup *setup, struct ejector **ret_ejector)
{
	struct ejector *ejector = OBJ_NEW(struct ejector, EJECTOR_KIND);

	if (!ejector)
		return err_new(-ENOMEM);
	ejector->setup = *setup;
	ejector->task = (struct loop_task){ .fn = on_ejector_change, .arg = ejector };
	loop_timer_init(&ejector->timer, setup->loop, on_ejector_timer, ejector);
	*ret_ejector = ejector;
	return 0;
}

void ejector_free(struct ejector *ejector)
{
	struct ejector_entry *entry, *next;

	if (!ejector)
		return;
	TABLE_FOREACH (ejector->entries, entry, next)
		ejector_free_entry(ejector, entry);
	ejector_free_pools(ejector);
	loop_timer_stop(&ejector->timer);
	loop_undefer(ejector->setup.loop, &ejector->task);
	origin_view_unref(ejector->view);
	OBJ_FREE(ejector);
}
