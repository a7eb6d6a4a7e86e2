/* SPDX-License-Identifier: Apache-2.0
 *
 * outlier_detection: the rules that eject and restore origins, and the ejector that applies them.
 *
 * Origins are compared with the median, not the mean and standard deviation. Of five origins none
 * can be two deviations out, and if none ever fails, a single failure makes an outlier. See
 * docs/internals/load-balancing.md.
 */
#include "edge/balance/outlier_detection.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/buf.h"
#include "core/base/error.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "core/metrics/metrics.h"

enum { MIN_COMPARED = 3, PERMILLE = 1000, US_PER_MS = 1000 };

struct outlier_pass {
	const struct pool_conf *conf;
	struct outlier_pool *pool;
	struct outlier_member *members;
	size_t n;
	mono_t now;
};

/* The least severe result that fails a trial request, by cause of ejection. */
static const enum origin_result trial_fails_from[] = {
	[OUTLIER_MAX_FAILS] = ORIGIN_UNANSWERED,         [OUTLIER_UNANSWERED] = ORIGIN_UNANSWERED,
	[OUTLIER_GATEWAY_ERRORS] = ORIGIN_GATEWAY_ERROR, [OUTLIER_5XX] = ORIGIN_ERROR,
	[OUTLIER_FAILURE_RATE] = ORIGIN_ERROR,           [OUTLIER_LATENCY] = ORIGIN_UNANSWERED,
};

static bool outlier_in_rotation(const struct outlier_member *member)
{
	return member->outlier->state == ORIGIN_ACTIVE;
}

static bool outlier_is_usable(const struct outlier_member *member)
{
	return member->up && member->has_weight && outlier_in_rotation(member);
}

/* ---- ejection ---- */

static void outlier_eject(const struct outlier_pass *pass, struct outlier_member *member,
			  enum outlier_cause cause)
{
	struct outlier *outlier = member->outlier;
	const struct outliers_conf *conf = &pass->conf->outlier_detection;
	int64_t time_ms = pass->conf->fail_timeout_ms;

	outlier->n_ejections++;
	if (cause != OUTLIER_MAX_FAILS)
		time_ms = MIN(conf->ejection_time_ms * outlier->n_ejections,
			      conf->max_ejection_time_ms);
	outlier->state = ORIGIN_EJECTED;
	outlier->cause = cause;
	outlier->ejected_at = pass->now;
	outlier->until = mono_add_ms(pass->now, time_ms);
	member->event = OUTLIER_EJECTED;
}

static void outlier_restore(const struct outlier_pass *pass, struct outlier_member *member,
			    const char *reason)
{
	struct outlier *outlier = member->outlier;

	outlier->state = ORIGIN_ACTIVE;
	outlier->window = member->counts;
	outlier->decay_at = mono_add_ms(pass->now, pass->conf->outlier_detection.ejection_time_ms);
	memset(outlier->unanswered, 0, sizeof(outlier->unanswered));
	snprintf(outlier->reason, sizeof(outlier->reason), "%s", reason);
	member->event = OUTLIER_RETURNED;
}

static bool outlier_may_eject(const struct outlier_pass *pass, const struct outlier_member *member,
			      enum outlier_cause cause)
{
	size_t n_ejected = 0, n_usable = 0;

	for (size_t i = 0; i < pass->n; i++) {
		const struct outlier_member *other = &pass->members[i];
		n_ejected += !outlier_in_rotation(other);
		n_usable += other != member && outlier_is_usable(other);
	}
	if (n_usable == 0)
		return false;
	return cause == OUTLIER_MAX_FAILS || n_ejected == 0 ||
	       (n_ejected + 1) * 100 <= pass->n * pass->conf->outlier_detection.max_ejected_pct;
}

/* Ejects the member if the limits allow it. */
static void outlier_try_eject(const struct outlier_pass *pass, struct outlier_member *member,
			      enum outlier_cause cause, const char *reason)
{
	struct outlier *outlier = member->outlier;

