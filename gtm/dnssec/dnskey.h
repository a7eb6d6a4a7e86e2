/* SPDX-License-Identifier: Apache-2.0
 *
 * dnskey: the keys of a zone, from files as BIND and ldns name them: K<zone>.+<algorithm>+<tag>.key
 * and .private beside it. A key without its private half is published and signs nothing: one that
 * another signer has.
 */
#pragma once

#include "gtm/dnssec/key_times.h"

enum { DNSKEYS_MAX = 16 /* of a zone */ };
enum { /* RFC 6605, 8080: both make signatures of 64 bytes */
       DNSKEY_ECDSA_P256 = 13,
       DNSKEY_ED25519 = 15,
       DNSKEY_SIGNATURE = 64,
       DNSKEY_MAX_RDATA = 4 + 64,
       DNSKEY_DS = 4 + 32,
       DNSKEY_SEP = 1, /* in flags: a parent's DS may point to it (RFC 4034 2.1.1) */
       DNSKEY_REVOKED = 128,
};

enum dnskey_change { DNSKEY_SAVED = 0, DNSKEY_NEW, DNSKEY_RETIMED, DNSKEY_REMOVED };

struct dnskey {
	uint16_t tag, flags;
	uint8_t algorithm;
	uint8_t rdata_len;
	uint8_t rdata[DNSKEY_MAX_RDATA]; /* of the DNSKEY */
	struct ldns_struct_key *secret;  /* owned; NULL: there is none */
	struct key_times times;
	enum dnskey_change change; /* what its files do not know yet */
	int64_t published_s;       /* since 1970; without times, when its file was written */
	/* At a moment, by key_roles_assign(): */
	bool is_published, is_for_parent; /* the latter: its DS shall be there */
	bool signs_keys, signs_data;      /* a CSK does both */
};

struct dnskeys {
	struct dnskey *keys; /* owned; room for DNSKEYS_MAX */
	size_t n;
};

/* All of the zone (wire form, lower case) in that folder, without roles; perhaps none. What is
 * wrong is appended to `errors`, a line each, and -EINVAL. -ENOMEM. */
int dnskeys_read(const char *folder, struct span zone, struct buf *errors,
		 struct dnskeys *ret_keys);
void dnskeys_free(struct dnskeys *keys);
void dnskey_drop(struct dnskey *key); /* frees what it owns */
/* The same key among others; NULL: it is not there. */
const struct dnskey *dnskeys_find(const struct dnskeys *keys, const struct dnskey *key);

/* What it signs, in words. */
const char *dnskey_work(const struct dnskey *key);
/* What signatures and the DS call it (RFC 4034 B). */
uint16_t dnskey_tag(struct span rdata);
/* The data of the DS that leads to the key, by SHA-256 (RFC 4509). Errors: -EIO. */
int dnskey_ds(const struct dnskey *key, struct span zone, uint8_t ret_rdata[DNSKEY_DS]);

/* Any thread. Errors: -EIO when OpenSSL refuses, -ENOMEM. */
int dnskey_sign(const struct dnskey *key, struct span bytes,
		uint8_t ret_signature[DNSKEY_SIGNATURE]);

extern const struct format dnskey_format; /* of both files of a key: core/state/format_version.h */

/* "Kexample.com.+", with which the names of a zone's key files begin. As in BIND, a '/' in the
 * zone's name is written %2F. Returns `text`. */
enum { DNSKEY_PREFIX_MAX = 1024 };
const char *dnskey_file_prefix(struct span zone, char text[DNSKEY_PREFIX_MAX]);
