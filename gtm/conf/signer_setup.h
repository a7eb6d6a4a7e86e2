/* SPDX-License-Identifier: Apache-2.0
 *
 * signer_setup: the keys and signer of each zone, and the record types of its steered names.
 */
#pragma once

#include "gtm/conf/key_directory.h"
#include "gtm/dnssec/resign.h"
#include "gtm/zone/zone_attachment.h"

/* Attached to the zone that it signed. Immutable, except for what gtm_keys_update() records. */
struct gtm_signing {
	struct zone_attachment base;
	struct gtm_keys keys; /* owned */
	struct zone_signer signer;
	size_t n_made; /* signatures that had to be made when the zone was loaded */
};

/* Both return NULL if the GTM does not sign the zone. */
struct gtm_signing *gtm_signing_of(const struct zone *zone);
const struct zone_signer *gtm_signer_of(const struct zone *zone);

/* Prepares to sign a zone that is about to be loaded. `served` (NULL: none) has signatures to
 * reuse, and is borrowed until then. Errors: -EINVAL (one line each in `errors`), -ENOMEM, -EIO. */
int gtm_signing_read(const struct gtm_zone_conf *zone, const struct zone_set *served,
		     struct buf *errors, struct gtm_signing **ret_signing);
void gtm_signing_unref(struct gtm_signing *signing); /* NULL is fine */
/* After loading all zones: marks those that have another signer, and warns of what then waits. */
void gtm_signing_check_signers(struct conf *conf, const struct gtm_conf *gtm,
			       const struct zone_set *zones);
/* After loading: gives the zone a serial for its secondaries, which may replace *zone. `served`
 * is its version before a reload, or NULL. Blocks. Errors: -ENOMEM, -EIO. */
int gtm_signing_set_serial(struct gtm_signing *signing, const struct zone *served,
			   struct zone **zone);

/* Updates the keys of the i-th zone. If they changed, sets *ret_zone to a re-signed copy; else
 * leaves it alone. Blocks; one thread at a time. `stop` as in struct zone_signer. */
void gtm_signing_update(const struct gtm_conf *gtm, size_t i, const struct zone *zone,
			int64_t now_s, const _Atomic bool *stop, struct zone **ret_zone);

/* True if any zone signs its denials per query. */
bool gtm_signs_online(const struct gtm_conf *gtm);

/* True if a quarter of the zones' shortest signature validity has passed since `then_s`. */
bool gtm_signing_is_old(const struct zone_set *zones, int64_t then_s, int64_t now_s);

/* The steered names of the i-th zone, with the address families that their regions and fallback
 * allow. The caller frees the array. Returns NULL without memory. */
struct zone_steer_name *gtm_signing_steered(const struct gtm_conf *gtm, size_t i);
