/* SPDX-License-Identifier: Apache-2.0
 *
 * outlier_ejector: a timer, and a table with an entry for each origin that can be ejected.
 */
#include "edge/balance/outlier_ejector.h"

#include "core/base/buf.h"
#include "core/base/error.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "core/metrics/metrics.h"

#define EJECTOR_KIND OBJ_KIND('e', 'j', 'c', 't')

enum { LOOK_MS = 200 };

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

struct mind {
	UT_hash_handle hh;
	uint64_t id;                /* the key */
	struct origin_stats *stats; /* a reference */
	struct outlier outlier;
	bool present; /* in the current view */
};

struct ejector_pool {
	const struct pool_conf *conf;
	const struct origin_pool_fact *fact; /* in the view */
	struct outlier_pool state;
	struct metric_block *metrics; /* NULL: no ejection or panic mode, or out of memory */
	bool panics;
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
	struct mind *minds;
};

/* ---- entries ---- */

static struct span id_span(const uint64_t *id)
{
	return span_of(id, sizeof(*id));
}

static struct mind *mind_find(const struct ejector *ejector, uint64_t id)
{
	struct mind *mind;

	TABLE_FIND(ejector->minds, id_span(&id), mind);
	return mind;
}

static struct origin_counts counts_read(struct origin_stats *stats)
{
	struct origin_counts counts;

	origin_record_read(&stats->record, &counts);
	counts.n_requests = atomic_load_explicit(&stats->n_requests, memory_order_relaxed);
	counts.n_failed = atomic_load_explicit(&stats->n_failed, memory_order_relaxed);
	return counts;
}

static int mind_make(struct ejector *ejector, const struct origin_fact *fact)
{
	struct mind *mind = calloc(1, sizeof(*mind));

	if (!mind)
		return err_new(-ENOMEM);
	mind->id = fact->id;
	if (!TABLE_ADD(ejector->minds, id_span(&mind->id), mind)) {
		free(mind);
		return err_new(-ENOMEM);
	}
	mind->stats = origin_stats_ref(fact->stats);
	mind->present = true;
	origin_record_forget_rows(&mind->stats->record);
	const struct origin_counts counts = counts_read(mind->stats);
	outlier_begin(&mind->outlier, &counts);
	return 0;
}

/* Ends any ejection, because nothing would end it later. */
static void mind_free(struct ejector *ejector, struct mind *mind)
{
	if (mind->stats->record.standing != ORIGIN_IN) {
		mind->stats->record.standing = ORIGIN_IN;
		loop_defer(ejector->setup.loop, &ejector->task);
	}
	TABLE_DELETE(ejector->minds, mind);
	origin_stats_unref(mind->stats);
	free(mind);
}

static int minds_renew(struct ejector *ejector)
{
	struct mind *mind, *next;
	int r = 0;

	TABLE_FOREACH (ejector->minds, mind, next)
		mind->present = false;
	for (size_t i = 0; i < ejector->n_pools; i++) {
		const struct ejector_pool *pool = &ejector->pools[i];
		for (size_t j = 0; pool_ejects(pool->conf) && j < pool->fact->n_origins; j++) {
			const struct origin_fact *fact = &pool->fact->origins[j];
			mind = mind_find(ejector, fact->id);
			if (mind)
				mind->present = true;
			else if (fact->stats && r == 0)
				r = mind_make(ejector, fact);
		}
	}
	TABLE_FOREACH (ejector->minds, mind, next) {
		if (!mind->present)
			mind_free(ejector, mind);
	}
	return err_pass(r);
}

const struct outlier *ejector_find(const struct ejector *ejector, uint64_t id)
{
	const struct mind *mind = mind_find(ejector, id);

	return mind ? &mind->outlier : NULL;
}

/* ---- logs and metrics ---- */

