/* SPDX-License-Identifier: Apache-2.0
 *
 * stage_bake: the coordinator's wait at one stage of a rollout. It polls the members'
 * health, and reports whether the changed ones are worse (docs/internals/rollout-health.md).
 * Control thread.
 */
#pragma once

#include "daemon/feature/feature.h"

/* Undecided health checks, overdue requests, or a verdict that awaits confirmation, extend the wait
 * by up to this. */
enum { STAGE_OVERTIME_MS = 30000 };

struct stage_watch;

struct stage_setup {
	/* This stage's n_stage members first, then those of earlier stages. */
	const struct member_id *changed;
	size_t n_changed, n_stage;
	const struct member_id *unchanged; /* live, and of the same role */
	size_t n_unchanged;
	uint32_t wait_ms;
	uint32_t tolerance_permille; /* 1,000: only a member that does not answer is worse */
};

/* `worse` is NULL if the stage has passed. Otherwise it is one sentence of printable ASCII, under
 * 400 bytes, and borrowed for the call. */
typedef void (*stage_done_fn)(const char *worse, void *arg);

/* Call when all members of the stage run the revision. Copies `setup`, and borrows `env`. fn runs
 * once, in a later turn, and may free the watch. Errors: -ENOMEM. */
int stage_watch_start(const struct feature_env *env, const struct stage_setup *setup,
		      stage_done_fn fn, void *arg, struct stage_watch **ret_watch);
/* Begins the wait again, and keeps the counts. */
void stage_watch_restart(struct stage_watch *watch);
void stage_watch_free(struct stage_watch *watch); /* NULL is fine */
/* {"waited_ms", "wait_ms", "requests", "failures", "unchanged_requests", "unchanged_failures"}, of
 * the polled members. Owned by the caller. */
json_t *stage_watch_json(const struct stage_watch *watch);
/* The requests, TCP connections and queries, other than probes, that the polled members of this
 * stage have served since the watch began. */
uint64_t stage_watch_n_served(const struct stage_watch *watch);
