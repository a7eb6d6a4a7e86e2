/* SPDX-License-Identifier: Apache-2.0
 *
 * jwt_token: a JSON Web Token (RFC 7519) in the compact form of a signed one (RFC 7515 7.1), taken
 * apart. Nothing that it says is true before its signature was verified: jwt_keys.h. Pure.
 */
#pragma once

#include "core/base/buf.h"
#include "core/base/json.h"

enum jwt_alg {               /* RFC 7518 3.1, RFC 8037 */
	       JWT_ALG_NONE, /* none that is taken here; "none" least of all */
	       JWT_HS256,
	       JWT_HS384,
	       JWT_HS512,
	       JWT_RS256,
	       JWT_RS384,
	       JWT_RS512,
	       JWT_PS256,
	       JWT_PS384,
	       JWT_PS512,
	       JWT_ES256,
	       JWT_ES384,
	       JWT_ES512,
	       JWT_EDDSA, /* Ed25519 */
	       JWT_N_ALGS
};
enum jwt_alg jwt_alg_lookup(const char *word); /* NULL is none */

enum { JWT_MAX_BYTES = 16 * 1024, JWT_MAX_SIGNATURE = 1024, JWT_MAX_CLAIM_PATH = 256 };

struct jwt_token {
	struct span signed_part; /* head and payload, as they came */
	enum jwt_alg alg;
	const char *kid; /* NULL: none is named */
	uint8_t signature[JWT_MAX_SIGNATURE];
	size_t signature_bytes;
	struct span payload; /* in base64url */
	json_t *head;        /* owned; kid points into it */
};

/* `text` is borrowed. False: it is none, or asks for what is not understood here (`crit`). Errors
 * of memory count as that. */
bool jwt_token_read(struct span text, struct jwt_token *ret_token);
void jwt_token_fini(struct jwt_token *token);

/* Of a verified one: its subject, NUL, and its claims as facts_identity has them. Nested claims
 * follow under dotted names. False: the payload is no JSON object. */
bool jwt_token_identity(const struct jwt_token *token, struct buf *identity);

/* ---- of claims as text, behind that subject ----------------------------------------------------
 */

/* .at NULL: there is none. */
struct span jwt_claim(struct span claims, struct span name);
/* Is it this, or one item of its list? `scope` and `scp` may be words with a space between (RFC
 * 8693 4.2). */
bool jwt_claim_has(struct span claims, struct span name, struct span value);
enum jwt_time { JWT_NOW, JWT_OVER, JWT_TO_COME };
/* By exp and nbf; without them it is JWT_NOW. What is no number is JWT_OVER. */
enum jwt_time jwt_claims_time(struct span claims, int64_t now_ms, int64_t leeway_ms);
