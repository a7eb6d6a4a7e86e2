/* SPDX-License-Identifier: Apache-2.0
 *
 * crypto: cryptographic primitives over OpenSSL's EVP: Ed25519, X25519, HKDF, HMAC, AEAD ciphers,
 * hashes, base64 and secure random numbers. Any thread; one thread at a time for each object.
 */
#pragma once

#include "core/base/span.h"

enum {
	CRYPTO_KEY_BYTES = 32, /* Ed25519 and X25519, public and private; AES-256 */
	CRYPTO_SIGNATURE_BYTES = 64,
	CRYPTO_HASH_BYTES = 32,
	CRYPTO_SHA1_BYTES = 20,
	CRYPTO_MD5_BYTES = 16,
	CRYPTO_NONCE_BYTES = 12,
	CRYPTO_TAG_BYTES = 16,
	CRYPTO_MAX_MAC_BYTES = 64,
};

/* Errors of all functions: -EIO if OpenSSL fails, -ENOMEM. */
int crypto_random(void *at, size_t len);
int crypto_sha256(struct span bytes, uint8_t ret_hash[CRYPTO_HASH_BYTES]);
/* Only for the WebSocket handshake (RFC 6455 4.2.2) and NSEC3 names (RFC 5155), whose security does
 * not depend on it. */
int crypto_sha1(struct span bytes, uint8_t ret_hash[CRYPTO_SHA1_BYTES]);
/* Only for existing password hashes (edge/guard/htpasswd.h). Hashes the concatenated parts. */
int crypto_md5(const struct span *parts, size_t n_parts, uint8_t ret_hash[CRYPTO_MD5_BYTES]);
/* RFC 4648 4, with padding and a NUL. `ret_text` needs CRYPTO_BASE64_BYTES(bytes.len). */
void crypto_base64(struct span bytes, char *ret_text);
#define CRYPTO_BASE64_BYTES(len) (((len) + 2) / 3 * 4 + 1)
/* RFC 4648 5, without padding. `ret_text` needs as much space as above. Returns the length. */
size_t crypto_base64url(struct span bytes, char *ret_text);
/* `ret_bytes` needs text.len / 4 * 3 bytes. False if the text is invalid. */
bool crypto_from_base64(struct span text, uint8_t *ret_bytes, size_t *ret_len);
/* Decodes RFC 4648 5 without padding, as in tokens and URLs. `ret_bytes` needs text.len bytes. */
bool crypto_from_base64url(struct span text, uint8_t *ret_bytes, size_t *ret_len);
int crypto_hmac_sha256(struct span key, struct span bytes, uint8_t ret_hash[CRYPTO_HASH_BYTES]);
int crypto_hkdf_sha256(struct span secret, struct span salt, struct span info, uint8_t *ret_key,
		       size_t key_len);
/* RFC 7914, with N = 65536, r = 8 and p = 1, which takes 64 MiB. */
int crypto_scrypt(struct span passphrase, struct span salt, uint8_t ret_key[CRYPTO_KEY_BYTES]);
/* Authenticates the concatenated parts. `digest` is OpenSSL's name, such as "SHA256". */
int crypto_hmac(const char *digest, struct span secret, const struct span *parts, size_t n_parts,
		uint8_t ret_mac[CRYPTO_MAX_MAC_BYTES], size_t *ret_len);
bool crypto_equal(struct span a, struct span b); /* in constant time */
void crypto_wipe(void *at, size_t len);

/* Ed25519. The private key is the 32-byte seed. */
struct sign_key;   /* holds the private key */
struct verify_key; /* public */
int sign_key_generate(uint8_t ret_seed[CRYPTO_KEY_BYTES]);
int sign_key_new(const uint8_t seed[CRYPTO_KEY_BYTES], struct sign_key **ret_key);
void sign_key_free(struct sign_key *key);
void sign_key_public(const struct sign_key *key, uint8_t ret_public[CRYPTO_KEY_BYTES]);
struct evp_pkey_st *sign_key_pkey(const struct sign_key *key); /* for TLS; borrowed */
int crypto_sign(const struct sign_key *key, struct span bytes,
		uint8_t ret_signature[CRYPTO_SIGNATURE_BYTES]);
int verify_key_new(const uint8_t public_key[CRYPTO_KEY_BYTES], struct verify_key **ret_key);
void verify_key_free(struct verify_key *key);
bool crypto_verify(const struct verify_key *key, struct span bytes, struct span signature);

int x25519_generate(uint8_t ret_private[CRYPTO_KEY_BYTES], uint8_t ret_public[CRYPTO_KEY_BYTES]);
int x25519_derive(const uint8_t private_key[CRYPTO_KEY_BYTES],
		  const uint8_t public_key[CRYPTO_KEY_BYTES], uint8_t ret_secret[CRYPTO_KEY_BYTES]);

/* Authenticated encryption; a context keeps its key schedule. */
enum aead_cipher { AEAD_AES_128_GCM, AEAD_AES_256_GCM, AEAD_CHACHA20_POLY1305, AEAD_N_CIPHERS };
struct aead;
/* `key` has 16 bytes for AES-128, and otherwise CRYPTO_KEY_BYTES. */
int aead_new_with(enum aead_cipher cipher, const uint8_t *key, struct aead **ret_aead);
static inline int aead_new(const uint8_t key[CRYPTO_KEY_BYTES], struct aead **ret_aead)
{
	return aead_new_with(AEAD_AES_256_GCM, key, ret_aead);
}
void aead_free(struct aead *aead);
/* `out` needs plain.len + CRYPTO_TAG_BYTES, and may be plain.at. */
int aead_seal(struct aead *aead, const uint8_t nonce[CRYPTO_NONCE_BYTES], struct span header,
	      struct span plain, uint8_t *out);
/* `out` needs sealed.len - CRYPTO_TAG_BYTES. False if authentication fails: do not read `out`. */
bool aead_open(struct aead *aead, const uint8_t nonce[CRYPTO_NONCE_BYTES], struct span header,
	       struct span sealed, uint8_t *out);

/* Makes OpenSSL allocate through block_cache.h. Call it before any other use of OpenSSL. It does
 * nothing under a sanitizer, which must see each free(). */
void crypto_use_block_cache(void);
