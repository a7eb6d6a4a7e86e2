/* SPDX-License-Identifier: Apache-2.0
 *
 * sig_store: saves a zone's signatures to a file, so that a restart need not sign again. An entry
 * is identified only by a hash of the key, the name and the RRset's data, so stale entries and
 * those of another zone never match. A corrupt file is rejected.
 */
#pragma once

#include "gtm/dnssec/rrsig.h"
#include "gtm/zone/zone.h"

/* Immutable; any thread. */
struct ledger;

/* Loads the zone's file. Returns NULL if it is missing or unusable; the latter is logged. */
struct ledger *ledger_recall(const char *folder, struct span zone);
/* Takes ownership of a file's bytes. Errors: -ENOMEM, -EBADMSG (invalid or truncated). */
int ledger_open(struct buf *bytes, struct ledger **ret_ledger);
void ledger_free(struct ledger *ledger); /* accepts NULL */

/* Selects the key's signature of the RRset, if it is valid from now_s to until_s. */
struct ledger_wish {
	const struct dnskey *key;
	struct span zone;
	const struct rrset *set;
	int64_t now_s, until_s;
};
bool ledger_find(const struct ledger *ledger, const struct ledger_wish *wish, struct buf *scratch,
		 struct rrsig_made *ret_made);

/* Replaces the file with the signatures by `keys`. Logs a failure, which slows a restart. */
void ledger_keep(const char *folder, const struct zone *zone, const struct dnskeys *keys);
/* Writes the file's contents to `out`. Errors: -ENOMEM, -EIO. */
int ledger_write(const struct zone *zone, const struct dnskeys *keys, struct buf *out);
