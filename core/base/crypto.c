/* SPDX-License-Identifier: Apache-2.0
 *
 * crypto: wraps OpenSSL's EVP. Algorithms are fetched once per process, because a lookup by name
 * takes a lock and a search. An AEAD context keeps its key schedule, so that a datagram costs only
 * setting the nonce and encrypting its bytes.
 */
#include "core/base/crypto.h"

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/kdf.h>
#include <openssl/rand.h>

#include <limits.h>
#include <pthread.h>
#include <stdio.h>

#include "core/base/block_cache.h"
#include "core/base/error.h"
#include "core/base/obj.h"

#define SIGN_KEY_KIND   OBJ_KIND('s', 'i', 'g', 'k')
#define VERIFY_KEY_KIND OBJ_KIND('v', 'r', 'f', 'k')
#define AEAD_KIND       OBJ_KIND('a', 'e', 'a', 'd')

struct sign_key {
	uint32_t kind;
	EVP_PKEY *pkey; /* owned */
	uint8_t public_key[CRYPTO_KEY_BYTES];
};

struct verify_key {
	uint32_t kind;
	EVP_PKEY *pkey; /* owned */
};

struct aead {
	uint32_t kind;
	EVP_CIPHER_CTX *ctx; /* owned; both directions use the same key schedule */
};

/* Fetched once and never freed; NULL if OpenSSL lacks the algorithm. */
static struct {
	EVP_MD *sha1, *sha256;
	EVP_KDF *hkdf;
	EVP_MAC *hmac;
	EVP_CIPHER *aeads[AEAD_N_CIPHERS];
} methods;

static void methods_fetch(void)
{
	methods.sha1 = EVP_MD_fetch(NULL, "SHA1", NULL);
	methods.sha256 = EVP_MD_fetch(NULL, "SHA256", NULL);
	methods.hmac = EVP_MAC_fetch(NULL, "HMAC", NULL);
	methods.hkdf = EVP_KDF_fetch(NULL, "HKDF", NULL);
	methods.aeads[AEAD_AES_128_GCM] = EVP_CIPHER_fetch(NULL, "AES-128-GCM", NULL);
	methods.aeads[AEAD_AES_256_GCM] = EVP_CIPHER_fetch(NULL, "AES-256-GCM", NULL);
	methods.aeads[AEAD_CHACHA20_POLY1305] = EVP_CIPHER_fetch(NULL, "ChaCha20-Poly1305", NULL);
}

static void methods_init_once(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	pthread_once(&once, methods_fetch);
}

static void pkey_drop(EVP_PKEY **pkey)
{
	EVP_PKEY_free(*pkey);
}

static void pkey_ctx_drop(EVP_PKEY_CTX **ctx)
{
	EVP_PKEY_CTX_free(*ctx);
}

static void md_ctx_drop(EVP_MD_CTX **ctx)
{
	EVP_MD_CTX_free(*ctx);
}

static void kdf_ctx_drop(EVP_KDF_CTX **ctx)
{
	EVP_KDF_CTX_free(*ctx);
}

static void mac_ctx_drop(EVP_MAC_CTX **ctx)
{
	EVP_MAC_CTX_free(*ctx);
}

int crypto_random(void *at, size_t len)
{
	if (len > INT_MAX || RAND_priv_bytes(at, (int)len) != 1)
		return err_new(-EIO);
	return 0;
}

int crypto_sha256(struct span bytes, uint8_t ret_hash[CRYPTO_HASH_BYTES])
{
	methods_init_once();
	if (!methods.sha256 ||
	    EVP_Digest(bytes.at, bytes.len, ret_hash, NULL, methods.sha256, NULL) != 1)
		return err_new(-EIO);
	return 0;
}

int crypto_sha1(struct span bytes, uint8_t ret_hash[CRYPTO_SHA1_BYTES])
{
	methods_init_once();
	if (!methods.sha1 ||
	    EVP_Digest(bytes.at, bytes.len, ret_hash, NULL, methods.sha1, NULL) != 1)
		return err_new(-EIO);
	return 0;
}

