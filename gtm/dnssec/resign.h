/* SPDX-License-Identifier: Apache-2.0
 *
 * resign: signatures of sets that are images already: made anew before they end, or found to be
 * good still when the zone was read again.
 */
#pragma once

#include "gtm/dnssec/parallel.h"
#include "gtm/dnssec/zone_sign.h"

/* The data of a set's records as signatures see them, in the scratch's arena. NULL without memory.
 */
struct span *resign_read_set(struct span zone, const struct rr_image *set,
			     struct crew_scratch *scratch, size_t *ret_n);
/* Which one has made the signature with that data. NULL: none that we have the secret of. */
const struct dnskey *resign_key(const struct dnskeys *keys, const uint8_t *rrsig);
/* Writes over one signature, whose data is at `rrsig`, what the key makes now. Errors: -ENOMEM,
 * -EIO. */
int resign_set(const struct zone_signer *signer, struct span zone, struct span name,
	       const struct rr_image *set, uint8_t *rrsig, struct crew_scratch *scratch);

/* The data of the signature that signer->old has of the same set by the same key, if it has begun
 * and ends after `until_s`; NULL: it has none, or the set has changed. */
const uint8_t *resign_find(const struct zone_signer *signer, const struct dnskey *key,
			   const struct rrset *set, int64_t until_s, struct crew_scratch *scratch);

/* Since 1970, when the first of its signatures ends, or of zone_plain()'s; 0: one has not begun;
 * INT64_MAX: it has none. */
int64_t zone_signed_until(const struct zone *zone, int64_t now_s);
/* A copy of the zone, with its plain one, in which those that end before `until_s`, or have not
 * begun, are made anew. With signer->numbers it is a new version: its serial is the file's and the
 * seconds since 2026, which grows with either, also over a restart. Blocks, as zone_sign() does.
 * Errors: as there. */
int zone_resign(const struct zone *zone, const struct zone_signer *signer, int64_t until_s,
		struct zone **ret_zone);