	if (outlier_may_eject(pass, member, cause)) {
		outlier_eject(pass, member, cause);
	} else if (!mono_before(pass->now, outlier->withhold_at)) {
		outlier->withhold_at =
			mono_add_ms(pass->now, pass->conf->outlier_detection.ejection_time_ms);
		member->event = OUTLIER_WITHHELD;
	} else {
		return;
	}
	snprintf(outlier->reason, sizeof(outlier->reason), "%s", reason);
}

/* ---- recovery ---- */

static void evaluate_ejected(const struct outlier_pass *pass, struct outlier_member *member)
{
	struct outlier *outlier = member->outlier;

	/* A passed check proves only that the origin responds, not that requests succeed. */
	if (member->passed && pass->conf->outlier_detection.return_on_check &&
	    outlier->cause <= OUTLIER_UNANSWERED) {
		outlier_restore(pass, member, "a health check passed");
	} else if (!mono_before(pass->now, outlier->until)) {
		if (!member->has_weight) {
			outlier_restore(pass, member, "the ejection time ended");
			return;
		}
		outlier->state = ORIGIN_HALF_OPEN;
		member->event = OUTLIER_HALF_OPEN;
	}
}

static void evaluate_half_open(const struct outlier_pass *pass, struct outlier_member *member)
{
	struct outlier *outlier = member->outlier;

	if (!member->trial_done)
		return;
	if (member->trial < trial_fails_from[outlier->cause]) {
		outlier_restore(pass, member, "the trial request succeeded");
		return;
	}
	outlier_eject(pass, member, outlier->cause);
	snprintf(outlier->reason, sizeof(outlier->reason), "the trial request got %s",
		 member->trial == ORIGIN_UNANSWERED ? "no response" : "an error");
}

/* If no origin is usable, ejected ones return: an unreliable origin is better than none. */
static void outlier_fail_open(const struct outlier_pass *pass)
{
	for (size_t i = 0; i < pass->n; i++) {
		if (outlier_is_usable(&pass->members[i]))
			return;
	}
	for (size_t i = 0; i < pass->n; i++) {
		struct outlier_member *member = &pass->members[i];
		if (!outlier_in_rotation(member) && member->up && member->has_weight)
			outlier_restore(pass, member, "no other origin is usable");
	}
}

/* ---- failure counts ---- */

static void outlier_advance_slice(const struct outlier_pass *pass)
{
	struct outlier_pool *pool = pass->pool;

	if (mono_before(pass->now, pool->slice_until))
		return;
	pool->slice = (pool->slice + 1) % OUTLIER_SLICES;
	pool->slice_until = mono_add_ms(pass->now, pass->conf->fail_timeout_ms / OUTLIER_SLICES);
	for (size_t i = 0; i < pass->n; i++)
		pass->members[i].outlier->unanswered[pool->slice] = 0;
}

/* Returns the number of requests without a response within fail_timeout. */
static uint32_t count_unanswered(const struct outlier_pass *pass, struct outlier_member *member)
{
	struct outlier *outlier = member->outlier;
	uint32_t sum = 0;

	outlier->unanswered[pass->pool->slice] +=
		member->counts.n_unanswered - outlier->seen.n_unanswered;
	outlier->seen = member->counts;
	for (size_t i = 0; i < OUTLIER_SLICES; i++)
		sum += outlier->unanswered[i];
	return sum;
}

static bool at_threshold(uint32_t n, uint32_t limit)
{
	return limit && n >= limit;
}

