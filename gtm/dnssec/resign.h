/* SPDX-License-Identifier: Apache-2.0
 *
 * resign: renews a built zone's signatures before they expire or when its keys change.
 */
#pragma once

#include "gtm/dnssec/parallel.h"
#include "gtm/dnssec/zone_sign.h"
#include "gtm/zone/zone_file_parse.h"

/* Returns the RRset's canonical RDATA, in the scratch arena, or NULL if memory runs out. */
struct span *resign_read_rrset(struct span zone, const struct rrset_wire *set,
			       struct parallel_scratch *scratch, size_t *ret_n);
/* Returns the key that made this RRSIG, or NULL if no private key matches. */
const struct dnskey *resign_key(const struct dnskeys *keys, const uint8_t *rrsig);
/* Overwrites the RDATA at `rrsig` with a new signature by the same key. Errors: -ENOMEM, -EIO. */
int resign_rrset(const struct zone_signer *signer, struct span zone, struct span name,
		 const struct rrset_wire *set, uint8_t *rrsig, struct parallel_scratch *scratch);

/* Returns the key's RRSIG over the same RRset in signer->old, if valid now and to `until_s`. */
const uint8_t *resign_find(const struct zone_signer *signer, const struct dnskey *key,
			   const struct rrset *set, int64_t until_s,
			   struct parallel_scratch *scratch);

/* Returns the earliest signature expiry (Unix time) in the zone and its static zone; 0 if a
 * signature is not yet valid; INT64_MAX if there is none. */
int64_t zone_signed_until(const struct zone *zone, int64_t now_s);
/* Copies the zone and its static zone, and renews signatures that expire before `until_s` or are
 * not yet valid. With signer->bumps_serial, the serial becomes the file's plus the seconds since
 * 2026, which grows with either, even across a restart. It is always higher than that of
 * signer->old, or else of `zone`. The copy has no IXFR history. Blocks and fails like zone_sign().
 */
int zone_resign(const struct zone *zone, const struct zone_signer *signer, int64_t until_s,
		struct zone **ret_zone);

/* Returns the RDATA of the zone's first DNSKEY that is not one of `keys`, or no bytes. */
struct span zone_other_signer_key(const struct zone *zone, const struct dnskeys *keys);

struct rekey_source {
	const struct dnskeys *before;        /* the keys now in the zone */
	const struct zone_steer_name *steer; /* as passed to zone_load() */
	size_t n_steer;
};
/* Signs the zone and its static zone with new keys, and reuses valid signatures. It does not read
 * the zone file, whose edits may not be ready for a reload. Blocks. Errors: those of zone_sign();
 * -EINVAL (logged) if the zone cannot be signed this way. */
int zone_rekey(const struct zone *zone, const struct rekey_source *source,
	       const struct zone_signer *signer, struct zone **ret_zone);

struct signature_walk {
	const struct zone *zone;
	/* The current RRSIG's RDATA, the RRset that it covers, and their node. */
	const uint8_t *rrsig;
	const struct rrset_wire *set;
	const struct zone_node *node;
	/* Private: */
	const struct rrset_wire *current;
	unsigned n_left; /* RRsets in the node */
	size_t at;       /* offset of the next record */
};

struct signature_walk signature_walk(const struct zone *zone);
/* Advances to the first or next RRSIG. The negative SOA's come last. Returns false at the end. */
bool signature_walk_next(struct signature_walk *walk);
