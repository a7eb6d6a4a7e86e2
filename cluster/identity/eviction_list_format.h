/* SPDX-License-Identifier: Apache-2.0
 *
 * eviction_list_format: the revocation list for members with unexpired certificates, such as a
 * stolen machine. The CA signs the list, which only grows; members gossip it and keep it on disk.
 * An evicted host can only rejoin with a new key, as a new member. An issuer's ID on the list
 * revokes all its certificates; see certificate_is_evicted(). Any thread.
 */
#pragma once

#include "cluster/identity/certificate.h"

enum {
	EVICTIONS_MAX = 512,
	EVICTIONS_MAX_BYTES = EVICTIONS_MAX * MEMBER_ID_BYTES + 128,
};

struct evictions {
	uint64_t number; /* the list with the higher number wins; 0: no list yet */
	struct member_id ids[EVICTIONS_MAX];
	size_t n;
	uint8_t bytes[EVICTIONS_MAX_BYTES]; /* the signed encoding */
	size_t len;
};

static inline struct span evictions_bytes(const struct evictions *evictions)
{
	return span_of(evictions->bytes, evictions->len);
}
static inline struct span evictions_ids(const struct evictions *evictions)
{
	return span_of(evictions->ids, evictions->n * MEMBER_ID_BYTES);
}
bool evictions_has(const struct evictions *evictions, const struct member_id *id);
/* Does the list have all these packed IDs? */
bool evictions_has_all(const struct evictions *evictions, struct span ids);
/* Adds a member and signs the list again. Errors: -EEXIST, -ENOSPC, -EIO, -ENOMEM. */
int evictions_add(struct evictions *evictions, const struct sign_key *ca,
		  const struct member_id *id);
/* Returns false if the list is malformed, not newer than `known`, or not signed by this key. */
bool evictions_read(const struct verify_key *ca, struct span bytes, uint64_t known,
		    struct evictions *ret_evictions);
/* `evicted`: packed IDs. */
bool certificate_is_evicted(const struct certificate *certificate, struct span evicted);
