/* SPDX-License-Identifier: Apache-2.0
 *
 * key_roles: which keys of a zone are published at a moment, and which of them signs what. Two
 * rules stand above the times of the files:
 *
 * - No key signs data before every resolver can know it: somebody who has kept the keys of an hour
 *   ago would find the signature bogus.
 * - Whoever signed last goes on until another can: a zone is late rather than bogus.
 */
#pragma once

#include "gtm/dnssec/dnskey.h"

/* `spread_s`: how long after its publication a key is known to all. Sets what struct dnskey says of
 * its roles. False: no key can sign; all stays as it was. */
bool key_roles_assign(struct dnskeys *keys, int64_t now_s, uint32_t spread_s);
/* To be said of keys that were read again, before their roles: others than those `before` cannot
 * have been published before `seen_s`, whatever their files say. */
void key_roles_follow(struct dnskeys *keys, const struct dnskeys *before, int64_t seen_s);
/* The next moment at which they may be others; INT64_MAX: never. */
int64_t key_roles_next_s(const struct dnskeys *keys, int64_t now_s, uint32_t spread_s);
/* When a key that could sign data is known to all; 0: it is, or it signs in any case. */
int64_t key_roles_waits_until_s(const struct dnskeys *keys, const struct dnskey *key, int64_t now_s,
				uint32_t spread_s);
