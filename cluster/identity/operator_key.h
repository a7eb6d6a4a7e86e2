/* SPDX-License-Identifier: Apache-2.0
 *
 * operator_key: an operator's Ed25519 key, which signs revisions and admin requests, and its
 * certificate from the CA. The key file has one keyword and its hexadecimal value on each line:
 *
 *     cluster 0123…ef        the CA's public key
 *     key 89ab…cd            the private key
 *     certificate 4567…01
 *
 * Any thread.
 */
#pragma once

#include "cluster/identity/identity.h"
#include "core/admin/scopes.h"

enum { OPERATOR_CERT_MAX_BYTES = 448, OPERATOR_FILE_MAX_BYTES = 4096 };

struct operator_cert {
	uint8_t public_key[CRYPTO_KEY_BYTES];
	struct member_id id; /* derived from public_key; the eviction list can revoke it */
	char name[CERTIFICATE_NAME_MAX];
	char scopes[SCOPES_MAX]; /* empty: admin */
	int64_t not_after_s;
};

/* Returns CERTIFICATE_OK, _MALFORMED, _FORGED or _EXPIRED. *ret_cert is set with OK and EXPIRED. */
enum certificate_outcome operator_cert_check(const uint8_t ca_public[CRYPTO_KEY_BYTES],
					     struct span bytes, int64_t wall_s,
					     struct operator_cert *ret_cert);

struct operator_key {
	struct sign_key *key; /* owned */
	uint8_t ca_public[CRYPTO_KEY_BYTES];
	struct operator_cert cert;
	uint8_t cert_bytes[OPERATOR_CERT_MAX_BYTES];
	size_t cert_len;
};

/* Generates a key, and appends the text of its file. `scopes` is "" or comes from scopes_parse().
 * Errors: -EINVAL (the name), -ENOMEM, -EIO. */
int operator_key_generate(const struct sign_key *ca, const char *name, const char *scopes,
			  int64_t not_after_s, struct buf *text);
/* Both leave *ret_key safe for operator_key_fini(). `reterr` (IDENTITY_ERROR_MAX) has the cause and
 * the remedy. Errors: -EINVAL; for a file also -ENOENT, -EPERM (others can read it), … */
int operator_key_parse(struct span text, int64_t wall_s, struct operator_key *ret_key,
		       char *reterr);
int operator_key_load(const char *path, struct operator_key *ret_key, char *reterr);
void operator_key_fini(struct operator_key *key);

static inline struct span operator_key_cert(const struct operator_key *key)
{
	return span_of(key->cert_bytes, key->cert_len);
}
