/* SPDX-License-Identifier: Apache-2.0
 *
 * override: an order for the GTMs, which `drain` gives too.
 */
#pragma once

#include "ctl/lib/command.h"

/* As the operator has written it; NULL: he has not. */
struct override {
	const char *region, *kind, *service, *share, *lasts, *ramp, *reason;
};

/* For an item of an `overrides` list: "draining", "drained", "forced up" and so on. */
const char *override_state(const json_t *override);
/* Appends a sentence about such an item, as printable ASCII without a line end. */
void override_describe(struct buf *out, const json_t *override);

/* And shows all that are in force. Returns enum command_exit. */
int override_give(struct ctl *ctl, const struct override *override);
