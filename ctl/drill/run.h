/* SPDX-License-Identifier: Apache-2.0
 *
 * run: a drill from its lease to its report. It blocks, and tells on standard error how it goes.
 * SIGINT, SIGTERM and SIGHUP take the fault back; if we die instead, the lease does.
 */
#pragma once

#include "ctl/drill/precheck.h"

/* Returns enum command_exit: COMMAND_OK if there is a report, whatever that says. */
int drill_run(struct ctl *ctl, const struct drill *drill, const struct survey *survey,
	      json_t **ret_report);
