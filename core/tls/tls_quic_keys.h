/* SPDX-License-Identifier: Apache-2.0
 *
 * tls_quic_keys: the TLS 1.3 cipher suites, and the keys that QUIC derives from a traffic
 * secret to protect its packets (RFC 8446 7.1). Any thread.
 */
#pragma once

#include "core/base/crypto.h"

enum { TLS13_AES_128_GCM_SHA256 = 0x1301, TLS13_MAX_SECRET_BYTES = 48 };

struct tls13_suite {
	uint16_t id;
	enum aead_cipher cipher;
	const char *digest; /* for crypto_hmac() */
	size_t key_len;
};

/* Returns NULL for the CCM suites and unknown ones. */
const struct tls13_suite *tls13_suite_find(uint16_t id);
/* HKDF-Expand-Label with an empty context. `len` is at most the digest's length. Errors: -EIO. */
int tls13_expand_label(const struct tls13_suite *suite, struct span secret, const char *label,
		       uint8_t *ret_bytes, size_t len);
/* Derives the key and the IV with these labels. Errors: -EIO, -ENOMEM. */
int tls13_aead_new(const struct tls13_suite *suite, struct span secret, const char *key_label,
		   const char *iv_label, struct aead **ret_aead,
		   uint8_t ret_iv[CRYPTO_NONCE_BYTES]);

enum { HEADER_SAMPLE_BYTES = 16, HEADER_MASK_BYTES = 5 };

/* Masks a packet's number (header protection, RFC 9001 5.4). One thread at a time for each key. */
struct header_key;

/* Returns NULL without memory. */
struct header_key *header_key_new(const struct tls13_suite *suite, struct span secret);
void header_key_free(struct header_key *key); /* NULL is fine */
/* False if OpenSSL fails. */
bool header_key_mask(struct header_key *key, const uint8_t sample[HEADER_SAMPLE_BYTES],
		     uint8_t ret_mask[HEADER_MASK_BYTES]);
