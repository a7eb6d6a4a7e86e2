/* SPDX-License-Identifier: Apache-2.0
 *
 * gtm_decision_tracker: tracks failure detection and steering decisions during a drill, by
 * comparing successive /drill/sight responses of each GTM (gtm/steer/steer.h). Pure.
 */
#pragma once

#include "ctl/drill/measurements.h"

/* Stores the status; adds events, and the stamps from first evidence to the last decision. */
void gtm_status_update(struct record *record, const char *gtm, json_t *status, int64_t now_ms);
/* Returns true if no GTM sees a target as newly unhealthy, or gives a region fewer clients. */
bool gtm_status_recovered(const struct record *record);
/* Returns a region from one GTM's status, or NULL. */
const json_t *gtm_region(const json_t *gtms, const char *gtm, const char *region);
