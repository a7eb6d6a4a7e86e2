/* SPDX-License-Identifier: Apache-2.0
 *
 * secondary_view: what the secondaries of a zone have of it: steered names with their `fallback`.
 */
#pragma once

#include "gtm/conf/dnssec.h"

/* After the zone was loaded and numbered; nothing to do where no name is steered or nobody has the
 * zone from us. What is wrong is said in `errors`, a line each. `signing` is the zone's; NULL: it
 * is not signed. Blocks. Errors: -ENOMEM, -EIO. */
int gtm_plain_make(const struct gtm_conf *gtm, const struct gtm_zone_conf *conf,
		   const struct gtm_signing *signing, struct buf *errors, struct zone *zone);
