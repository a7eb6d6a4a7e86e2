/* SPDX-License-Identifier: Apache-2.0
 *
 * tls_quic_keys: no output is longer than the digest, so HKDF-Expand is a single HMAC
 * (RFC 5869 2.3).
 */
#include "core/tls/tls_quic_keys.h"

#include <openssl/evp.h>

#include <pthread.h>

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

/* ---- header protection: a struct header_key is an EVP_CIPHER_CTX ---- */

/* Fetched once and never freed, because a lookup by name takes a lock. */
static EVP_CIPHER *header_ciphers[AEAD_N_CIPHERS];

static void header_ciphers_fetch(void)
{
	header_ciphers[AEAD_AES_128_GCM] = EVP_CIPHER_fetch(NULL, "AES-128-ECB", NULL);
	header_ciphers[AEAD_AES_256_GCM] = EVP_CIPHER_fetch(NULL, "AES-256-ECB", NULL);
	header_ciphers[AEAD_CHACHA20_POLY1305] = EVP_CIPHER_fetch(NULL, "ChaCha20", NULL);
}

struct header_key *header_key_new(const struct tls13_suite *suite, struct span secret)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
	uint8_t key[CRYPTO_KEY_BYTES];

	pthread_once(&once, header_ciphers_fetch);
	if (ctx && (tls13_expand_label(suite, secret, "quic hp", key, suite->key_len) < 0 ||
		    EVP_EncryptInit_ex2(ctx, header_ciphers[suite->cipher], key, NULL, NULL) != 1))
		EVP_CIPHER_CTX_free(TAKE(ctx));
	crypto_wipe(key, sizeof(key));
	return (struct header_key *)ctx;
}

void header_key_free(struct header_key *key)
{
	EVP_CIPHER_CTX_free((EVP_CIPHER_CTX *)key);
}

/* AES encrypts the sample. ChaCha20 takes it as counter and nonce (RFC 9001 5.4.3, 5.4.4). */
bool header_key_mask(struct header_key *key, const uint8_t sample[HEADER_SAMPLE_BYTES],
		     uint8_t ret_mask[HEADER_MASK_BYTES])
{
	static const uint8_t zeros[HEADER_SAMPLE_BYTES];
	EVP_CIPHER_CTX *ctx = (EVP_CIPHER_CTX *)key;
	bool is_aes = EVP_CIPHER_CTX_get_block_size(ctx) > 1;
	uint8_t mask[2 * HEADER_SAMPLE_BYTES];
	int len;

	if ((!is_aes && EVP_EncryptInit_ex2(ctx, NULL, NULL, sample, NULL) != 1) ||
	    EVP_EncryptUpdate(ctx, mask, &len, is_aes ? sample : zeros, HEADER_SAMPLE_BYTES) != 1)
		return false;
	memcpy(ret_mask, mask, HEADER_MASK_BYTES);
	return true;
}
