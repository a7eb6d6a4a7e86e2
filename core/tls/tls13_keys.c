/* SPDX-License-Identifier: Apache-2.0
 *
 * tls13_keys: no output is longer than the digest, so HKDF-Expand is a single HMAC (RFC 5869 2.3).
 */
#include "core/tls/tls13_keys.h"

#include "core/base/error.h"
#include "core/base/obj.h"

const struct tls13_suite *tls13_suite_find(uint16_t id)
{
	static const struct tls13_suite suites[] = {
		{ TLS13_AES_128_GCM_SHA256, AEAD_AES_128_GCM, "SHA256", 16 },
		{ 0x1302, AEAD_AES_256_GCM, "SHA384", 32 },
		{ 0x1303, AEAD_CHACHA20_POLY1305, "SHA256", 32 },
	};

	for (size_t i = 0; i < ARRAY_LEN(suites); i++) {
		if (suites[i].id == id)
			return &suites[i];
	}
	return NULL;
}

int tls13_expand_label(const struct tls13_suite *suite, struct span secret, const char *label,
		       uint8_t *ret_bytes, size_t len)
{
	const struct span prefix = SPAN_LIT("tls13 ");
	const uint8_t lengths[] = { 0, (uint8_t)len, (uint8_t)(prefix.len + strlen(label)) };
	const uint8_t context_and_counter[] = { 0, 1 };
	const struct span parts[] = { span_of(lengths, sizeof(lengths)), prefix, span_str(label),
				      span_of(context_and_counter, sizeof(context_and_counter)) };
	uint8_t mac[CRYPTO_MAX_MAC_BYTES];
	size_t mac_len;
	int r = crypto_hmac(suite->digest, secret, parts, ARRAY_LEN(parts), mac, &mac_len);

	if (r < 0)
		return err_pass(r);
	MUST(len <= mac_len);
	memcpy(ret_bytes, mac, len);
	crypto_wipe(mac, sizeof(mac));
	return 0;
}

int tls13_aead_new(const struct tls13_suite *suite, struct span secret, const char *key_label,
		   const char *iv_label, struct aead **ret_aead, uint8_t ret_iv[CRYPTO_NONCE_BYTES])
{
	uint8_t key[CRYPTO_KEY_BYTES];
	int r = tls13_expand_label(suite, secret, key_label, key, suite->key_len);

	if (r == 0)
		r = tls13_expand_label(suite, secret, iv_label, ret_iv, CRYPTO_NONCE_BYTES);
	if (r == 0)
		r = aead_new_with(suite->cipher, key, ret_aead);
	crypto_wipe(key, sizeof(key));
	return err_pass(r);
}
