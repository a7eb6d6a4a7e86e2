/* SPDX-License-Identifier: Apache-2.0
 *
 * precheck: asks the cluster all that a plan is made of (plan.h). It changes nothing, and blocks.
 */
#pragma once

#include "ctl/drill/plan.h"

struct survey {
	json_t *plan;      /* with its checks */
	json_t *addresses; /* as a record wants them */
	bool is_clear;     /* the drill may begin */
};

/* Completes the drill, which lives in `conf`, with what it leaves to the cluster. `target` replaces
 * the file's; it may be NULL. Returns enum command_exit; what fails is said. To be ended either
 * way. */
int survey_take(struct ctl *ctl, struct conf *conf, struct drill *drill, const char *target,
		struct survey *survey);
void survey_fini(struct survey *survey);
