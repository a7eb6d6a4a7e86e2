/* SPDX-License-Identifier: Apache-2.0
 *
 * secondary_view: the version of a zone for its secondaries, where steered names have `fallback`.
 */
#pragma once

#include "gtm/conf/dnssec.h"

/* Call it once the zone is loaded and has its serial. Does nothing without steered names or
 * secondaries. Adds a line to `errors` for each problem. `signing` is NULL for an unsigned zone.
 * Blocks. Errors: -ENOMEM, -EIO. */
int gtm_plain_make(const struct gtm_conf *gtm, const struct gtm_zone_conf *conf,
		   const struct gtm_signing *signing, struct buf *errors, struct zone *zone);
