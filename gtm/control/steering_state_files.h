/* SPDX-License-Identifier: Apache-2.0
 *
 * steering_state_files: saves and restores the steering state: overrides, admission shares and
 * latency. Errors are logged. Control thread.
 */
#pragma once

#include "gtm/conf/compiled.h"
#include "gtm/policy/planner.h"

/* Loads the files, before the planner's first step. The pointers are to the program's variables. */
void steering_files_open(struct loop *loop, struct gtm_config *const *config,
			 struct planner *const *planner);
void steering_files_close(void);
void steering_files_update(void);         /* after each step */
bool steering_files_lack_overrides(void); /* their last save is running, or has failed */
