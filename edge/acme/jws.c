/* SPDX-License-Identifier: Apache-2.0
 *
 * jws: RFC 7515 7.2.2 and RFC 7518 3.4, for one algorithm.
 */
#include "edge/acme/jws.h"

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>

#include "core/base/crypto.h"
#include "core/base/error.h"
#include "edge/acme/cert_bundle.h"

enum { NUMBER_BYTES = 32, DER_BYTES = 80, MAX_TEXT_BYTES = 128 * 1024 };

struct jws_key {
	EVP_PKEY *pkey;
	json_t *jwk;
	char thumbprint[JWS_DIGEST_TEXT];
};

void jws_add_base64url(struct buf *out, struct span bytes)
{
	uint8_t *space = buf_reserve(out, CRYPTO_BASE64_BYTES(bytes.len));

	if (space)
		buf_grew(out, crypto_base64url(bytes, (char *)space));
}

int jws_digest(struct span bytes, char ret_text[JWS_DIGEST_TEXT])
{
	uint8_t hash[CRYPTO_HASH_BYTES];
	int r = crypto_sha256(bytes, hash);

	if (r == 0)
		crypto_base64url(span_of(hash, sizeof(hash)), ret_text);
	return err_pass(r);
}

static bool jwk_write_coordinate(const EVP_PKEY *pkey, const char *name, char *ret_text)
{
	uint8_t bytes[NUMBER_BYTES];
	BIGNUM *number = NULL;
	bool ok = EVP_PKEY_get_bn_param(pkey, name, &number) == 1 &&
		  BN_bn2binpad(number, bytes, NUMBER_BYTES) == NUMBER_BYTES;

	BN_free(number);
	if (ok)
		crypto_base64url(span_of(bytes, sizeof(bytes)), ret_text);
	return ok;
}

/* The JWK's members are in the order that the thumbprint requires. */
static int jws_key_make_jwk(struct jws_key *key)
{
	char x[CRYPTO_BASE64_BYTES(NUMBER_BYTES)], y[sizeof(x)];
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, MAX_TEXT_BYTES);
	if (!key->pkey || !jwk_write_coordinate(key->pkey, OSSL_PKEY_PARAM_EC_PUB_X, x) ||
	    !jwk_write_coordinate(key->pkey, OSSL_PKEY_PARAM_EC_PUB_Y, y))
		return err_new(-EINVAL);
	key->jwk = json_pack("{s:s, s:s, s:s, s:s}", "crv", "P-256", "kty", "EC", "x", x, "y", y);
	if (key->jwk)
		json_into(&text, key->jwk);
	if (!key->jwk || text.failed)
		return err_new(-ENOMEM);
	return err_pass(jws_digest(buf_span(&text), key->thumbprint));
}

int jws_key_new(struct span pem, struct jws_key **ret_key)
{
	struct jws_key *key = calloc(1, sizeof(*key));

	if (!key)
		return err_new(-ENOMEM);
	key->pkey = bundle_key(pem);
	int r = jws_key_make_jwk(key);
	ERR_clear_error();
	if (r < 0) {
		jws_key_free(key);
		return err_pass(r);
	}
	*ret_key = key;
	return 0;
}

void jws_key_free(struct jws_key *key)
{
	if (!key)
		return;
	EVP_PKEY_free(key->pkey);
	json_decref(key->jwk);
	free(key);
}

const char *jws_key_thumbprint(const struct jws_key *key)
{
	return key->thumbprint;
}

/* OpenSSL encodes r and s in DER; JWS concatenates them. */
static bool es256_sign(EVP_PKEY *pkey, struct span text, uint8_t *ret_numbers)
{
	uint8_t der[DER_BYTES];
	const uint8_t *at = der;
	size_t len = sizeof(der);
	EVP_MD_CTX *context = EVP_MD_CTX_new();
	bool ok = context && EVP_DigestSignInit(context, NULL, EVP_sha256(), NULL, pkey) == 1 &&
		  EVP_DigestSign(context, der, &len, text.at, text.len) == 1;
	ECDSA_SIG *pair = ok ? d2i_ECDSA_SIG(NULL, &at, (long)len) : NULL;

	ok = pair && BN_bn2binpad(ECDSA_SIG_get0_r(pair), ret_numbers, NUMBER_BYTES) > 0 &&
	     BN_bn2binpad(ECDSA_SIG_get0_s(pair), ret_numbers + NUMBER_BYTES, NUMBER_BYTES) > 0;
	ECDSA_SIG_free(pair);
	EVP_MD_CTX_free(context);
	return ok;
}

static void jws_add_part(struct buf *out, const json_t *json)
{
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, MAX_TEXT_BYTES);
	json_into(&text, json);
	jws_add_base64url(out, buf_span(&text));
	out->failed |= text.failed;
}

/* Writes "header.payload". Returns the position of the dot. */
static size_t signing_input_write(struct buf *text, const json_t *header, const json_t *payload)
{
	text->failed |= !header;
	if (header)
		jws_add_part(text, header);
	size_t dot = text->len;
	buf_add_byte(text, '.');
	if (payload)
		jws_add_part(text, payload);
	return dot;
}

static void flattened_write(struct buf *out, struct span input, size_t dot, struct span signature)
{
	buf_add_str(out, "{\"protected\":\"");
	buf_add(out, span_first(input, dot));
	buf_add_str(out, "\",\"payload\":\"");
	buf_add(out, span_from(input, dot + 1));
	buf_add_str(out, "\",\"signature\":\"");
	jws_add_base64url(out, signature);
	buf_add_str(out, "\"}");
}

int jws_sign(const struct jws_key *key, const struct jws_message *message, struct buf *out)
{
	bool is_known = message->account[0];
	CLEANUP(json_drop)
	json_t *header =
		json_pack("{s:s, s:s, s:s, s:o}", "alg", "ES256", "nonce", message->nonce, "url",
			  message->url, is_known ? "kid" : "jwk",
			  is_known ? json_string(message->account) : json_incref(key->jwk));
	uint8_t signature[2 * NUMBER_BYTES];
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, MAX_TEXT_BYTES);
	size_t dot = signing_input_write(&text, header, message->payload);
	if (text.failed)
		return err_new(-ENOMEM);
	if (!es256_sign(key->pkey, buf_span(&text), signature))
		return err_new(-EIO);
	flattened_write(out, buf_span(&text), dot, span_of(signature, sizeof(signature)));
	return out->failed ? err_new(-ENOMEM) : 0;
}

json_t *jws_external_binding(const struct jws_key *key, const char *url, const char *key_id,
			     struct span hmac_key)
{
	CLEANUP(json_drop)
	json_t *header = json_pack("{s:s, s:s, s:s}", "alg", "HS256", "kid", key_id, "url", url);
	CLEANUP(buf_fini) struct buf text, out;
	uint8_t mac[CRYPTO_HASH_BYTES];

	buf_init(&text, MAX_TEXT_BYTES);
	buf_init(&out, MAX_TEXT_BYTES);
	size_t dot = signing_input_write(&text, header, key->jwk);
	if (text.failed || crypto_hmac_sha256(hmac_key, buf_span(&text), mac) < 0)
		return NULL;
	flattened_write(&out, buf_span(&text), dot, span_of(mac, sizeof(mac)));
	return out.failed ? NULL : json_loadb((const char *)out.at, out.len, 0, NULL);
}