int crypto_md5(const struct span *parts, size_t n_parts, uint8_t ret_hash[CRYPTO_MD5_BYTES])
{
	CLEANUP(md_ctx_drop) EVP_MD_CTX *ctx = EVP_MD_CTX_new();
	bool ok = ctx && EVP_DigestInit_ex(ctx, EVP_md5(), NULL) == 1;

	for (size_t i = 0; ok && i < n_parts; i++)
		ok = EVP_DigestUpdate(ctx, parts[i].at, parts[i].len) == 1;
	return ok && EVP_DigestFinal_ex(ctx, ret_hash, NULL) == 1 ? 0 : err_new(-EIO);
}

void crypto_base64(struct span bytes, char *ret_text)
{
	MUST(bytes.len <= INT_MAX / 2);
	EVP_EncodeBlock((unsigned char *)ret_text, bytes.at, (int)bytes.len);
}

size_t crypto_base64url(struct span bytes, char *ret_text)
{
	crypto_base64(bytes, ret_text);
	size_t len = strcspn(ret_text, "=");
	ret_text[len] = '\0';
	for (char *at = ret_text; (at = strpbrk(at, "+/")); at++)
		*at = *at == '+' ? '-' : '_';
	return len;
}

bool crypto_from_base64(struct span text, uint8_t *ret_bytes, size_t *ret_len)
{
	size_t n_padding = 0;

	while (n_padding < 2 && n_padding < text.len && text.at[text.len - 1 - n_padding] == '=')
		n_padding++;
	/* OpenSSL would skip surrounding blanks, and accept padding anywhere. */
	for (size_t i = 0; i < text.len; i++) {
		if (text.at[i] <= ' ' || (text.at[i] == '=' && i < text.len - n_padding))
			return false;
	}
	if (text.len % 4 != 0 || text.len > INT_MAX / 2)
		return false;
	int len = text.len ? EVP_DecodeBlock(ret_bytes, text.at, (int)text.len) : 0;
	if (len < 0)
		return false;
	*ret_len = (size_t)len - n_padding;
	return true;
}

/* 64 for an invalid digit. */
static uint8_t base64url_digit(uint8_t byte)
{
	if (byte >= 'A' && byte <= 'Z')
		return (uint8_t)(byte - 'A');
	if (byte >= 'a' && byte <= 'z')
		return (uint8_t)(byte - 'a' + 26);
	if (byte >= '0' && byte <= '9')
		return (uint8_t)(byte - '0' + 52);
	return byte == '-' ? 62 : byte == '_' ? 63 : 64;
}

/* Leftover bits must be zero, so that the encoding is canonical. */
bool crypto_from_base64url(struct span text, uint8_t *ret_bytes, size_t *ret_len)
{
	uint32_t bits = 0;
	unsigned n_bits = 0;
	size_t len = 0;

	for (size_t i = 0; i < text.len; i++) {
		uint8_t digit = base64url_digit(text.at[i]);
		if (digit == 64)
			return false;
		bits = bits << 6 | digit;
		n_bits += 6;
		if (n_bits >= 8) {
			n_bits -= 8;
			ret_bytes[len++] = (uint8_t)(bits >> n_bits);
			bits &= (1U << n_bits) - 1;
		}
	}
	*ret_len = len;
	return n_bits < 6 && bits == 0;
}

int crypto_hmac_sha256(struct span key, struct span bytes, uint8_t ret_hash[CRYPTO_HASH_BYTES])
{
	if (key.len > INT_MAX ||
	    !HMAC(EVP_sha256(), key.at, (int)key.len, bytes.at, bytes.len, ret_hash, NULL))
		return err_new(-EIO);
	return 0;
}

/* OpenSSL accepts neither const nor NULL for an empty octet string. */
static OSSL_PARAM octets_param(const char *name, struct span bytes)
{
	static uint8_t nothing;
	union {
		const uint8_t *in;
		void *out;
	} at = { .in = bytes.len ? bytes.at : &nothing };

	return OSSL_PARAM_construct_octet_string(name, at.out, bytes.len);
}

