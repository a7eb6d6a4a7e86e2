/* SPDX-License-Identifier: Apache-2.0
 *
 * override: sends and prints the GTMs' steering overrides. `drain` uses them too.
 */
#pragma once

#include "ctl/lib/command.h"

/* The arguments as typed. NULL: not given. */
struct override {
	const char *region, *kind, *service, *share, *duration, *ramp, *reason;
};

/* For an item of an `overrides` list: "draining", "drained", "forced up" and so on. */
const char *override_state(const json_t *override);
/* Appends a sentence about such an item, as printable ASCII without a line end. */
void override_describe(struct buf *out, const json_t *override);

/* Sends the override to a GTM, and prints all active ones. Returns enum command_exit. */
int override_send(struct ctl *ctl, const struct override *override);
