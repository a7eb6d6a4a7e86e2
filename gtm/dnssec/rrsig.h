/* SPDX-License-Identifier: Apache-2.0
 *
 * rrsig: creates and reads the RRSIG of one RRset (RFC 4034 3). Any thread.
 */
#pragma once

#include "gtm/dnssec/dnskey_file_read.h"

enum { RRSIG_HEAD = 18, RRSIG_MAX = RRSIG_HEAD + 255 + DNSKEY_MAX_SIGNATURE, RRSIG_ID = 16 };
enum { /* offsets in the RDATA */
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
	const struct span *rdata; /* after canon_rdata() and canon_sort() */
	size_t n;
};

struct rrsig_params {
	const struct dnskey *key;
	struct span zone;
	uint32_t begins_s, ends_s; /* Unix time, modulo 2^32 (RFC 4034 3.1.5) */
};

struct rrsig_value {
	uint32_t begins_s, ends_s;
	uint8_t *signature; /* the caller's storage, of dnskey_signature_len() bytes */
};

struct zone_signer;
/* Returns the parameters for signing an RRset of `name` now. */
struct rrsig_params zone_signer_params(const struct zone_signer *signer, const struct dnskey *key,
				       struct span zone, struct span name);

bool rrsig_key_signs(const struct dnskey *key, uint16_t type);
/* Writes the RDATA that precedes the signature, and returns its length. */
size_t rrsig_head(const struct rrsig_params *by, const struct rrset *set, uint8_t head[RRSIG_MAX]);
/* Writes the complete RDATA. `scratch` is emptied first. Errors: -EIO, -ENOMEM. */
int rrsig_sign(const struct rrsig_params *by, const struct rrset *set, struct buf *scratch,
	       uint8_t ret_rdata[RRSIG_MAX], size_t *ret_len);
/* Returns the expiry, or 0 if not yet valid, as after signing with a clock that was ahead. */
int64_t rrsig_expiry_s(uint32_t begins_s, uint32_t ends_s, int64_t now_s);
/* `rdata` must be a signature by `key`. */
void rrsig_read(const uint8_t *rdata, struct span zone, const struct dnskey *key,
		struct rrsig_value *value);
/* Hashes the key and all signed data but the times. Empties `scratch`. Errors: -EIO, -ENOMEM. */
int rrsig_id(const struct dnskey *key, struct span zone, const struct rrset *set,
	     struct buf *scratch, uint8_t ret_id[RRSIG_ID]);
