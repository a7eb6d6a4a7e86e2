/* SPDX-License-Identifier: Apache-2.0
 *
 * rekey: a zone as it is served, signed by other keys: its file may have been changed since, and
 * nobody has said yet that it is ready.
 */
#pragma once

#include "gtm/dnssec/zone_sign.h"
#include "gtm/zone/zone_load.h"

struct rekey_source {
	const struct dnskeys *before;        /* the keys that are in the zone */
	const struct zone_steer_name *steer; /* its steered names, as zone_load() had them */
	size_t n_steer;
};
/* With its plain zone. Signatures of the old one that stay right are kept. Blocks. Errors: as
 * zone_sign(); -EINVAL: the zone cannot be signed so, which is logged. */
int zone_rekey(const struct zone *zone, const struct rekey_source *source,
	       const struct zone_signer *signer, struct zone **ret_zone);
