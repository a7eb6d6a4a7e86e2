/* SPDX-License-Identifier: Apache-2.0
 *
 * transferable_check: reports the RRsets of a loaded zone that make a BIND secondary reject its
 * transfer. Blocks.
 */
#pragma once

#include "gtm/conf/compiled.h"

/* Checks the i-th zone, and adds its findings to config->conf. `served` is NULL at a start. */
void transferable_check(const struct gtm_config *config, size_t i, const struct zone_set *served);
/* The number of records in one RRset that the zone's secondaries accept. 0: it has none. */
unsigned transferable_max_records(const struct gtm_zone_conf *zone);