int crypto_hkdf_sha256(struct span secret, struct span salt, struct span info, uint8_t *ret_key,
		       size_t key_len)
{
	char digest[] = "SHA256";

	methods_init_once();
	CLEANUP(kdf_ctx_drop)
	EVP_KDF_CTX *ctx = methods.hkdf ? EVP_KDF_CTX_new(methods.hkdf) : NULL;
	if (!ctx)
		return err_new(-ENOMEM);
	const OSSL_PARAM params[] = {
		OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, digest, 0),
		octets_param(OSSL_KDF_PARAM_KEY, secret),
		octets_param(OSSL_KDF_PARAM_SALT, salt),
		octets_param(OSSL_KDF_PARAM_INFO, info),
		OSSL_PARAM_construct_end(),
	};
	if (EVP_KDF_derive(ctx, ret_key, key_len, params) != 1)
		return err_new(-EIO);
	return 0;
}

int crypto_hmac(const char *digest, struct span secret, const struct span *parts, size_t n_parts,
		uint8_t ret_mac[CRYPTO_MAX_MAC_BYTES], size_t *ret_len)
{
	char name[16]; /* OpenSSL needs it writable */
	static const uint8_t nothing;

	methods_init_once();
	CLEANUP(mac_ctx_drop)
	EVP_MAC_CTX *ctx = methods.hmac ? EVP_MAC_CTX_new(methods.hmac) : NULL;
	snprintf(name, sizeof(name), "%s", digest);
	const OSSL_PARAM params[] = {
		OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, name, 0),
		OSSL_PARAM_construct_end(),
	};
	bool ok = ctx &&
		  EVP_MAC_init(ctx, secret.len ? secret.at : &nothing, secret.len, params) == 1;
	for (size_t i = 0; ok && i < n_parts; i++)
		ok = EVP_MAC_update(ctx, parts[i].at, parts[i].len) == 1;
	return ok && EVP_MAC_final(ctx, ret_mac, ret_len, CRYPTO_MAX_MAC_BYTES) == 1
		       ? 0
		       : err_new(-EIO);
}

int crypto_scrypt(struct span passphrase, struct span salt, uint8_t ret_key[CRYPTO_KEY_BYTES])
{
	enum { COST = 1 << 16, BLOCK_SIZE = 8, MAX_MEMORY_BYTES = 80 << 20 };

	if (EVP_PBE_scrypt((const char *)passphrase.at, passphrase.len, salt.at, salt.len, COST,
			   BLOCK_SIZE, 1, MAX_MEMORY_BYTES, ret_key, CRYPTO_KEY_BYTES) != 1)
		return err_new(-ENOMEM);
	return 0;
}

bool crypto_equal(struct span a, struct span b)
{
	return a.len == b.len && (a.len == 0 || CRYPTO_memcmp(a.at, b.at, a.len) == 0);
}

void crypto_wipe(void *at, size_t len)
{
	OPENSSL_cleanse(at, len);
}

/* Any 32 random bytes are a private key (RFC 8032 5.1.5). */
int sign_key_generate(uint8_t ret_seed[CRYPTO_KEY_BYTES])
{
	return err_pass(crypto_random(ret_seed, CRYPTO_KEY_BYTES));
}

int sign_key_new(const uint8_t seed[CRYPTO_KEY_BYTES], struct sign_key **ret_key)
{
	size_t len = CRYPTO_KEY_BYTES;
	struct sign_key *key = OBJ_NEW(struct sign_key, SIGN_KEY_KIND);
	if (!key)
		return err_new(-ENOMEM);

	key->pkey = EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, seed, CRYPTO_KEY_BYTES);
	if (!key->pkey || EVP_PKEY_get_raw_public_key(key->pkey, key->public_key, &len) != 1) {
		sign_key_free(key);
		return err_new(-EIO);
	}
	*ret_key = key;
	return 0;
}

EVP_PKEY *sign_key_pkey(const struct sign_key *key)
{
	return key->pkey;
}

void sign_key_free(struct sign_key *key)
{
	if (!key)
		return;
	MUST(key->kind == SIGN_KEY_KIND);
	EVP_PKEY_free(key->pkey);
	OBJ_FREE(key);
}

