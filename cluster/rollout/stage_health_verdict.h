/* SPDX-License-Identifier: Apache-2.0
 *
 * stage_health_verdict: decides whether the members that run a revision on trial are worse than
 * both the unchanged members and themselves before the change (docs/internals/rollout-health.md).
 * Pure.
 */
#pragma once

#include "cluster/rollout/health_sample.h"

enum { STAGE_REASON_BYTES = 400 };

/* Everything is borrowed. */
struct stage_member {
	const char *name, *region;
	const struct health_sample *before;  /* without rows: unknown. Unused if it is unchanged */
	const struct health_sample *during;  /* the same period for all members */
	const struct health_sample *earlier; /* `during`, a few seconds ago; NULL: unknown */
};

enum stage_time {
	STAGE_WAITING,
	STAGE_WAIT_OVER,
	STAGE_OVERTIME_OVER, /* an origin that is still undecided counts as down */
};

struct stage_evidence {
	const struct stage_member *changed; /* the first n_stage are those of this stage */
	size_t n_changed, n_stage;
	const struct stage_member *unchanged;
	size_t n_unchanged;
	enum member_role role;
	uint32_t tolerance_permille; /* 1,000: nothing is worse */
	enum stage_time time;
	/* GTMs, in a stage of edges. Their `before` has the probes that have failed all along. */
	const struct stage_member *witnesses;
	size_t n_witnesses;
};

enum stage_verdict {
	STAGE_NOT_WORSE,
	STAGE_UNDECIDED, /* health checks or requests that are still running may make it worse */
	STAGE_WORSE_IF_LASTING, /* a machine that was briefly starved would look the same */
	STAGE_WORSE,
};
/* With the last two, `ret_reason` is one sentence in printable ASCII. */
enum stage_verdict stage_health_judge(const struct stage_evidence *evidence,
				      char ret_reason[STAGE_REASON_BYTES]);

/* A member's baseline: the period from `oldest` to `now`. A row whose failures began only recently
 * has its counts since `recent`. Errors: -ENOMEM. */
int stage_health_baseline(const struct health_sample *oldest, const struct health_sample *recent,
			  const struct health_sample *now, struct health_sample *ret_before);

/* For display, without probes. Redirects, 4xx and negative answers are no failures here. */
struct stage_totals {
	uint64_t n_requests, n_failures;
};
void stage_totals_add(struct stage_totals *totals, const struct health_sample *period);
