/* SPDX-License-Identifier: Apache-2.0
 *
 * check_scheduler: runs the periodic health checks of one origin. Control thread only.
 */
#pragma once

#include "core/base/rng.h"
#include "edge/health/check.h"
#include "edge/health/rise_fall.h"

struct check_scheduler;

struct check_scheduler_setup {
	/* Borrowed for the scheduler's lifetime, except that `tls` is referenced and server_name is
	 * copied. The scheduler sets `expect`. */
	struct check_target target;
	struct span server_name;
	const char *pool;
	struct rng *rng;      /* for jitter */
	struct health health; /* the initial state */
	/* The state has changed. Never called from inside check_scheduler_start(). */
	void (*on_change)(void *arg);
	/* A check has ended. May be NULL. */
	void (*on_checked)(bool passed, void *arg);
	/* For drills: checks fail while it returns true. May be NULL. */
	bool (*is_drill_down)(uint64_t id, void *arg);
	uint64_t id;
	void *arg;
};

/* The first check starts within a tenth of the interval, at most 1 s. Errors: -ENOMEM. */
int check_scheduler_start(const struct check_scheduler_setup *setup,
			  struct check_scheduler **ret_sched);
void check_scheduler_stop(struct check_scheduler *sched); /* accepts NULL; frees */

struct check_report {
	struct health health;
	int64_t checked_s; /* wall time at which the last check ended; 0: none yet */
	int64_t took_us;
	bool passed;
	mono_t passed_at;            /* start of the last check that passed; zero: none */
	const char *reason;          /* why the last check failed; otherwise "" */
	const char *down_reason;     /* the last failure while it is down; otherwise "" */
	int64_t certificate_until_s; /* expiry; 0: no certificate was seen */
};
/* The strings are borrowed until the next turn. */
struct check_report check_scheduler_report(const struct check_scheduler *sched);
