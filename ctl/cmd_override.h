/* SPDX-License-Identifier: Apache-2.0
 *
 * cmd_override: an order for the GTMs, which `drain` gives too.
 */
#pragma once

#include "ctl/command.h"

/* As the operator has written it; NULL: he has not. */
struct override {
	const char *region, *kind, *service, *share, *lasts, *ramp, *reason;
};

/* And shows all that are in force. Returns enum command_exit. */
int override_give(struct ctl *ctl, const struct override *override);
