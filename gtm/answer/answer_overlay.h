/* SPDX-License-Identifier: Apache-2.0
 *
 * answer_overlay: temporary TXT records on top of a zone, for ACME dns-01 challenges. Only an
 * existing RRset can grow, so a signed zone's denials stay true. One thread builds it for one zone
 * set; it is then an immutable snapshot that workers read.
 */
#pragma once

#include "core/base/arena.h"
#include "gtm/dnssec/steered_sig_cache.h"

struct overlay_set {
	const struct rrset_wire *original; /* the zone's */
	const struct rrset_wire
		*records[SIG_CACHE_MAX_RECORDS]; /* one each; the original's first */
	size_t n_records;
	const struct rrset_wire *signatures; /* NULL: the zone is not signed */
	struct overlay_set *next;
};

struct overlay {
	struct snapshot snapshot;
	struct zone_set *zones; /* a reference */
	struct sig_cache *sigs; /* a reference */
	struct arena memory;
	struct overlay_set *sets;
};

/* Errors: -ENOMEM. */
int overlay_new(struct zone_set *zones, int64_t now_s, struct overlay **ret_overlay);
void overlay_unref(struct overlay *overlay); /* NULL is fine */
/* Adds a record of at most 255 bytes to the TXT RRset `original`. The signer is NULL in an unsigned
 * zone. Errors, which leave the answers unchanged: -ENOSPC (the RRset is full), -ENOMEM, -EIO. */
int overlay_add_text(struct overlay *overlay, const struct sig_owner *owner,
		     const struct rrset_wire *original, struct span text);
/* Returns NULL if the overlay does not change the RRset. */
struct overlay_set *overlay_find(const struct overlay *overlay, const struct rrset_wire *original);
