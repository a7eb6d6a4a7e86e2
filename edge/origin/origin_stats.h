/* SPDX-License-Identifier: Apache-2.0
 *
 * origin_stats: what all workers of an edge know together of one origin: how many requests it has
 * in hand, how fast it answers, how often it fails. One cache line of atomics an origin, so that
 * limits and least connections hold for the whole edge and not for each worker.
 *
 * The control thread has the table, by the origin's id, and puts a line into each fact of an origin
 * view; so it outlives reloads, and an origin that leaves DNS and comes back. A line is counted: a
 * worker that still has a request there keeps it. All functions but the table's: any thread.
 */
#pragma once

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>

#include "core/base/clock.h"
#include "edge/origin/origin_outcomes.h"

enum { ORIGIN_STATS_LINE = 64 };

/* Drill faults that affect requests but not health checks. */
enum origin_drill { ORIGIN_DRILL_NONE, ORIGIN_DRILL_ERRORS, ORIGIN_DRILL_HANG };

struct origin_stats {
	/* Written by each request. */
	_Alignas(ORIGIN_STATS_LINE) _Atomic uint32_t n_busy; /* requests in hand */
	_Atomic uint32_t n_failed_in_a_row; /* no connection, no whole head, or 5xx */
	_Atomic uint64_t latency;           /* time of the last change, ms, and peak EWMA, us */
	_Atomic uint64_t n_requests, n_failed;
	/* Seldom written. */
	_Atomic int64_t up_at_ns; /* since when it is up; 0: for ever, as far as we know; INT64_MAX:
				   * it is down */
	uint64_t id;
	_Atomic uint32_t n_refs;
	_Atomic uint32_t n_connections; /* open, or being made */
	/* For pools with a circuit breaker alone. */
	_Atomic uint32_t n_connecting, n_retries; /* in hand */
	/* Written for pools that eject. */
	struct origin_record record;
	_Atomic bool plays_dead; /* for a drill: as if it refused; the control thread writes it */
	_Atomic uint8_t drill;   /* enum origin_drill; likewise */
};

/* One reference, the caller's. NULL without memory. */
struct origin_stats *origin_stats_new(uint64_t id);
struct origin_stats *origin_stats_ref(struct origin_stats *stats);
void origin_stats_unref(struct origin_stats *stats); /* NULL is fine */

static inline bool origin_stats_plays_dead(const struct origin_stats *stats)
{
	return atomic_load_explicit(&stats->plays_dead, memory_order_relaxed);
}

static inline enum origin_drill origin_stats_drill(const struct origin_stats *stats)
{
	return atomic_load_explicit(&stats->drill, memory_order_relaxed);
}

/* ---- requests in hand --------------------------------------------------------------------------
 */

/* One more, if that makes no more than max (0: no limit). False: nothing was changed. */
bool origin_stats_enter(struct origin_stats *stats, uint32_t max);
void origin_stats_exit(struct origin_stats *stats);
static inline uint32_t origin_stats_busy(const struct origin_stats *stats)
{
	return atomic_load_explicit(&stats->n_busy, memory_order_relaxed);
}

/* ---- what came of them -------------------------------------------------------------------------
 */

/* How long an answer's head took. Peak EWMA: what is slower than the average counts at once, what
 * is faster counts by and by, and a bad memory halves every five seconds. */
void origin_stats_latency(struct origin_stats *stats, uint32_t latency_us, mono_t now);
/* 0: nothing is known. */
uint32_t origin_stats_latency_us(const struct origin_stats *stats, mono_t now);
void origin_stats_result(struct origin_stats *stats, bool failed);
/* It is up, or is not; said again and again, it counts once. Who was down starts slowly. The
 * control thread alone. */
void origin_stats_up(struct origin_stats *stats, bool up, mono_t now);

/* ---- the table: the control thread -------------------------------------------------------------
 */

struct origin_stats_table;
int origin_stats_table_new(struct origin_stats_table **ret_table); /* Errors: -ENOMEM */
void origin_stats_table_free(struct origin_stats_table *table);    /* NULL is fine */
/* The line of that origin, made if there is none: a reference, the caller's. NULL without memory.
 */
struct origin_stats *origin_stats_get(struct origin_stats_table *table, uint64_t id, mono_t now);
/* Frees those that only the table has and nobody has asked for in ten minutes. */
void origin_stats_sweep(struct origin_stats_table *table, mono_t now);
size_t origin_stats_count(const struct origin_stats_table *table);
