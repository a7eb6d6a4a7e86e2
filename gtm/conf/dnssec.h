/* SPDX-License-Identifier: Apache-2.0
 *
 * dnssec: by whom a zone is signed, and what of steered names its signatures have to know.
 */
#pragma once

#include "gtm/conf/key_directory.h"
#include "gtm/dnssec/resign.h"

/* Travels with the zone that it has signed: immutable, but for what gtm_keys_follow() notes. */
struct gtm_signing {
	struct snapshot snapshot;
	struct gtm_keys keys; /* owned */
	struct zone_signer signer;
	size_t n_made; /* signatures that had to be made when the zone was loaded */
};

/* NULL: it is not signed by us. */
struct gtm_signing *gtm_signing_of(const struct zone *zone);
const struct zone_signer *gtm_signer_of(const struct zone *zone); /* likewise */

/* For a zone that is loaded next. `served` (NULL: none): zones whose signatures may be good still,
 * borrowed until then. Errors: -EINVAL (a line each in `errors`), -ENOMEM, -EIO. */
int gtm_signing_read(const struct gtm_zone_conf *zone, const struct zone_set *served,
		     struct buf *errors, struct gtm_signing **ret_signing);
void gtm_signing_unref(struct gtm_signing *signing); /* NULL is fine */
/* After the zone was loaded: gives it the serial that its secondaries go by; another may be in its
 * place then. Blocks. Errors: -ENOMEM, -EIO. */
int gtm_signing_number(struct gtm_signing *signing, struct zone **zone);

/* Looks after the keys of the i-th zone: *ret_fresh is what they have made of it, or NULL, and it
 * stays as it is. Blocks; one thread at a time. `stop` as in struct zone_signer. */
void gtm_signing_follow(const struct gtm_conf *gtm, size_t i, const struct zone *zone,
			int64_t now_s, const _Atomic bool *stop, struct zone **ret_fresh);

/* Are there zones whose denials are signed when somebody asks? */
bool gtm_signs_online(const struct gtm_conf *gtm);

/* Is a quarter of the shortest validity of the zones over since then? */
bool gtm_signing_is_old(const struct zone_set *zones, int64_t then_s, int64_t now_s);

/* The names of the i-th zone that are steered, with which addresses they may ever have: what their
 * regions may claim, and their fallback. Owned by the caller: free(). NULL without memory. */
struct zone_steer_name *gtm_signing_steered(const struct gtm_conf *gtm, size_t i);
