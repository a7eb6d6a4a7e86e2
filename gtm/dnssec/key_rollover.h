/* SPDX-License-Identifier: Apache-2.0
 *
 * key_rollover: the life of a zone's keys by itself: its first ones, and successors when their time
 * has come. Data's key is followed by one that was published before (RFC 7583 3.2.1); that which
 * the parent's DS leads to by one that signs beside it until the parent has changed (3.3.1).
 *
 * All that it decides stands in the keys' times: who applies it again, or on another server, comes
 * to the same, and a key without a successor never ends.
 */
#pragma once

#include "gtm/dnssec/dnskey.h"

struct key_policy {
	uint8_t algorithm;
	bool is_split; /* one key signs the keys, another the data; else one does all */
	int64_t ksk_lifetime_s,
		zsk_lifetime_s; /* 0: for ever; the first is also that of one for all */
	/* How long until all have seen a change of the keys, of any other record, of the parent's
	 * DS: what resolvers may keep, and the way to all servers of the zone. */
	uint32_t key_spread_s, zone_spread_s, ds_spread_s;
};

/* Adds keys, sets times and removes what nobody needs any more, as each key's `change` says.
 * Errors: -ENOMEM, -EIO. */
int key_policy_apply(const struct key_policy *policy, struct span zone, struct dnskeys *keys,
		     int64_t now_s);
/* When there may be something to do again, if nobody changes the keys; INT64_MAX: never. */
int64_t key_policy_next_s(const struct key_policy *policy, const struct dnskeys *keys);
/* The key whose DS the parent has to publish before anything goes on; NULL: nobody waits for it. */
const struct dnskey *key_policy_awaits_ds(const struct dnskeys *keys, int64_t now_s);
