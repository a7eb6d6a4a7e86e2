/* SPDX-License-Identifier: Apache-2.0
 *
 * xfr_out: a whole zone to a secondary, message by message (RFC 5936), from what is served when it
 * asks, whatever is loaded meanwhile. The worker's thread.
 */
#pragma once

#include "gtm/answer/answer.h"
#include "gtm/zone/zone_diff.h"

/* Who may have a zone from us, or whom we have it from. */
struct transfer_peer {
	struct addr address;        /* of a secondary: where it hears of changes (RFC 1996) */
	const struct tsig_key *key; /* what it signs with; NULL: its address is enough */
};
enum { TRANSFER_MAX_DIFFS = 32 };
/* How the zone became what it is, from an earlier version to this one without a gap. */
struct transfer_history {
	struct zone_diff *diffs[TRANSFER_MAX_DIFFS]; /* references */
	size_t n;
	bool is_vague; /* there were two versions with this serial */
};
struct transfer_rule {
	struct span zone;  /* its name */
	size_t zone_index; /* in the configuration */
	const struct transfer_peer *peers;
	size_t n_peers;
	struct transfer_history *history;
	_Atomic uint32_t *n_told; /* how often a primary has said that the zone is another */
};
struct transfer_rules {
	const struct transfer_rule *rules; /* in the order of transfer_rule_compare() */
	size_t n;
};

/* For qsort(). Anybody can make us look for a rule, and there may be thousands. */
int transfer_rule_compare(const void *a, const void *b);
/* NULL: nobody may have that zone. */
const struct transfer_rule *transfer_rule_find(const struct transfer_rules *rules,
					       struct span zone);

/* Is it one of them, by its address and what it signs with (NULL: nothing)? */
bool transfer_is_peer(const struct transfer_rule *rule, const struct addr *from,
		      const struct tsig_key *key);

struct transfer;

/* AXFR, or IXFR, which gets what has changed since (RFC 1995 4), the SOA alone when nothing has,
 * and all when that is no longer known. Errors: -EPERM (it may not: answer_write() says so),
 * -ENOMEM. */
int transfer_new(const struct serving *serving, const struct question *question,
		 const struct addr *from, struct transfer **ret_transfer);
void transfer_free(struct transfer *transfer); /* NULL is fine */
/* The next message into `out` (ANSWER_MAX bytes); its length, 0 behind the last. Errors: -EMSGSIZE,
 * -EIO: it cannot go on. */
int transfer_write(struct transfer *transfer, uint8_t *out);
