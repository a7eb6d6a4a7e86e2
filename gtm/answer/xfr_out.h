/* SPDX-License-Identifier: Apache-2.0
 *
 * xfr_out: outgoing zone transfers to secondaries (AXFR, RFC 5936; IXFR, RFC 1995). A transfer
 * keeps the zone version that it started with, even across a reload. The worker's thread.
 */
#pragma once

#include "gtm/answer/answer.h"
#include "gtm/zone/zone_diff.h"

/* A secondary or a primary of a zone. */
struct transfer_peer {
	struct addr address;        /* a secondary receives NOTIFY here (RFC 1996) */
	const struct tsig_key *key; /* NULL: only the address is checked */
};
enum { TRANSFER_MAX_DIFFS = 32 };
/* Consecutive diffs that lead from an earlier version of the zone to the current one. */
struct transfer_history {
	struct zone_diff *diffs[TRANSFER_MAX_DIFFS]; /* references */
	size_t n;
	bool is_vague; /* two different versions had this serial */
};
struct transfer_rule {
	struct span zone;  /* its name */
	size_t zone_index; /* in the configuration */
	const struct transfer_peer *peers;
	size_t n_peers;
	struct transfer_history *history;
	_Atomic uint32_t *n_told; /* NOTIFY messages accepted from primaries */
};
struct transfer_rules {
	const struct transfer_rule *rules; /* sorted by xfr_rule_compare() */
	size_t n;
};

/* For qsort(). Any client can trigger a rule lookup, and there may be thousands of rules. */
int transfer_rule_compare(const void *a, const void *b);
/* Returns NULL if the zone has no peers. */
const struct transfer_rule *transfer_rule_find(const struct transfer_rules *rules,
					       struct span zone);

/* True if the address and the TSIG key (NULL: unsigned) match one of the rule's peers. */
bool transfer_is_peer(const struct transfer_rule *rule, const struct addr *from,
		      const struct tsig_key *key);

struct transfer;

/* Starts an AXFR or IXFR. An IXFR gets the changes (RFC 1995 4), only the SOA if there are none, or
 * the full zone if the history does not reach back. Errors: -EPERM (not allowed; answer_write()
 * makes the refusal), -ENOMEM. */
int transfer_new(const struct serving *serving, const struct question *question,
		 const struct addr *from, struct transfer **ret_transfer);
void transfer_free(struct transfer *transfer); /* NULL is fine */
/* Writes the next message into `out` (ANSWER_MAX bytes). Returns its length, or 0 after the last.
 * Errors, which end the transfer: -EMSGSIZE, -EIO. */
int transfer_write(struct transfer *transfer, uint8_t *out);