static void evaluate_failures(const struct outlier_pass *pass, struct outlier_member *member,
			      uint32_t n_unanswered)
{
	const struct outliers_conf *conf = &pass->conf->outlier_detection;
	const uint32_t *longest = member->counts.longest;
	char reason[OUTLIER_REASON_BYTES];

	if (at_threshold(n_unanswered, pass->conf->max_fails)) {
		snprintf(reason, sizeof(reason), "%u requests without a response within %g s",
			 n_unanswered, (double)pass->conf->fail_timeout_ms / MS_PER_S);
		outlier_try_eject(pass, member, OUTLIER_MAX_FAILS, reason);
	} else if (at_threshold(longest[ORIGIN_UNANSWERED], conf->consecutive_unanswered)) {
		snprintf(reason, sizeof(reason), "%u requests in a row without a response",
			 longest[ORIGIN_UNANSWERED]);
		outlier_try_eject(pass, member, OUTLIER_UNANSWERED, reason);
	} else if (at_threshold(longest[ORIGIN_GATEWAY_ERROR], conf->consecutive_gateway_errors)) {
		snprintf(reason, sizeof(reason), "502, 503, 504 or no response %u times in a row",
			 longest[ORIGIN_GATEWAY_ERROR]);
		outlier_try_eject(pass, member, OUTLIER_GATEWAY_ERRORS, reason);
	} else if (at_threshold(longest[ORIGIN_ERROR], conf->consecutive_5xx)) {
		snprintf(reason, sizeof(reason), "5xx or no response %u times in a row",
			 longest[ORIGIN_ERROR]);
		outlier_try_eject(pass, member, OUTLIER_5XX, reason);
	}
}

static void evaluate_origin(const struct outlier_pass *pass, struct outlier_member *member)
{
	struct outlier *outlier = member->outlier;
	uint32_t n_unanswered = count_unanswered(pass, member);

	member->event = OUTLIER_UNCHANGED;
	switch (outlier->state) {
	case ORIGIN_EJECTED:
		evaluate_ejected(pass, member);
		return;
	case ORIGIN_HALF_OPEN:
		evaluate_half_open(pass, member);
		return;
	case ORIGIN_ACTIVE:
		break;
	}
	if (outlier->n_ejections && !mono_before(pass->now, outlier->decay_at)) {
		outlier->n_ejections--;
		outlier->decay_at =
			mono_add_ms(pass->now, pass->conf->outlier_detection.ejection_time_ms);
	}
	if (member->up)
		evaluate_failures(pass, member, n_unanswered);
}

/* ---- comparison with the median, once per window ---- */

struct outlier_metric {
	enum outlier_cause cause;
	/* Returns false if there are too few samples. */
	bool (*measure)(const struct outlier_member *member, uint32_t min_requests,
			uint32_t *ret_value);
	void (*describe)(uint32_t value, uint32_t median, char *ret_reason);
	uint64_t factor, floor; /* an outlier exceeds both factor * median and floor */
	uint32_t min_requests;
};

static bool measure_failure_rate(const struct outlier_member *member, uint32_t min_requests,
				 uint32_t *ret_value)
{
	const struct origin_counts *since = &member->outlier->window;
	uint64_t n = member->counts.n_requests - since->n_requests;

	if (n < min_requests)
		return false;
	*ret_value = (uint32_t)((member->counts.n_failed - since->n_failed) * PERMILLE / n);
	return true;
}

static bool measure_latency_us(const struct outlier_member *member, uint32_t min_requests,
			       uint32_t *ret_value)
{
	uint32_t n;

	*ret_value = origin_typical_us(member->outlier->window.latency, member->counts.latency, &n);
	return n >= min_requests;
}

static void describe_failure_rate(uint32_t value, uint32_t median, char *ret_reason)
{
	snprintf(ret_reason, OUTLIER_REASON_BYTES,
		 "%g %% of its requests fail, the pool's median is %g %%", value / 10.0,
		 median / 10.0);
}

static void describe_latency(uint32_t value, uint32_t median, char *ret_reason)
{
	snprintf(ret_reason, OUTLIER_REASON_BYTES,
		 "responses take %.3g ms, the pool's median is %.3g ms", (double)value / US_PER_MS,
		 (double)median / US_PER_MS);
}

static int compare_outlier_values(const void *a, const void *b)
{
	const uint32_t *lhs = a, *rhs = b;

	return *lhs < *rhs ? -1 : *lhs > *rhs;
}

