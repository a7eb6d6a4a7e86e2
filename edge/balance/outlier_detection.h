/* SPDX-License-Identifier: Apache-2.0
 *
 * outlier_detection: passive health checks. Decides which origins of a pool are ejected and when
 * they return. The outlier_*() functions are pure: counters, active health and the time are inputs.
 * The ejector runs them on a timer.
 *
 * An origin is ejected for consecutive failures, for too many requests without a response within a
 * period, or for a failure rate or latency far above the pool's median. After the ejection time it
 * is half-open, and one trial request decides. Repeated ejections last longer each time. The last
 * usable origin is never ejected, and only `max_fails` may exceed the maximum ejected share.
 */
#pragma once

#include "core/base/clock.h"
#include "core/event/loop.h"
#include "edge/origin/origin_view.h"
#include "edge/origin/outlier_counters.h"
#include "edge/origin/pool_conf.h"

enum { OUTLIER_REASON_BYTES = 112, OUTLIER_SLICES = 8 };

enum outlier_cause {
	OUTLIER_MAX_FAILS,
	OUTLIER_UNANSWERED,
	OUTLIER_GATEWAY_ERRORS,
	OUTLIER_5XX,
	OUTLIER_FAILURE_RATE,
	OUTLIER_LATENCY,
};

/* State of one origin; see outlier_init(). */
struct outlier {
	enum ejection_state state;
	enum outlier_cause cause;
	char reason[OUTLIER_REASON_BYTES]; /* of the last change, for operators */
	uint32_t n_ejections; /* consecutive; drops by one per ejection time without an ejection */
	mono_t ejected_at, until;
	mono_t decay_at, withhold_at; /* earliest next decay; earliest next OUTLIER_WITHHELD */
	struct origin_counts seen;    /* at the last evaluation */
	struct origin_counts window;  /* at the window's start, or at a later return */
	uint32_t unanswered[OUTLIER_SLICES]; /* within fail_timeout */
};

enum outlier_event {
	OUTLIER_UNCHANGED,
	OUTLIER_EJECTED,
	OUTLIER_HALF_OPEN,
	OUTLIER_RETURNED,
	OUTLIER_WITHHELD, /* an ejection is due, but too many origins are ejected */
};

struct outlier_member {
	struct outlier *outlier;
	struct origin_counts counts; /* current */
	bool up;                     /* active health checks do not fail */
	bool has_weight;             /* may receive new clients */
	bool passed;                 /* a check that began after the ejection has passed */
	bool trial_done;             /* the trial request has ended with `trial` */
	enum origin_result trial;
	enum outlier_event event; /* output */
};

/* State of one pool; initially zero. */
struct outlier_pool {
	mono_t slice_until, window_until;
	unsigned slice;
};

/* Failures already in `counts` are ignored. */
void outlier_init(struct outlier *outlier, const struct origin_counts *counts);
/* Call this several times a second. */
void outlier_evaluate(const struct pool_conf *conf, struct outlier_pool *pool,
		      struct outlier_member *members, size_t n_members, mono_t now);

/* ---- ejector ---- */

/* Runs outlier detection several times a second on all workers' counters, and
 * reports ejections in the log, the metrics and each origin's record. One per edge, on the control
 * thread; workers see the result in the next origin view.
 */

struct ejector;

struct ejector_setup {
	struct loop *loop;
	/* An origin's ejection state changed: pass a new view to ejector_set(). */
	void (*on_change)(void *arg);
	/* Returns when the origin's last passed health check began, or zero. */
	mono_t (*passed_at)(uint64_t id, void *arg);
	void *arg;
};

int ejector_new(const struct ejector_setup *setup, struct ejector **ret_ejector);
void ejector_free(struct ejector *ejector); /* accepts NULL */
/* Sets the pools (borrowed until the next call) and their origins (referenced), in the same order.
 * An origin keeps its state while its pool has outlier detection. Errors: -ENOMEM, and new origins
 * are not evaluated until the next call. */
int ejector_set(struct ejector *ejector, const struct pool_conf *pools, struct origin_view *view);
/* The result is valid for this loop iteration. NULL: the origin's pool has no outlier detection. */
const struct outlier *ejector_find(const struct ejector *ejector, uint64_t id);
