/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_hold: saves the sites that fail their region probe, so that a restart keeps them down until
 * the votes are back. Pure.
 */
#pragma once

#include "gtm/policy/planner.h"

/* Appends a hash of 8 bytes for each such site. */
void probe_hold_save(const struct planner *planner, struct buf *out);
/* Call it before the first step. */
void probe_hold_load(struct planner *planner, struct span bytes, mono_t now);
