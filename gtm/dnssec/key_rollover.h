/* SPDX-License-Identifier: Apache-2.0
 *
 * key_rollover: automatic DNSSEC key generation and rollover. A ZSK rolls by pre-publication (RFC
 * 7583 3.2.1). A new KSK signs beside the old one until the parent's DS has changed (3.3.1).
 *
 * Every decision is stored in the keys' times, so a second run or another server reaches the same
 * result. A key without a successor is never retired.
 *
 * With another signer (RFC 8901), resolvers may have its DNSKEY RRset, so a key stops signing data
 * only after the operator has confirmed its successor. `ds_publish_s` records that, also for a ZSK.
 * The keys must then have their roles.
 */
#pragma once

#include "gtm/dnssec/dnskey_file_read.h"

struct key_policy {
	uint8_t algorithm;
	bool is_split;                          /* a KSK and a ZSK; otherwise one CSK */
	int64_t ksk_lifetime_s, zsk_lifetime_s; /* 0: unlimited; a CSK uses the first */
	/* Propagation delays for a change of the keys, of any other record, and of the parent's DS:
	 * the time in resolvers' caches plus the time to reach all of the zone's servers. */
	uint32_t key_delay_s, zone_delay_s, ds_delay_s;
	/* Each call schedules only the next step of a key, which is safe even if no other server
	 * learns of it. Before each call, all servers must serve these keys in these roles. */
	bool is_stepwise;
	bool is_dry_run; /* private */
};

/* Adds, retimes and removes keys, and records that in each key's `change`. Errors: -ENOMEM, -EIO,
 * -ENOSPC (more than DNSKEYS_MAX keys). */
int key_policy_apply(const struct key_policy *policy, struct span zone, struct dnskeys *keys,
		     int64_t now_s);
/* True if key_policy_apply() would change the keys. */
bool key_policy_is_due(const struct key_policy *policy, const struct dnskeys *keys, int64_t now_s);
/* Only cancels the scheduled steps that the other signer does not know of, as key_policy_apply()
 * also does. That is safe whatever other servers have confirmed. Returns true if it changed keys.
 */
bool key_policy_hold(const struct key_policy *policy, struct dnskeys *keys, int64_t now_s);
bool key_policy_needs_hold(const struct key_policy *policy, const struct dnskeys *keys,
			   int64_t now_s);
/* True if a change of the algorithm, or to a CSK, does not start because of the other signer. */
bool key_policy_is_postponed(const struct key_policy *policy, const struct dnskeys *keys);
/* Returns the time of the next step if the keys stay unchanged, or INT64_MAX. */
int64_t key_policy_next_s(const struct key_policy *policy, const struct dnskeys *keys);
/* Returns the key whose DS the parent must publish for the rollover to continue, or NULL. */
const struct dnskey *key_policy_awaits_ds(const struct dnskeys *keys, int64_t now_s);
/* Takes the place of key_policy_awaits_ds() with another signer: the key to confirm, or NULL. */
const struct dnskey *key_policy_awaits_handover(const struct dnskeys *keys, int64_t now_s);
