/* SPDX-License-Identifier: Apache-2.0
 *
 * dnskey_file_read: a zone's DNSSEC keys, read from K<zone>.+<algorithm>+<tag>.key and .private, as
 * BIND and ldns name them. A key without a .private file is only published.
 */
#pragma once

#include "gtm/dnssec/key_times_parse.h"

enum { DNSKEYS_MAX = 16 /* per zone */ };
enum { DNSKEY_RSA_MIN_BITS = 1024, DNSKEY_RSA_MAX_BITS = 4096, DNSKEY_RSA_MAX_EXPONENT = 8 };
enum {
	DNSKEY_RSA_SHA256 = 8,  /* RFC 5702 */
	DNSKEY_ECDSA_P256 = 13, /* RFC 6605 */
	DNSKEY_ED25519 = 15,    /* RFC 8080 */
	DNSKEY_MAX_SIGNATURE = DNSKEY_RSA_MAX_BITS / 8,
	DNSKEY_MAX_RDATA = 4 + 1 + DNSKEY_RSA_MAX_EXPONENT + DNSKEY_MAX_SIGNATURE,
	DNSKEY_SEP = 1, /* flag: the parent's DS may point to the key (RFC 4034 2.1.1) */
	DNSKEY_REVOKED = 128,
};

enum dnskey_change { DNSKEY_SAVED = 0, DNSKEY_NEW, DNSKEY_RETIMED, DNSKEY_REMOVED };

struct dnskey {
	uint16_t tag, flags;
	uint8_t algorithm;
	uint16_t rdata_len;
	uint8_t rdata[DNSKEY_MAX_RDATA];
	struct ldns_struct_key *secret; /* owned; NULL without a private key */
	struct key_times times;
	enum dnskey_change change; /* not yet saved to the key's files */
	int64_t published_s;       /* Unix time; defaults to the file's modification time */
	bool must_roll;            /* an operator wants it replaced; not in the key's files */
	bool was_published, was_activated; /* whatever the clock says: see key_set_mark_past() */
	bool is_unserved;                  /* another name server of the zone lacks it */
	/* Roles, set by key_roles_assign(): */
	bool is_ds_withheld; /* only `is_unserved` keeps it from being for the parent */
	bool is_published, is_for_parent; /* the latter: the parent should publish its DS */
	bool signs_keys, signs_data;      /* a CSK does both */
};

struct dnskeys {
	struct dnskey *keys; /* owned; capacity DNSKEYS_MAX */
	size_t n;
	bool has_other_signer; /* the zone file has a DNSKEY that is none of these keys */
};

/* Reads the zone's keys (possibly none), without roles. `zone` is in wire form, lower case. Errors:
 * -ENOMEM; -EINVAL, with one line per problem appended to `errors`. */
int dnskeys_read(const char *dir, struct span zone, struct buf *errors, struct dnskeys *ret_keys);
struct dnskey_texts {
	struct span record, secret;            /* the latter may be empty */
	const char *record_file, *secret_file; /* for errors */
};
/* Adds a key from the content of its two files. Fails as dnskeys_read(). */
int dnskeys_parse(struct span zone, const struct dnskey_texts *texts, struct buf *errors,
		  struct dnskeys *keys);
/* True if a key with all of these flags has its private key. */
bool dnskeys_have_secret(const struct dnskeys *keys, uint16_t flags);
/* True if a key with the SEP flag signs the zone's data. */
bool dnskeys_have_csk(const struct dnskeys *keys);
void dnskeys_free(struct dnskeys *keys);
void dnskey_drop(struct dnskey *key); /* frees the private key */
/* Returns the key with the same RDATA, or NULL. */
const struct dnskey *dnskeys_find(const struct dnskeys *keys, const struct dnskey *key);
const struct dnskey *dnskeys_find_rdata(const struct dnskeys *keys, struct span rdata);

/* The mnemonic, such as "RSASHA256". */
const char *dnskey_algorithm_text(const struct dnskey *key);
/* Describes what the key signs. */
const char *dnskey_role_text(const struct dnskey *key);
/* RFC 4034 appendix B */
uint16_t dnskey_tag(struct span rdata);

/* The length in bytes of every signature by this key. */
size_t dnskey_signature_len(const struct dnskey *key);

extern const struct format dnskey_format; /* of both key files */

/* Writes the file name prefix, "Kexample.com.+", and returns `text`. As in BIND, '/' is %2F. */
enum { DNSKEY_PREFIX_MAX = 1024 };
const char *dnskey_file_prefix(struct span zone, char text[DNSKEY_PREFIX_MAX]);
