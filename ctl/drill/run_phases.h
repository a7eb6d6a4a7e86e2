/* SPDX-License-Identifier: Apache-2.0
 *
 * run_phases: runs a drill from its lease to its report. It blocks, and prints progress to stderr.
 * SIGINT, SIGTERM and SIGHUP remove the fault; if the process dies, the lease's expiry does.
 */
#pragma once

#include "ctl/drill/precheck.h"

/* Returns enum command_exit: COMMAND_OK if a report exists, whatever its outcome. */
int drill_run(struct ctl *ctl, const struct drill *drill, const struct precheck *precheck,
	      json_t **ret_report);
