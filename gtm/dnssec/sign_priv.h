/* SPDX-License-Identifier: Apache-2.0
 *
 * sign_priv: the state of a zone being signed, for the files that sign and update zones.
 */
#pragma once

#include "core/base/arena.h"
#include "gtm/dnssec/canonical.h"
#include "gtm/dnssec/zone_sign.h"
#include "gtm/zone/zone_build.h"

enum { SIGN_MAX_MAPS = CANON_MAX_TYPES * 34, NSEC3_HEAD = 6 };

extern const uint8_t nsec3_head[NSEC3_HEAD]; /* the RDATA before the next hash */
extern const char sign_ttl_too_long[];       /* an error message */

struct signing {
	struct zone_builder *builder;
	const struct zone_signer *signer;
	struct zone_errors *errors;
	uint64_t old_keys;     /* one bit per key that may have signed signer->old */
	uint32_t denial_ttl_s; /* RFC 9077 */
	bool omits_cds;        /* the zone file has a CDS, a CDNSKEY or another signer's key */
};

/* Iterates over names in canonical order, except those occluded by a delegation or a DNAME. */
struct name_walk {
	const struct zone_item *items;
	size_t n_items, next;
	struct span occluder; /* sort key of the last delegation or DNAME */
	bool has_occluder;
	/* The current name: */
	const struct zone_item *run;
	size_t n_run;
	bool is_cut;
};
static inline struct name_walk name_walk(const struct zone_item *items, size_t n_items)
{
	return (struct name_walk){ .items = items, .n_items = n_items };
}
bool name_walk_next(struct name_walk *walk);

/* Converts a sort key to a full name, and returns its length. */
size_t sign_name_of(const struct signing *signing, struct span key, uint8_t name[ZONE_MAX_NAME]);

/* Adds the NSEC or NSEC3 chain to the builder. Errors: -ENOMEM, -EIO. */
int sign_add_chain(struct signing *signing);
/* Writes the type bitmaps for a name without generated records, and returns their length. A name
 * without items is an empty non-terminal. */
size_t sign_type_maps(struct signing *signing, const struct name_walk *name,
		      uint8_t maps[SIGN_MAX_MAPS]);
/* Adds RRSIGs for the builder's authoritative RRsets. Errors: those of zone_sign(). */
int sign_add_signatures(struct signing *signing);
