/* SPDX-License-Identifier: Apache-2.0
 *
 * gtm_status: tracks failure detection and steering decisions during a drill, by comparing
 * successive /drill/sight responses of each GTM (gtm/steer/steer.h). Pure.
 */
#pragma once

#include "ctl/drill/record.h"

/* Stores the status; adds events, and the stamps from first evidence to the last decision. */
void sights_take(struct record *record, const char *gtm, json_t *sight, int64_t now_ms);
/* Returns true if no GTM sees a target as newly unhealthy, or gives a region fewer clients. */
bool sights_are_as_before(const struct record *record);
/* Returns a region from one GTM's status, or NULL. */
const json_t *sights_region(const json_t *sights, const char *gtm, const char *region);
