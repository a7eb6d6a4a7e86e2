/* SPDX-License-Identifier: Apache-2.0
 *
 * tls13_keys: the TLS 1.3 cipher suites, and the derivation of keys from a traffic secret (RFC 8446
 * 7.1). QUIC protects its packets with such keys. Any thread.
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
