/* SPDX-License-Identifier: Apache-2.0
 *
 * sig_store: the signatures of a zone in a file, so that a process that starts again does not make
 * them anew. One is found by what it signs, of which the file has no word but a hash: the key, the
 * name and all data of the set. So a file that is old, or of another zone, has nothing that fits;
 * and one that was spoiled is not opened.
 */
#pragma once

#include "gtm/dnssec/rrsig.h"
#include "gtm/zone/zone.h"

/* Immutable; any thread. */
struct ledger;

/* What was kept of the zone in that folder. NULL: nothing that is any good, which is told. */
struct ledger *ledger_recall(const char *folder, struct span zone);
/* Takes the bytes of a file. Errors: -ENOMEM, -EBADMSG: it is none, or not whole. */
int ledger_open(struct buf *bytes, struct ledger **ret_ledger);
void ledger_free(struct ledger *ledger); /* NULL is fine */

/* The signature of the set by that key, if it is good at now_s and until until_s. */
struct ledger_wish {
	const struct dnskey *key;
	struct span zone;
	const struct rrset *set;
	int64_t now_s, until_s;
};
bool ledger_find(const struct ledger *ledger, const struct ledger_wish *wish, struct buf *scratch,
		 struct rrsig_made *ret_made);

/* Writes all signatures of the zone by these keys, in the place of those that were kept. What fails
 * is told: the next start takes longer. */
void ledger_keep(const char *folder, const struct zone *zone, const struct dnskeys *keys);
/* The same to `out`. Errors: -ENOMEM, -EIO. */
int ledger_write(const struct zone *zone, const struct dnskeys *keys, struct buf *out);