void sign_key_public(const struct sign_key *key, uint8_t ret_public[CRYPTO_KEY_BYTES])
{
	MUST(key->kind == SIGN_KEY_KIND);
	memcpy(ret_public, key->public_key, CRYPTO_KEY_BYTES);
}

int crypto_sign(const struct sign_key *key, struct span bytes,
		uint8_t ret_signature[CRYPTO_SIGNATURE_BYTES])
{
	size_t len = CRYPTO_SIGNATURE_BYTES;

	MUST(key->kind == SIGN_KEY_KIND);
	CLEANUP(md_ctx_drop) EVP_MD_CTX *ctx = EVP_MD_CTX_new();
	if (!ctx)
		return err_new(-ENOMEM);
	if (EVP_DigestSignInit(ctx, NULL, NULL, NULL, key->pkey) != 1 ||
	    EVP_DigestSign(ctx, ret_signature, &len, bytes.at, bytes.len) != 1 ||
	    len != CRYPTO_SIGNATURE_BYTES)
		return err_new(-EIO);
	return 0;
}

int verify_key_new(const uint8_t public_key[CRYPTO_KEY_BYTES], struct verify_key **ret_key)
{
	struct verify_key *key = OBJ_NEW(struct verify_key, VERIFY_KEY_KIND);
	if (!key)
		return err_new(-ENOMEM);

	key->pkey =
		EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, public_key, CRYPTO_KEY_BYTES);
	if (!key->pkey) {
		verify_key_free(key);
		return err_new(-EIO);
	}
	*ret_key = key;
	return 0;
}

void verify_key_free(struct verify_key *key)
{
	if (!key)
		return;
	MUST(key->kind == VERIFY_KEY_KIND);
	EVP_PKEY_free(key->pkey);
	OBJ_FREE(key);
}

bool crypto_verify(const struct verify_key *key, struct span bytes, struct span signature)
{
	MUST(key->kind == VERIFY_KEY_KIND);
	CLEANUP(md_ctx_drop) EVP_MD_CTX *ctx = EVP_MD_CTX_new();

	return ctx && signature.len == CRYPTO_SIGNATURE_BYTES &&
	       EVP_DigestVerifyInit(ctx, NULL, NULL, NULL, key->pkey) == 1 &&
	       EVP_DigestVerify(ctx, signature.at, signature.len, bytes.at, bytes.len) == 1;
}

int x25519_generate(uint8_t ret_private[CRYPTO_KEY_BYTES], uint8_t ret_public[CRYPTO_KEY_BYTES])
{
	CLEANUP(pkey_drop) EVP_PKEY *pkey = EVP_PKEY_Q_keygen(NULL, NULL, "X25519");
	size_t len = CRYPTO_KEY_BYTES;

	if (!pkey || EVP_PKEY_get_raw_private_key(pkey, ret_private, &len) != 1)
		return err_new(-EIO);
	return EVP_PKEY_get_raw_public_key(pkey, ret_public, &len) == 1 ? 0 : err_new(-EIO);
}

/* A public key of small order gives an all-zero secret. OpenSSL rejects it (RFC 7748 6.1). */
int x25519_derive(const uint8_t private_key[CRYPTO_KEY_BYTES],
		  const uint8_t public_key[CRYPTO_KEY_BYTES], uint8_t ret_secret[CRYPTO_KEY_BYTES])
{
	size_t len = CRYPTO_KEY_BYTES;
	CLEANUP(pkey_drop)
	EVP_PKEY *local_key =
		EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, NULL, private_key, CRYPTO_KEY_BYTES);
	CLEANUP(pkey_drop)
	EVP_PKEY *peer_key =
		EVP_PKEY_new_raw_public_key(EVP_PKEY_X25519, NULL, public_key, CRYPTO_KEY_BYTES);
	CLEANUP(pkey_ctx_drop)
	EVP_PKEY_CTX *ctx = local_key ? EVP_PKEY_CTX_new(local_key, NULL) : NULL;

	if (!ctx || !peer_key || EVP_PKEY_derive_init(ctx) != 1 ||
	    EVP_PKEY_derive_set_peer(ctx, peer_key) != 1 ||
	    EVP_PKEY_derive(ctx, ret_secret, &len) != 1 || len != CRYPTO_KEY_BYTES)
		return err_new(-EIO);
	return 0;
}

