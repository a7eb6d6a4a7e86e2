/* SPDX-License-Identifier: Apache-2.0
 *
 * sign_priv: a zone that is being signed; for gtm/dnssec/ alone. zone_sign.c says what happens,
 * nsec_chain.c makes the chain, sign_rrsets.c the signatures.
 */
#pragma once

#include "core/base/arena.h"
#include "gtm/dnssec/zone_sign.h"
#include "gtm/zone/zone_build.h"

struct signing {
	struct zone_builder *builder;
	const struct zone_signer *signer;
	struct zone_faults *faults;
	uint64_t old_keys;     /* a bit for each that may have signed signer->old */
	uint32_t denial_ttl_s; /* RFC 9077 */
	bool has_cds;          /* the file says what the parent shall have */
};

/* Names in their order, without glue and what else is hidden by a cut or a DNAME. */
struct name_walk {
	const struct zone_item *items;
	size_t n_items, next;
	struct span hider; /* a key */
	bool hides;
	/* The name it is at: */
	const struct zone_item *run;
	size_t n_run;
	bool is_cut;
};
static inline struct name_walk name_walk(const struct zone_item *items, size_t n_items)
{
	return (struct name_walk){ .items = items, .n_items = n_items };
}
bool name_walk_next(struct name_walk *walk);

/* The name of an item; its length. */
size_t sign_name_of(const struct signing *signing, struct span key, uint8_t name[ZONE_MAX_NAME]);

/* Both add to the builder. Errors: -ENOMEM, -EIO. */
int sign_add_chain(struct signing *signing);
int sign_add_signatures(struct signing *signing);
