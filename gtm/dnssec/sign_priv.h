/* SPDX-License-Identifier: Apache-2.0
 *
 * sign_priv: the state of a zone being signed, for zone_sign.c and nsec_chain.c.
 */
#pragma once

#include "core/base/arena.h"
#include "gtm/dnssec/zone_sign.h"
#include "gtm/zone/zone_build.h"

struct signing {
	struct zone_builder *builder;
	const struct zone_signer *signer;
	struct zone_errors *errors;
	uint64_t old_keys;     /* one bit per key that may have signed signer->old */
	uint32_t denial_ttl_s; /* RFC 9077 */
	bool has_cds;          /* the zone file has its own CDS or CDNSKEY */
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
