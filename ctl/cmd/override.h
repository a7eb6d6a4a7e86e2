/* SPDX-License-Identifier: Apache-2.0
 *
 * override: sends and prints the GTMs' steering overrides. `drain` uses them too.
 */
#pragma once

#include "ctl/lib/command.h"
#include "daemon/problems/override_text.h"

/* The arguments as typed. NULL: not given. */
struct override {
	const char *region, *kind, *service, *share, *duration, *ramp, *deadline, *reason;
};

/* After a failure: names `drain endpoint` if `name`, which may be NULL, is an IP address. */
void override_suggest_endpoint(struct ctl *ctl, const char *name);
/* Sends the override to a GTM, and prints all active ones. Returns enum command_exit. */
int override_send(struct ctl *ctl, const struct override *override);
