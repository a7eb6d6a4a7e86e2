/* SPDX-License-Identifier: Apache-2.0
 *
 * soa_serial: how dynamic updates and signing change the SOA serial. Any thread.
 */
#pragma once

#include "gtm/dnssec/zone_sign.h"

/* Only for a copy that is not served yet. Does not sign the SOA record again. */
void soa_serial_set(struct zone *zone, uint32_t serial);
/* Each version of the dynamic records adds 1 to the zone's serial. */
uint32_t soa_serial_after_updates(const struct zone *zone, uint64_t n_versions);
/* What signing adds, with signer->bumps_serial. */
uint32_t soa_serial_clock(int64_t now_s);
/* The serial for the version after `zone`, with signer->bumps_serial. */
uint32_t zone_signer_next_serial(const struct zone_signer *signer, const struct zone *zone);
