/* SPDX-License-Identifier: Apache-2.0
 *
 * jwt_key: one key that signatures of tokens are verified with. It has one algorithm, which comes
 * from the key or its configuration: what a token says of that is only compared with it. Immutable;
 * any thread. OpenSSL's part in edge/guard/.
 */
#pragma once

#include "edge/guard/jwt_token.h"

struct jwt_key {
	enum jwt_alg alg;
	char *kid; /* owned; NULL: it has none */
	bool slow; /* a signature takes it longer than some 50 us */
	/* One of them: */
	struct evp_pkey_st *pkey; /* owned */
	uint8_t *secret;          /* owned */
	size_t secret_bytes;
};

void jwt_key_fini(struct jwt_key *key);

/* All of these: *ret_key is the caller's to fini. `reterr` (160 bytes) says what is wrong, and
 * nothing of a secret. Errors: -EINVAL, -ENOMEM. */

/* `text` is the secret. */
int jwt_key_from_secret(struct span text, enum jwt_alg alg, struct jwt_key *ret_key, char *reterr);
/* One of a JWK set (RFC 7517), other than a secret. `alg`: for keys that do not name theirs;
 * JWT_ALG_NONE: what is usual for such a key. */
int jwt_key_from_jwk(const json_t *jwk, enum jwt_alg alg, struct jwt_key *ret_key, char *reterr);
/* Public keys in PEM or, if there are none, certificates: each key is given to fn, which owns it.
 */
int jwt_keys_from_pem(struct span text, enum jwt_alg alg, int (*fn)(void *arg, struct jwt_key *key),
		      void *arg, char *reterr);

/* The token's algorithm must be the key's. */
bool jwt_key_verifies(const struct jwt_key *key, const struct jwt_token *token);