int aead_new_with(enum aead_cipher cipher, const uint8_t *key, struct aead **ret_aead)
{
	methods_init_once();
	if (!methods.aeads[cipher])
		return err_new(-EIO);
	struct aead *aead = OBJ_NEW(struct aead, AEAD_KIND);
	if (!aead)
		return err_new(-ENOMEM);

	aead->ctx = EVP_CIPHER_CTX_new();
	if (!aead->ctx ||
	    EVP_EncryptInit_ex2(aead->ctx, methods.aeads[cipher], key, NULL, NULL) != 1) {
		aead_free(aead);
		return err_new(-EIO);
	}
	*ret_aead = aead;
	return 0;
}

void aead_free(struct aead *aead)
{
	if (!aead)
		return;
	MUST(aead->kind == AEAD_KIND);
	EVP_CIPHER_CTX_free(aead->ctx);
	OBJ_FREE(aead);
}

int aead_seal(struct aead *aead, const uint8_t nonce[CRYPTO_NONCE_BYTES], struct span header,
	      struct span plain, uint8_t *out)
{
	EVP_CIPHER_CTX *ctx = aead->ctx;
	int n = 0, n_last = 0;

	MUST(aead->kind == AEAD_KIND && header.len <= INT_MAX && plain.len <= INT_MAX);
	if (EVP_EncryptInit_ex2(ctx, NULL, NULL, nonce, NULL) != 1)
		return err_new(-EIO);
	if (header.len && EVP_EncryptUpdate(ctx, NULL, &n, header.at, (int)header.len) != 1)
		return err_new(-EIO);
	n = 0;
	if (plain.len && EVP_EncryptUpdate(ctx, out, &n, plain.at, (int)plain.len) != 1)
		return err_new(-EIO);
	if (EVP_EncryptFinal_ex(ctx, out + n, &n_last) != 1 ||
	    (size_t)n + (size_t)n_last != plain.len)
		return err_new(-EIO);
	if (EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_GET_TAG, CRYPTO_TAG_BYTES, out + plain.len) != 1)
		return err_new(-EIO);
	return 0;
}

bool aead_open(struct aead *aead, const uint8_t nonce[CRYPTO_NONCE_BYTES], struct span header,
	       struct span sealed, uint8_t *out)
{
	EVP_CIPHER_CTX *ctx = aead->ctx;
	uint8_t tag[CRYPTO_TAG_BYTES], nothing[CRYPTO_TAG_BYTES];
	int n = 0, n_last = 0;

	MUST(aead->kind == AEAD_KIND && header.len <= INT_MAX);
	if (sealed.len < CRYPTO_TAG_BYTES || sealed.len > INT_MAX)
		return false;
	size_t len = sealed.len - CRYPTO_TAG_BYTES;
	memcpy(tag, sealed.at + len, sizeof(tag));
	if (EVP_DecryptInit_ex2(ctx, NULL, NULL, nonce, NULL) != 1)
		return false;
	if (header.len && EVP_DecryptUpdate(ctx, NULL, &n, header.at, (int)header.len) != 1)
		return false;
	if (len && EVP_DecryptUpdate(ctx, out, &n, sealed.at, (int)len) != 1)
		return false;
	return EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_SET_TAG, CRYPTO_TAG_BYTES, tag) == 1 &&
	       EVP_DecryptFinal_ex(ctx, nothing, &n_last) == 1;
}

#if defined(MERIDIAN_SANITIZED) || defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
void crypto_use_block_cache(void)
{
}
#else
static void *crypto_alloc(size_t bytes, const char *file, int line)
{
	(void)file, (void)line;
	return block_cache_alloc(bytes);
}

static void crypto_free(void *at, const char *file, int line)
{
	(void)file, (void)line;
	block_cache_free(at);
}

void crypto_use_block_cache(void)
{
	(void)CRYPTO_set_mem_functions(crypto_alloc, NULL, crypto_free);
}
#endif
