/* SPDX-License-Identifier: Apache-2.0
 *
 * jws: the ACME account key, and requests signed with it by ES256 (RFC 8555 6.2). One thread.
 */
#pragma once

#include "core/base/json.h"

struct jws_key;

enum { JWS_DIGEST_TEXT = 45 };

/* Errors: -EINVAL (not a P-256 private key), -ENOMEM, -EIO. */
int jws_key_new(struct span pem, struct jws_key **ret_key);
void jws_key_free(struct jws_key *key);                    /* accepts NULL */
const char *jws_key_thumbprint(const struct jws_key *key); /* RFC 7638; borrowed */

struct jws_message {
	const char *url, *nonce;
	const char *account;   /* its URL; empty: none yet, so the public key is sent */
	const json_t *payload; /* NULL: POST-as-GET */
};
/* Appends the signed request body to `out`. Errors: -ENOMEM, -EIO. */
int jws_sign(const struct jws_key *key, const struct jws_message *message, struct buf *out);

/* The externalAccountBinding of a newAccount request to `url` (RFC 8555 7.3.4), with HS256. Owned
 * by the caller; NULL without memory. */
json_t *jws_external_binding(const struct jws_key *key, const char *url, const char *key_id,
			     struct span hmac_key);

/* RFC 4648 5, without padding. */
void jws_add_base64url(struct buf *out, struct span bytes);
/* SHA-256 in base64url. Errors: -EIO. */
int jws_digest(struct span bytes, char ret_text[JWS_DIGEST_TEXT]);