static void event_tell(const struct ejector_pool *pool, const struct origin_fact *fact,
		       const struct outlier *outlier, enum outlier_event event)
{
	struct log_field name = kv_str("pool", pool->conf->name);
	struct log_field server = kv_str("server", fact->server);
	struct log_field addr = kv_addr("addr", &fact->addr);
	struct log_field reason = kv_str("reason", outlier->why);

	switch (event) {
	case OUTLIER_NOTHING:
	case OUTLIER_ON_TRIAL:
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

static void panic_tell(struct ejector_pool *pool)
{
	if (pool->panics == pool->fact->panics)
		return;
	pool->panics = pool->fact->panics;
	metric_set(pool->metrics, EJECTOR_METRIC_PANICS, pool->panics);
	if (pool->panics)
		LOG_WARN("pool.panic", kv_str("pool", pool->conf->name),
			 kv_uint("up_below_pct", pool->conf->panic_below_pct));
	else
		LOG_INFO("pool.calm", kv_str("pool", pool->conf->name));
}

/* ---- evaluation ---- */

static struct outlier_member member_of(const struct ejector *ejector,
				       const struct origin_fact *fact, struct mind *mind)
{
	const struct ejector_setup *setup = &ejector->setup;
	struct outlier_member member = {
		.outlier = &mind->outlier,
		.counts = counts_read(mind->stats),
		.up = fact->state != ORIGIN_DOWN && !fact->held,
		.weighs = fact->weight > 0,
	};

	if (mind->outlier.standing == ORIGIN_EJECTED)
		member.passed = mono_before(mind->outlier.ejected_at,
					    setup->passed_at(fact->id, setup->arg));
	if (mind->outlier.standing == ORIGIN_ON_TRIAL)
		member.tried = origin_trial_result(&mind->stats->record, &member.trial);
	return member;
}

/* Returns true if the origin's ejection state changed. */
static bool event_take(const struct ejector_pool *pool, const struct origin_fact *fact,
		       struct mind *mind, enum outlier_event event)
{
	struct origin_record *record = &mind->stats->record;

	event_tell(pool, fact, &mind->outlier, event);
	if (event == OUTLIER_ON_TRIAL)
		origin_trial_open(record);
	if (event == OUTLIER_RETURNED)
		origin_record_forget_rows(record);
	if (record->standing == mind->outlier.standing)
		return false;
	record->standing = mind->outlier.standing;
	return true;
}

static bool pool_look(const struct ejector *ejector, struct ejector_pool *pool)
{
	size_t n = 0, n_out = 0, n_all = pool->fact->n_origins;
	CLEANUP(free_drop) struct outlier_member *members = calloc(n_all + 1, sizeof(*members));
	CLEANUP(free_drop) const struct origin_fact **facts = calloc(n_all + 1, sizeof(void *));
	bool changed = false;

	if (!members || !facts)
		return false;
	for (size_t i = 0; i < n_all; i++) {
		struct mind *mind = mind_find(ejector, pool->fact->origins[i].id);
		if (!mind)
			continue;
		facts[n] = &pool->fact->origins[i];
		members[n] = member_of(ejector, facts[n], mind);
		n++;
	}
	outlier_look(pool->conf, &pool->state, members, n, loop_now(ejector->setup.loop));
	for (size_t i = 0; i < n; i++) {
		struct mind *mind = CONTAINER_OF(members[i].outlier, struct mind, outlier);
		changed |= event_take(pool, facts[i], mind, members[i].event);
		n_out += mind->outlier.standing != ORIGIN_IN;
	}
	metric_set(pool->metrics, EJECTOR_METRIC_EJECTED, (int64_t)n_out);
	return changed;
}

static void on_timer(void *arg)
{
	struct ejector *ejector = OBJ_CAST(struct ejector, arg, EJECTOR_KIND);
	struct loop *loop = ejector->setup.loop;
	bool changed = false;

	for (size_t i = 0; i < ejector->n_pools; i++) {
		if (pool_ejects(ejector->pools[i].conf))
			changed |= pool_look(ejector, &ejector->pools[i]);
	}
	if (changed)
		loop_defer(loop, &ejector->task);
	loop_timer_set(&ejector->timer, mono_add_ms(loop_now(loop), LOOK_MS));
}

static void on_task(void *arg)
{
	struct ejector *ejector = OBJ_CAST(struct ejector, arg, EJECTOR_KIND);

	ejector->setup.on_change(ejector->setup.arg);
}

/* ---- pools ---- */

static void pools_free(struct ejector *ejector)
{
	for (size_t i = 0; i < ejector->n_pools; i++)
		metric_block_free(ejector->pools[i].metrics);
	free(ejector->pools);
	ejector->pools = NULL;
	ejector->n_pools = 0;
	ejector->confs = NULL;
}

static int metrics_make(struct ejector_pool *pool, const struct pool_conf *conf)
{
	if (!pool_ejects(conf) && !conf->panic_below_pct)
		return 0;
	return err_pass(metric_block_new_for(metric_defs, EJECTOR_METRIC_N, "pool", conf->name,
					     &pool->metrics));
}

static int pools_make(struct ejector *ejector, const struct pool_conf *confs, size_t n)
{
	int r = 0;

	pools_free(ejector);
	ejector->pools = calloc(n + 1, sizeof(*ejector->pools));
	if (!ejector->pools)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < n && r == 0; i++) {
		ejector->n_pools = i + 1;
		r = metrics_make(&ejector->pools[i], &confs[i]);
	}
	if (r < 0) {
		pools_free(ejector);
		return err_pass(r);
	}
	ejector->confs = confs;
	return 0;
}

int ejector_set(struct ejector *ejector, const struct pool_conf *pools, struct origin_view *view)
{
	bool any = false;
	int r = pools == ejector->confs ? 0 : pools_make(ejector, pools, view->n_pools);

	snapshot_ref(&view->snapshot);
	origin_view_unref(ejector->view);
	ejector->view = view;
	for (size_t i = 0; i < ejector->n_pools; i++) {
		struct ejector_pool *pool = &ejector->pools[i];
		pool->conf = &pools[i];
		pool->fact = &view->pools[i];
		panic_tell(pool);
		any |= pool_ejects(pool->conf);
	}
	if (r == 0)
		r = minds_renew(ejector);
	if (!any)
		loop_timer_stop(&ejector->timer);
	else if (ejector->timer.at.ns == MONO_NEVER.ns)
		loop_timer_set(&ejector->timer,
			       mono_add_ms(loop_now(ejector->setup.loop), LOOK_MS));
	return err_pass(r);
}

int ejector_new(const struct ejector_setup *setup, struct ejector **ret_ejector)
{
	struct ejector *ejector = OBJ_NEW(struct ejector, EJECTOR_KIND);

	if (!ejector)
		return err_new(-ENOMEM);
	ejector->setup = *setup;
	ejector->task = (struct loop_task){ .fn = on_task, .arg = ejector };
	loop_timer_init(&ejector->timer, setup->loop, on_timer, ejector);
	*ret_ejector = ejector;
	return 0;
}

void ejector_free(struct ejector *ejector)
{
	struct mind *mind, *next;

	if (!ejector)
		return;
	TABLE_FOREACH (ejector->minds, mind, next)
		mind_free(ejector, mind);
	pools_free(ejector);
	loop_timer_stop(&ejector->timer);
	loop_undefer(ejector->setup.loop, &ejector->task);
	origin_view_unref(ejector->view);
	OBJ_FREE(ejector);
}
