/* SPDX-License-Identifier: Apache-2.0
 *
 * rrsig: one signature of one record set (RFC 4034 3). Any thread.
 */
#pragma once

#include "gtm/dnssec/dnskey.h"

enum { RRSIG_HEAD = 18, RRSIG_MAX = RRSIG_HEAD + 255 + DNSKEY_SIGNATURE, RRSIG_ID = 16 };
enum { /* where its data has what */
       RRSIG_ALGORITHM_AT = 2,
       RRSIG_TTL_AT = 4,
       RRSIG_ENDS_AT = 8,
       RRSIG_BEGINS_AT = 12,
       RRSIG_TAG_AT = 16,
};

struct rrset {
	struct span name; /* wire form, lower case */
	uint16_t type;
	uint32_t ttl_s;
	const struct span *rdata; /* as canon_rdata() and canon_sort() leave them */
	size_t n;
};

struct rrsig_by { /* whose signature, and for how long */
	const struct dnskey *key;
	struct span zone;
	uint32_t begins_s, ends_s; /* since 1970, modulo 2^32 (RFC 4034 3.1.5) */
};

/* What is not known before it is made. */
struct rrsig_made {
	uint32_t begins_s, ends_s;
	uint8_t signature[DNSKEY_SIGNATURE];
};

/* Does this key sign sets of that type? */
bool rrsig_is_due(const struct dnskey *key, uint16_t type);
/* What stands in the record before the signature; the length. */
size_t rrsig_head(const struct rrsig_by *by, const struct rrset *set, uint8_t head[RRSIG_MAX]);
/* The record's whole data. `scratch` is emptied first. Errors: -EIO, -ENOMEM. */
int rrsig_make(const struct rrsig_by *by, const struct rrset *set, struct buf *scratch,
	       uint8_t ret_rdata[RRSIG_MAX], size_t *ret_len);
/* Until when one with these times is good; 0: it has not begun at now_s, as when the clock was
 * ahead when it was made. */
int64_t rrsig_good_until_s(uint32_t begins_s, uint32_t ends_s, int64_t now_s);
/* Of a record's data, which one of ours is. */
struct rrsig_made rrsig_read(const uint8_t *rdata, struct span zone);
/* Names all that signatures of that set by that key have in common, which is all but their times:
 * a hash. `scratch` is emptied first. Errors: -EIO, -ENOMEM. */
int rrsig_id(const struct dnskey *key, struct span zone, const struct rrset *set,
	     struct buf *scratch, uint8_t ret_id[RRSIG_ID]);
