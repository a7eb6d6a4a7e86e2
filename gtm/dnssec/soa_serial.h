/* SPDX-License-Identifier: Apache-2.0
 *
 * soa_serial: how dynamic updates, signing and reloads change the SOA serial. Any thread.
 */
#pragma once

#include "gtm/dnssec/zone_sign.h"

/* Only for a copy that is not served yet. Does not sign the SOA record again. */
void soa_serial_set(struct zone *zone, uint32_t serial);
/* Each version of the dynamic records adds 1 to the zone's serial. */
uint32_t soa_serial_after_updates(const struct zone *zone, uint64_t n_versions);
/* The serial for the version after `zone`, with signer->bumps_serial. */
uint32_t zone_signer_next_serial(const struct zone_signer *signer, const struct zone *zone);

/* For a reload, `was` and `is` are the signers before and after it, or NULL without signing. */

/* Whether the new serial must exceed the served one. `is` must not be NULL. */
bool soa_serial_continues(const struct zone_signer *was, const struct zone_signer *is);
/* Whether secondaries would miss a change, because the serial has not risen. */
bool soa_serial_is_stale(const struct zone *old, const struct zone *zone,
			 const struct zone_signer *was, const struct zone_signer *is);
