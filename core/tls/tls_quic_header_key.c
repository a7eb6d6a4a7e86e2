/* SPDX-License-Identifier: Apache-2.0
 *
 * tls_quic_header_key: a struct header_key is an EVP_CIPHER_CTX.
 */
#include "core/tls/tls_quic_header_key.h"

#include <openssl/evp.h>

#include <pthread.h>

#include "core/base/obj.h"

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
