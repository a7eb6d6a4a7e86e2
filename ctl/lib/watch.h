/* SPDX-License-Identifier: Apache-2.0
 *
 * watch: a command that asks again and again, until it is interrupted.
 */
#pragma once

#include "ctl/lib/command.h"

struct watch {
	const char *every,
		*count; /* what --every and --count have said; NULL: a second, for ever */
	bool redraws;   /* on a terminal, each round takes the place of the last */
	int (*round)(struct ctl *ctl, void *arg); /* returns enum command_exit */
	void *arg;
};

/* If the first round fails, that is the end. A later one may: members restart. Returns what the
 * last has. */
int watch_run(struct ctl *ctl, const struct watch *watch);
