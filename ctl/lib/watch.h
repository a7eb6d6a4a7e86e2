/* SPDX-License-Identifier: Apache-2.0
 *
 * watch: a command that asks again and again, until it is interrupted.
 */
#pragma once

#include "ctl/lib/command.h"

struct watch {
	const char *every, *count;                /* option values; NULL: 1 s, unlimited */
	bool redraws;                             /* on a terminal, each round replaces the last */
	int (*round)(struct ctl *ctl, void *arg); /* returns enum command_exit */
	void *arg;
};

/* Repeats `round` until interrupted. Only a failure of the first round is fatal, because members
 * may restart later. Returns the last round's status. Terminal modes are never changed, so a signal
 * needs no cleanup. */
int watch_run(struct ctl *ctl, const struct watch *watch);
