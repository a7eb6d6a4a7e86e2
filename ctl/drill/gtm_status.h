/* SPDX-License-Identifier: Apache-2.0
 *
 * gtm_status: what the cluster makes of a fault, found by comparing each GTM's sights
 * (gtm/steer/steer.h). Pure.
 */
#pragma once

#include "ctl/drill/record.h"

/* Keeps it; adds events, and the stamps from the first evidence to the last GTM's decision. */
void sights_take(struct record *record, const char *gtm, json_t *sight, int64_t now_ms);
/* No GTM misses a target, or gives a region fewer clients than before the fault. */
bool sights_are_as_before(const struct record *record);
/* A region, as in a GTM's sight among `sights`; NULL when it is not. */
const json_t *sights_region(const json_t *sights, const char *gtm, const char *region);