/* Computes the lower median. Returns false if too few origins can be compared. */
static bool outlier_median(const struct outlier_pass *pass, const struct outlier_metric *metric,
			   uint32_t *ret_median)
{
	CLEANUP(free_drop) uint32_t *values = calloc(pass->n + 1, sizeof(*values));
	size_t n = 0;

	for (size_t i = 0; values && i < pass->n; i++) {
		const struct outlier_member *member = &pass->members[i];
		n += outlier_is_usable(member) &&
		     metric->measure(member, metric->min_requests, &values[n]);
	}
	if (n < MIN_COMPARED)
		return false;
	qsort(values, n, sizeof(*values), compare_outlier_values);
	*ret_median = values[(n - 1) / 2];
	return true;
}

/* Returns NULL if no member exceeds `limit`. */
static struct outlier_member *outlier_find_worst(const struct outlier_pass *pass,
						 const struct outlier_metric *metric,
						 uint64_t limit, uint32_t *ret_value)
{
	struct outlier_member *worst = NULL;
	uint32_t value;

	for (size_t i = 0; i < pass->n; i++) {
		struct outlier_member *member = &pass->members[i];
		if (!outlier_is_usable(member) ||
		    !metric->measure(member, metric->min_requests, &value) || value <= limit)
			continue;
		worst = member;
		limit = *ret_value = value;
	}
	return worst;
}

/* Ejects the worst first, until an ejection is withheld. */
static void eject_above_median(const struct outlier_pass *pass, const struct outlier_metric *metric)
{
	struct outlier_member *worst;
	char reason[OUTLIER_REASON_BYTES];
	uint32_t median, value;

	if (!outlier_median(pass, metric, &median))
		return;
	while ((worst = outlier_find_worst(pass, metric,
					   MAX(metric->factor * median, metric->floor), &value))) {
		metric->describe(value, median, reason);
		outlier_try_eject(pass, worst, metric->cause, reason);
		if (outlier_in_rotation(worst))
			return;
	}
}

static void evaluate_window(const struct outlier_pass *pass)
{
	const struct outliers_conf *conf = &pass->conf->outlier_detection;
	const struct outlier_metric by_failures = {
		OUTLIER_FAILURE_RATE,
		measure_failure_rate,
		describe_failure_rate,
		conf->failure_rate.factor,
		conf->failure_rate.above_pct * UINT64_C(10),
		conf->failure_rate.min_requests,
	};
	const struct outlier_metric by_latency = {
		OUTLIER_LATENCY,
		measure_latency_us,
		describe_latency,
		conf->latency.factor,
		(uint64_t)conf->latency.above_ms * US_PER_MS,
		conf->latency.min_requests,
	};

	if (conf->failure_rate.set)
		eject_above_median(pass, &by_failures);
	if (conf->latency.set)
		eject_above_median(pass, &by_latency);
}

static void outlier_advance_window(const struct outlier_pass *pass)
{
	struct outlier_pool *pool = pass->pool;

	if (mono_before(pass->now, pool->window_until))
		return;
	if (pool->window_until.ns)
		evaluate_window(pass);
	pool->window_until = mono_add_ms(pass->now, pass->conf->outlier_detection.window_ms);
	for (size_t i = 0; i < pass->n; i++)
		pass->members[i].outlier->window = pass->members[i].counts;
}

void outlier_init(struct outlier *outlier, const struct origin_counts *counts)
{
	*outlier = (struct outlier){ .seen = *counts, .window = *counts };
}

void outlier_evaluate(const struct pool_conf *conf, struct outlier_pool *pool,
		      struct outlier_member *members, size_t n_members, mono_t now)
{
	const struct outlier_pass pass = { conf, pool, members, n_members, now };

	outlier_advance_slice(&pass);
	for (size_t i = 0; i < n_members; i++)
		evaluate_origin(&pass, &members[i]);
	outlier_advance_window(&pass);
	outlier_fail_open(&pass);
}

/* ---- ejector: a timer, and a table with an entry for each origin that can be ejected ---- */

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
