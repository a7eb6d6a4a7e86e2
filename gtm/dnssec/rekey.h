/* SPDX-License-Identifier: Apache-2.0
 *
 * rekey: signs the zone in memory with new keys. The zone file is not read again, because it may
 * contain edits that are not ready for a reload.
 */
#pragma once

#include "gtm/dnssec/zone_sign.h"
#include "gtm/zone/zone_load.h"

struct rekey_source {
	const struct dnskeys *before;        /* the keys now in the zone */
	const struct zone_steer_name *steer; /* as passed to zone_load() */
	size_t n_steer;
};
/* Includes the static zone, and reuses signatures that remain valid. Blocks. Errors: those of
 * zone_sign(); -EINVAL (logged) if the zone cannot be signed this way. */
int zone_rekey(const struct zone *zone, const struct rekey_source *source,
	       const struct zone_signer *signer, struct zone **ret_zone);
