/* SPDX-License-Identifier: Apache-2.0
 *
 * origin_stats: an origin's requests in flight, latency and failures, in one cache line of atomics
 * that all workers share. Limits and least connections therefore apply to the whole edge.
 *
 * The control thread owns the table, keyed by origin ID, and puts a reference into each origin_info
 * of a view. The stats thus survive reloads, and an origin that leaves DNS and returns. A worker
 * with a request in flight holds a reference. Any thread, except for the table's functions.
 */
#pragma once

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>

#include "core/base/clock.h"
#include "edge/origin/outlier_counters.h"

enum { ORIGIN_STATS_LINE = 64 };

/* Drill faults that affect requests but not health checks. */
enum origin_drill { ORIGIN_DRILL_NONE, ORIGIN_DRILL_ERRORS, ORIGIN_DRILL_HANG };

/* What requests have shown since the control thread last looked (passive_check.h). */
enum origin_sign {
	ORIGIN_SIGN_SENT = 1 << 0,        /* an HTTP request has begun */
	ORIGIN_SIGN_ANSWERED = 1 << 1,    /* with any status, or a TCP connection has opened */
	ORIGIN_SIGN_DROPPED = 1 << 2,     /* a reset or timeout instead of a response */
	ORIGIN_SIGN_UNREACHABLE = 1 << 3, /* a connection or TLS handshake has failed */
};

/* An origin with a fault gets requests only if no other origin is left. */
enum origin_fault { ORIGIN_NO_FAULT, ORIGIN_UNREACHABLE, ORIGIN_SILENT };

struct passive_health {
	enum origin_fault fault;
	mono_t since;
	bool is_down; /* it has been unreachable for ORIGIN_DOWN_MS */
	char reason[96];
};

struct origin_stats {
	/* Written by each request. */
	_Alignas(ORIGIN_STATS_LINE) _Atomic uint32_t n_busy; /* requests in flight */
	_Atomic uint32_t n_failed_in_a_row; /* no connection, incomplete head, or 5xx */
	_Atomic uint64_t latency;           /* time of the last change, ms, and peak EWMA, us */
	_Atomic uint64_t n_requests, n_failed;
	/* Rarely written. */
	_Atomic int64_t up_at_ns; /* when it came up; 0: always was; INT64_MAX: down */
	uint64_t id;
	_Atomic uint32_t n_refs;
	_Atomic uint32_t n_connections; /* open or connecting */
	/* Only for pools with a circuit breaker. */
	_Atomic uint32_t n_connecting, n_retries; /* in flight */
	/* Written for pools that eject. */
	struct origin_outcomes outcomes;
	_Atomic bool drill_down; /* a drill refuses connections; set by the control thread */
	_Atomic uint8_t drill;   /* enum origin_drill; set by the control thread */
	_Atomic uint16_t drill_delay_ms; /* of each request; set by the control thread */
	_Atomic int64_t failed_at_ns;    /* of the last failed request */
	_Atomic uint8_t signs;           /* enum origin_sign */
	struct passive_health passive;   /* control thread only; workers get it from views */
};

/* The caller owns the reference. NULL: out of memory. */
struct origin_stats *origin_stats_new(uint64_t id);
struct origin_stats *origin_stats_ref(struct origin_stats *stats);
void origin_stats_unref(struct origin_stats *stats); /* accepts NULL */

static inline bool origin_stats_drill_down(const struct origin_stats *stats)
{
	return atomic_load_explicit(&stats->drill_down, memory_order_relaxed);
}

static inline enum origin_drill origin_stats_drill(const struct origin_stats *stats)
{
	return atomic_load_explicit(&stats->drill, memory_order_relaxed);
}

/* Writes only if the sign is new, so that workers can keep the cache line. */
static inline void origin_stats_note(struct origin_stats *stats, enum origin_sign sign)
{
	if (!(atomic_load_explicit(&stats->signs, memory_order_relaxed) & sign))
		atomic_fetch_or_explicit(&stats->signs, (uint8_t)sign, memory_order_relaxed);
}

static inline unsigned origin_stats_take_signs(struct origin_stats *stats)
{
	return atomic_exchange_explicit(&stats->signs, 0, memory_order_relaxed);
}

/* Counts one more request in flight. False: that would exceed `max` (0: no limit). */
bool origin_stats_enter(struct origin_stats *stats, uint32_t max);
void origin_stats_exit(struct origin_stats *stats);
static inline uint32_t origin_stats_busy(const struct origin_stats *stats)
{
	return atomic_load_explicit(&stats->n_busy, memory_order_relaxed);
}

/* Records the time to a response head, as a peak EWMA: a sample above the average replaces it, and
 * the excess over a lower sample halves every five seconds. */
void origin_stats_latency(struct origin_stats *stats, uint32_t latency_us, mono_t now);
/* 0: unknown. */
uint32_t origin_stats_latency_us(const struct origin_stats *stats, mono_t now);
void origin_stats_result(struct origin_stats *stats, bool failed);
/* Idempotent. A change from down to up begins slow start. Control thread only. */
void origin_stats_up(struct origin_stats *stats, bool up, mono_t now);

/* ---- the table: control thread only ---- */

struct origin_stats_table;
int origin_stats_table_new(struct origin_stats_table **ret_table); /* Errors: -ENOMEM */
void origin_stats_table_free(struct origin_stats_table *table);    /* accepts NULL */
/* Finds or creates the origin's stats. The caller owns the reference. NULL: out of memory. */
struct origin_stats *origin_stats_get(struct origin_stats_table *table, uint64_t id, mono_t now);
/* Frees the stats that only the table references and that were not looked up for ten minutes. */
void origin_stats_sweep(struct origin_stats_table *table, mono_t now);
size_t origin_stats_count(const struct origin_stats_table *table);
