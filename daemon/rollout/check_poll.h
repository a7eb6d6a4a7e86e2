/* SPDX-License-Identifier: Apache-2.0
 *
 * check_poll: the coordinator's side of one round of checks (check_runner.h). It polls every member
 * of the stage until it has a result. Control thread only.
 */
#pragma once

#include "cluster/rollout/revision_signature.h"
#include "daemon/feature/feature.h"

struct check_poll;

struct check_poll_result {
	bool is_done;
	uint64_t n_passed, n_skipped;     /* summed over the members */
	char failure[ROLLOUT_REASON_MAX]; /* empty: none */
};

/* Polls those of the members to which a check of the stored revision applies. Borrows `env`.
 * Errors: -ENOMEM, -EINVAL (this release cannot read the checks), those of the disk. */
int check_poll_start(const struct feature_env *env, const struct revision *revision, unsigned round,
		     const struct member_id *ids, size_t n_ids, struct check_poll **ret_poll);
/* Call it several times a second. The result is borrowed from the poll. */
const struct check_poll_result *check_poll_step(struct check_poll *poll);
void check_poll_free(struct check_poll *poll); /* NULL is fine */
