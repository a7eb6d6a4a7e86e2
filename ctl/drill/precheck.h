/* SPDX-License-Identifier: Apache-2.0
 *
 * precheck: queries the cluster for a drill's plan (plan.h) and runs its checks. It blocks, and
 * changes nothing.
 */
#pragma once

#include "ctl/drill/plan.h"

struct precheck {
	json_t *plan;
	json_t *addresses; /* as in struct record */
	bool passed;       /* the drill may start */
};

/* Completes the drill, which `conf` owns, with discovered values. A non-NULL `target` overrides the
 * file's. Returns enum command_exit; prints errors. Call precheck_fini() in either case. */
int precheck_run(struct ctl *ctl, struct conf *conf, struct drill *drill, const char *target,
		 struct precheck *precheck);
void precheck_fini(struct precheck *precheck);
