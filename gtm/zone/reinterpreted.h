/* SPDX-License-Identifier: Apache-2.0
 *
 * reinterpreted: release 0.1.0 gave some lines of a zone file another owner or meaning (see
 * zone_pos.is_reinterpreted). If such a record now conflicts with another, the zone must still
 * load.
 */
#pragma once

#include "gtm/zone/zone_build.h"

/* Removes those records from the sorted items, and reports each. Returns how many items remain. */
size_t reinterpreted_drop_conflicts(struct zone_item *items, size_t n, zone_error_fn report,
				    void *arg);
