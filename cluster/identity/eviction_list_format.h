/* SPDX-License-Identifier: Apache-2.0
 *
 * eviction_list_format: the revocation lists that the CA signs, and their union. Copies of the CA
 * directory can sign different lists, so a list is dropped only for one that includes it.
 *
 * An evicted ID is a member, an operator, or an issuer with all its certificates. A list can also
 * retire a key: see retirement.h. Any thread.
 */
#pragma once

#include "cluster/identity/retirement.h"

/* In an identity directory, releases up to 0.4.0 stored long lists here. It is only read. */
#define EVICTIONS_LONG_FILE "evictions.long"

enum {
	EVICTIONS_MAX = 512, /* in one list */
	EVICTIONS_MAX_UNION = 1024,
	EVICTIONS_MAX_MEMBERS = 2000, /* that a retired issuer stays valid for */
	EVICTIONS_MAX_LISTS = 32,
	/* Longer lists are gossiped as FACT_LONG_EVICTIONS. */
	EVICTIONS_SHORT_BYTES = EVICTIONS_MAX * MEMBER_ID_BYTES + 128,
	EVICTIONS_GOSSIP_BYTES = 32 * 1024,
	EVICTIONS_MAX_BYTES = 64 * 1024,
};

/* Zeroed, it is empty. */
struct evictions {
	uint64_t number; /* the highest of the lists */
	struct member_id ids[EVICTIONS_MAX_UNION];
	struct member_id issuers[EVICTIONS_MAX]; /* created to replace retired ones */
	struct retired_key retired[2 * EVICTIONS_MAX_UNION];
	struct kept_mark kept[EVICTIONS_MAX_BYTES / KEPT_MARK_BYTES];
	size_t n, n_issuers, n_retired, n_kept;
	uint8_t bytes[EVICTIONS_MAX_BYTES]; /* the signed lists; equal for equal lists */
	size_t len, n_lists;
};

static inline struct span evictions_bytes(const struct evictions *evictions)
{
	return span_of(evictions->bytes, evictions->len);
}
static inline struct span evictions_ids(const struct evictions *evictions)
{
	return span_of(evictions->ids, evictions->n * MEMBER_ID_BYTES);
}
static inline struct retirement evictions_retirement(const struct evictions *evictions)
{
	return (struct retirement){
		span_of(evictions->retired, evictions->n_retired * sizeof(struct retired_key)),
		span_of(evictions->kept, evictions->n_kept * KEPT_MARK_BYTES),
	};
}
bool evictions_has(const struct evictions *evictions, const struct member_id *id);
bool evictions_has_retired(const struct evictions *evictions, const struct member_id *id);
/* Whether the member or its issuer is evicted, or its issuer was retired without keeping it. */
bool evictions_reject(const struct evictions *evictions, const struct certificate *certificate);
bool evictions_view_rejects(const struct view *view, const struct certificate *certificate);
/* Whether the issuer is evicted or retired. */
bool evictions_bar_issuer(const struct evictions *evictions, const struct member_id *issuer);
/* Whether the member or its issuer is among the packed IDs. It ignores retired issuers. */
bool certificate_is_evicted(const struct certificate *certificate, struct span evicted);

enum evictions_outcome {
	EVICTIONS_KNOWN = 0,
	EVICTIONS_CHANGED = 1,
	EVICTIONS_INVALID = 2, /* malformed, or not signed by this CA */
	EVICTIONS_FULL = 3,    /* the union would exceed a limit */
};
/* Only EVICTIONS_CHANGED changes `evictions`. `ca` NULL: the lists are trusted. Errors: -ENOMEM. */
int evictions_merge(struct evictions *evictions, const struct verify_key *ca, struct span bytes);
/* Returns false if the lists are malformed, not newer than `known`, or not signed by this key. */
bool evictions_read(const struct verify_key *ca, struct span bytes, uint64_t known,
		    struct evictions *ret_evictions);
/* Merges the lists of a CA or identity directory, if it has any. Errors: -EINVAL, … */
int evictions_load(struct evictions *evictions, const uint8_t ca_public[CRYPTO_KEY_BYTES],
		   const char *dir);

/* These change a draft, for evictions_sign(). False: it is full. */
bool evictions_add(struct evictions *draft, const struct member_id *id);
bool evictions_add_issuer(struct evictions *draft, const struct member_id *id);
bool evictions_retire(struct evictions *draft, const struct member_id *id, int64_t wall_s);
bool evictions_keep(struct evictions *draft, struct kept_mark mark);
/* Signs the draft as the next list, and merges it into `evictions`, which may be the draft. Errors:
 * -ENOSPC, -EIO, -ENOMEM. */
int evictions_sign(struct evictions *evictions, const struct evictions *draft,
		   const struct sign_key *ca);
