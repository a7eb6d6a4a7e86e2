/* SPDX-License-Identifier: Apache-2.0
 *
 * jwt_signature: one key for verifying JWT signatures, with OpenSSL. Its algorithm comes from the
 * key or the configuration; a token's `alg` is only compared with it. Immutable; any thread.
 */
#pragma once

#include "edge/guard/jwt.h"

struct jwt_key {
	enum jwt_alg alg;
	char *kid; /* owned; may be NULL */
	bool slow; /* a verification takes longer than about 50 us */
	/* Exactly one of these is set. */
	struct evp_pkey_st *pkey; /* owned */
	uint8_t *secret;          /* owned */
	size_t secret_bytes;
};

void jwt_key_fini(struct jwt_key *key);

/* The caller must release each key with jwt_key_fini(). `reterr` (160 bytes) never contains a
 * secret. Errors: -EINVAL, -ENOMEM. */

int jwt_key_from_secret(struct span text, enum jwt_alg alg, struct jwt_key *ret_key, char *reterr);
/* Parses a public JWK (RFC 7517). `alg` applies if the key names no algorithm; JWT_ALG_NONE selects
 * the default for the key type. */
int jwt_key_from_jwk(const json_t *jwk, enum jwt_alg alg, struct jwt_key *ret_key, char *reterr);
/* Parses PEM public keys or, if there are none, certificates. `fn` takes ownership of each key. */
int jwt_keys_from_pem(struct span text, enum jwt_alg alg, int (*fn)(void *arg, struct jwt_key *key),
		      void *arg, char *reterr);

/* The token's algorithm must be the key's. */
bool jwt_key_verifies(const struct jwt_key *key, const struct jwt_token *token);
