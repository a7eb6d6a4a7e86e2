/* SPDX-License-Identifier: Apache-2.0
 *
 * jwks_parse_verify: converts JWK and PEM keys to EVP_PKEY, and JOSE signatures to OpenSSL's
 * format.
 */
#include "edge/guard/jwks_parse_verify.h"

#include <ctype.h>
#include <openssl/core_names.h>
#include <openssl/ecdsa.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>

#include "core/base/buf.h"
#include "core/base/crypto.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/guard/lines.h"

/* One key for verifying JWT signatures, with OpenSSL. Its algorithm comes from the key or the
 * configuration; a token's `alg` is only compared with it. Immutable; any thread. */
struct jwt_key {
	enum jwt_alg alg;
	char *kid; /* owned; may be NULL */
	bool slow; /* a verification takes longer than about 50 us */
	/* Exactly one of these is set. */
	struct evp_pkey_st *pkey; /* owned */
	uint8_t *secret;          /* owned */
	size_t secret_bytes;
};

enum { MIN_RSA_BITS = 2048, QUICK_RSA_BITS = 4096, MAX_RSA_BITS = 8192, MAX_NUMBER = 2048 };

static int jwt_key_error(char *reterr, const char *text)
{
	snprintf(reterr, 160, "%s", text);
	return err_new(-EINVAL);
}

static void jwt_key_fini(struct jwt_key *key)
{
	EVP_PKEY_free(key->pkey);
	if (key->secret)
		crypto_wipe(key->secret, key->secret_bytes);
	free(key->secret);
	free(key->kid);
}

/* ---- algorithms ---- */

struct alg_kind {
	const char *digest; /* NULL: built into the algorithm */
	int pkey;           /* EVP_PKEY_…; EVP_PKEY_HMAC for secrets */
	size_t half_bytes;  /* of an ECDSA signature */
	const char *group;
};

static const struct alg_kind algs[JWT_N_ALGS] = {
	[JWT_HS256] = { "SHA256", EVP_PKEY_HMAC, 0, NULL },
	[JWT_HS384] = { "SHA384", EVP_PKEY_HMAC, 0, NULL },
	[JWT_HS512] = { "SHA512", EVP_PKEY_HMAC, 0, NULL },
	[JWT_RS256] = { "SHA256", EVP_PKEY_RSA, 0, NULL },
	[JWT_RS384] = { "SHA384", EVP_PKEY_RSA, 0, NULL },
	[JWT_RS512] = { "SHA512", EVP_PKEY_RSA, 0, NULL },
	[JWT_PS256] = { "SHA256", EVP_PKEY_RSA, 0, NULL },
	[JWT_PS384] = { "SHA384", EVP_PKEY_RSA, 0, NULL },
	[JWT_PS512] = { "SHA512", EVP_PKEY_RSA, 0, NULL },
	[JWT_ES256] = { "SHA256", EVP_PKEY_EC, 32, "prime256v1" },
	[JWT_ES384] = { "SHA384", EVP_PKEY_EC, 48, "secp384r1" },
	[JWT_ES512] = { "SHA512", EVP_PKEY_EC, 66, "secp521r1" },
	[JWT_EDDSA] = { NULL, EVP_PKEY_ED25519, 0, NULL },
};

static bool is_pss(enum jwt_alg alg)
{
	return alg == JWT_PS256 || alg == JWT_PS384 || alg == JWT_PS512;
}

static bool alg_matches_key(enum jwt_alg alg, const EVP_PKEY *pkey)
{
	char group[64];
	size_t len;

	if (alg == JWT_ALG_NONE || EVP_PKEY_get_base_id(pkey) != algs[alg].pkey)
		return false;
	return !algs[alg].group ||
	       (EVP_PKEY_get_group_name(pkey, group, sizeof(group), &len) == 1 &&
		strcmp(group, algs[alg].group) == 0);
}

/* Returns `alg` or the key type's default, or JWT_ALG_NONE if it does not match the key. */
static enum jwt_alg alg_choose(enum jwt_alg alg, const EVP_PKEY *pkey)
{
	static const enum jwt_alg defaults[] = { JWT_RS256, JWT_ES256, JWT_ES384, JWT_ES512,
						 JWT_EDDSA };

	for (size_t i = 0; alg == JWT_ALG_NONE && i < ARRAY_LEN(defaults); i++) {
		if (alg_matches_key(defaults[i], pkey))
			alg = defaults[i];
	}
	return alg_matches_key(alg, pkey) ? alg : JWT_ALG_NONE;
}

/* Takes ownership of `pkey`, even on failure. NULL stands for a key that could not be parsed. */
static int jwt_key_from_pkey(EVP_PKEY *pkey, enum jwt_alg alg, struct jwt_key *ret_key,
			     char *reterr)
{
	int bits = pkey ? EVP_PKEY_get_bits(pkey) : 0;
	struct jwt_key key = { .pkey = pkey };

	key.alg = pkey ? alg_choose(alg, pkey) : JWT_ALG_NONE;
	const char *error = NULL;
	if (!pkey)
		error = "an invalid key; expected kty RSA (n, e), EC (crv, x, y) or OKP (crv "
			"Ed25519, x)";
	else if (key.alg == JWT_ALG_NONE)
		error = "a key of an unsupported type, or one that does not match its algorithm";
	else if (algs[key.alg].pkey == EVP_PKEY_RSA && (bits < MIN_RSA_BITS || bits > MAX_RSA_BITS))
		error = "an RSA key of less than 2048 or more than 8192 bits";
	if (error) {
		EVP_PKEY_free(pkey);
		return jwt_key_error(reterr, error);
	}
	key.slow = bits > QUICK_RSA_BITS || key.alg == JWT_ES384 || key.alg == JWT_ES512;
	*ret_key = key;
	return 0;
}

/* ---- secrets and PEM ---- */

/* The caller of a *_from_*() function must release each key with jwt_key_fini(). `reterr` (160
 * bytes) never contains a secret. Errors: -EINVAL, -ENOMEM. */

static int jwt_key_from_secret(struct span text, enum jwt_alg alg, struct jwt_key *ret_key,
			       char *reterr)
{
	if (algs[alg].pkey != EVP_PKEY_HMAC)
		return jwt_key_error(reterr,
				     "expected a public key for this algorithm, not a secret");
	if (text.len < CRYPTO_HASH_BYTES)
		return jwt_key_error(reterr,
				     "expected a secret of 32 bytes or more (RFC 7518 3.2)");
	if (memmem(text.at, text.len, "-----BEGIN", 10) || memmem(text.at, text.len, "\"kty\"", 5))
		return jwt_key_error(reterr,
				     "a public key cannot be an HMAC secret, because it would let "
				     "any client sign tokens");
	uint8_t *secret = malloc(text.len);
	if (!secret)
		return err_new(-ENOMEM);
	memcpy(secret, text.at, text.len);
	*ret_key = (struct jwt_key){ .alg = alg, .secret = secret, .secret_bytes = text.len };
	return 0;
}

/* The certificate only carries the key: its dates and issuer are not checked. */
static EVP_PKEY *pkey_from_certificate(const uint8_t *der, long len)
{
	X509 *certificate = d2i_X509(NULL, &der, len);
	EVP_PKEY *pkey = certificate ? X509_get_pubkey(certificate) : NULL;

	X509_free(certificate);
	return pkey;
}

/* False: no block is left. *ret_pkey is NULL for a block that has no public key. */
static bool pem_next(BIO *bio, EVP_PKEY **ret_pkey, bool *ret_is_certificate)
{
	char *label, *header;
	uint8_t *der;
	long len;

	if (PEM_read_bio(bio, &label, &header, &der, &len) != 1)
		return false;
	const uint8_t *at = der;
	*ret_pkey = NULL;
	*ret_is_certificate = strcmp(label, PEM_STRING_X509) == 0;
	if (*ret_is_certificate)
		*ret_pkey = pkey_from_certificate(der, len);
	else if (strcmp(label, PEM_STRING_PUBLIC) == 0)
		*ret_pkey = d2i_PUBKEY(NULL, &at, len);
	else if (strcmp(label, PEM_STRING_RSA_PUBLIC) == 0)
		*ret_pkey = d2i_PublicKey(EVP_PKEY_RSA, NULL, &at, len);
	OPENSSL_free(label);
	OPENSSL_free(header);
	OPENSSL_clear_free(der, (size_t)len);
	return true;
}

static int jwt_parse_pem(struct span text, enum jwt_alg alg, bool certificates,
			 int (*fn)(void *arg, struct jwt_key *key), void *arg, char *reterr)
{
	BIO *bio = BIO_new_mem_buf(text.at, (int)text.len);
	EVP_PKEY *pkey;
	bool is_certificate;
	int n = 0, r = bio ? 0 : err_new(-ENOMEM);

	while (r == 0 && pem_next(bio, &pkey, &is_certificate)) {
		struct jwt_key key;
		if (!pkey || is_certificate != certificates) {
			EVP_PKEY_free(pkey);
			continue;
		}
		n++;
		r = jwt_key_from_pkey(pkey, alg, &key, reterr);
		if (r == 0)
			r = fn(arg, &key);
	}
	BIO_free(bio);
	ERR_clear_error();
	return r < 0 ? err_pass(r) : n;
}

/* Parses PEM public keys or, if there are none, certificates. `fn` takes ownership of each key. */
static int jwt_keys_from_pem(struct span text, enum jwt_alg alg,
			     int (*fn)(void *arg, struct jwt_key *key), void *arg, char *reterr)
{
	int n = jwt_parse_pem(text, alg, false, fn, arg, reterr);

	if (n == 0)
		n = jwt_parse_pem(text, alg, true, fn, arg, reterr);
	if (n == 0)
		return jwt_key_error(reterr, "expected public keys or certificates in PEM");
	return err_pass(MIN(n, 0));
}

/* ---- JWK ---- */

struct jwk_number {
	uint8_t at[MAX_NUMBER];
	size_t len;
};

/* RFC 7518 requires base64url without padding. Issuers also publish padding, the standard alphabet
 * and line breaks. `ret_bytes` holds `max` bytes. */
static bool jwk_decode_base64(const char *text, uint8_t *ret_bytes, size_t max, size_t *ret_len)
{
	size_t len = 0;

	for (; text && *text; text++) {
		if (*text == '=' || *text == '\n' || *text == '\r')
			continue;
		if (len == max)
			return false;
		ret_bytes[len++] = *text == '+' ? '-' : *text == '/' ? '_' : (uint8_t)*text;
	}
	/* In place: the output never overtakes the input. */
	return crypto_from_base64url(span_of(ret_bytes, len), ret_bytes, ret_len) && *ret_len > 0;
}

static bool jwk_read_number(const json_t *jwk, const char *name, struct jwk_number *ret_number)
{
	return jwk_decode_base64(json_string_value(json_object_get(jwk, name)), ret_number->at,
				 MAX_NUMBER, &ret_number->len);
}

/* Big-number libraries drop leading zeros or add a sign byte. `ret_bytes` is zeroed. */
static bool coordinate_read(const json_t *jwk, const char *name, uint8_t *ret_bytes, size_t len)
{
	struct jwk_number number;

	if (!jwk_read_number(jwk, name, &number))
		return false;
	size_t skip = number.len == len + 1 && number.at[0] == 0;
	size_t n = number.len - skip;
	if (n > len)
		return false;
	memcpy(ret_bytes + len - n, number.at + skip, n);
	return true;
}

static EVP_PKEY *pkey_from_params(const char *type, OSSL_PARAM *params)
{
	EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
	EVP_PKEY *pkey = NULL;

	if (ctx && params && EVP_PKEY_fromdata_init(ctx) == 1)
		(void)EVP_PKEY_fromdata(ctx, &pkey, EVP_PKEY_PUBLIC_KEY, params);
	EVP_PKEY_CTX_free(ctx);
	return pkey;
}

static EVP_PKEY *jwk_read_rsa(const json_t *jwk)
{
	struct jwk_number n, e;

	if (!jwk_read_number(jwk, "n", &n) || !jwk_read_number(jwk, "e", &e))
		return NULL;
	OSSL_PARAM_BLD *build = OSSL_PARAM_BLD_new();
	BIGNUM *modulus = BN_bin2bn(n.at, (int)n.len, NULL);
	BIGNUM *exponent = BN_bin2bn(e.at, (int)e.len, NULL);
	OSSL_PARAM *params = NULL;
	if (build && modulus && exponent && e.len <= 8 &&
	    OSSL_PARAM_BLD_push_BN(build, OSSL_PKEY_PARAM_RSA_N, modulus) == 1 &&
	    OSSL_PARAM_BLD_push_BN(build, OSSL_PKEY_PARAM_RSA_E, exponent) == 1)
		params = OSSL_PARAM_BLD_to_param(build);
	EVP_PKEY *pkey = pkey_from_params("RSA", params);
	OSSL_PARAM_free(params);
	BN_free(exponent);
	BN_free(modulus);
	OSSL_PARAM_BLD_free(build);
	return pkey;
}

static const struct alg_kind *curve_find(const char *crv)
{
	if (crv && strcmp(crv, "P-256") == 0)
		return &algs[JWT_ES256];
	if (crv && strcmp(crv, "P-384") == 0)
		return &algs[JWT_ES384];
	return crv && strcmp(crv, "P-521") == 0 ? &algs[JWT_ES512] : NULL;
}

static EVP_PKEY *jwk_read_ec(const json_t *jwk)
{
	const struct alg_kind *curve = curve_find(json_string_value(json_object_get(jwk, "crv")));
	uint8_t point[1 + 2 * 66] = { 4 }; /* uncompressed point */
	size_t half = curve ? curve->half_bytes : 0;

	if (!curve || !coordinate_read(jwk, "x", point + 1, half) ||
	    !coordinate_read(jwk, "y", point + 1 + half, half))
		return NULL;
	OSSL_PARAM_BLD *build = OSSL_PARAM_BLD_new();
	OSSL_PARAM *params = NULL;
	if (build &&
	    OSSL_PARAM_BLD_push_utf8_string(build, OSSL_PKEY_PARAM_GROUP_NAME, curve->group, 0) ==
		    1 &&
	    OSSL_PARAM_BLD_push_octet_string(build, OSSL_PKEY_PARAM_PUB_KEY, point, 1 + 2 * half) ==
		    1)
		params = OSSL_PARAM_BLD_to_param(build);
	EVP_PKEY *pkey =
		pkey_from_params("EC", params); /* refuses a point that is not on its curve */
	OSSL_PARAM_free(params);
	OSSL_PARAM_BLD_free(build);
	return pkey;
}

static EVP_PKEY *jwk_read_okp(const json_t *jwk)
{
	const char *crv = json_string_value(json_object_get(jwk, "crv"));
	struct jwk_number x;

	if (!crv || strcmp(crv, "Ed25519") != 0 || !jwk_read_number(jwk, "x", &x))
		return NULL;
	return EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, x.at, x.len);
}

/* The first certificate of `x5c` has the key (RFC 7517 4.7). */
static EVP_PKEY *jwk_read_x5c(const json_t *jwk)
{
	const char *text = json_string_value(json_array_get(json_object_get(jwk, "x5c"), 0));
	size_t max = text ? strlen(text) : 0, len;
	CLEANUP(free_drop) char *der = malloc(max + 1);

	return der && jwk_decode_base64(text, (uint8_t *)der, max, &len)
		       ? pkey_from_certificate((uint8_t *)der, (long)len)
		       : NULL;
}

static EVP_PKEY *jwk_read_pkey(const json_t *jwk)
{
	const char *kty = json_string_value(json_object_get(jwk, "kty"));

	if (!json_object_get(jwk, "n") && !json_object_get(jwk, "x"))
		return jwk_read_x5c(jwk);
	if (kty && strcmp(kty, "RSA") == 0)
		return jwk_read_rsa(jwk);
	if (kty && strcmp(kty, "EC") == 0)
		return jwk_read_ec(jwk);
	return kty && strcmp(kty, "OKP") == 0 ? jwk_read_okp(jwk) : NULL;
}

/* Parses a public JWK (RFC 7517). `alg` applies if the key names no algorithm; JWT_ALG_NONE selects
 * the default for the key type. */
static int jwt_key_from_jwk(const json_t *jwk, enum jwt_alg alg, struct jwt_key *ret_key,
			    char *reterr)
{
	const char *use = json_string_value(json_object_get(jwk, "use"));
	const char *kid = json_string_value(json_object_get(jwk, "kid"));
	const char *named = json_string_value(json_object_get(jwk, "alg"));

	if (use && strcmp(use, "sig") != 0)
		return jwt_key_error(reterr, "a key whose `use` is not `sig`");
	if (named && jwt_alg_lookup(named) == JWT_ALG_NONE)
		return jwt_key_error(reterr, "a key with an unsupported `alg`");
	EVP_PKEY *pkey = jwk_read_pkey(jwk);
	int r = jwt_key_from_pkey(pkey, named ? jwt_alg_lookup(named) : alg, ret_key, reterr);
	ERR_clear_error();
	if (r < 0 || !kid)
		return err_pass(r);
	ret_key->kid = strdup(kid);
	if (ret_key->kid)
		return 0;
	jwt_key_fini(ret_key);
	return err_new(-ENOMEM);
}

/* ---- signatures ---- */

static bool secret_verifies(const struct jwt_key *key, const struct jwt_token *token)
{
	uint8_t code[EVP_MAX_MD_SIZE];
	unsigned len = 0;

	return HMAC(EVP_get_digestbyname(algs[key->alg].digest), key->secret,
		    (int)key->secret_bytes, token->signed_part.at, token->signed_part.len, code,
		    &len) &&
	       crypto_equal(span_of(code, len), span_of(token->signature, token->signature_bytes));
}

/* Converts R and S (RFC 7518 3.4) to DER, which the caller frees. Returns NULL if malformed. */
static uint8_t *der_from_halves(const struct jwt_token *token, size_t half, size_t *ret_len)
{
	ECDSA_SIG *pair = ECDSA_SIG_new();
	uint8_t *der = NULL;
	int len = 0;

	if (pair && token->signature_bytes == 2 * half) {
		BIGNUM *r = BN_bin2bn(token->signature, (int)half, NULL);
		BIGNUM *s = BN_bin2bn(token->signature + half, (int)half, NULL);
		if (r && s && ECDSA_SIG_set0(pair, r, s) == 1) {
			len = i2d_ECDSA_SIG(pair, &der);
		} else {
			BN_free(r);
			BN_free(s);
		}
	}
	ECDSA_SIG_free(pair);
	*ret_len = len > 0 ? (size_t)len : 0;
	return der;
}

static bool pkey_verifies(const struct jwt_key *key, struct span text, struct span signature)
{
	const char *digest = algs[key->alg].digest;
	EVP_MD_CTX *ctx = EVP_MD_CTX_new();
	EVP_PKEY_CTX *pkey_ctx; /* owned by ctx */

	bool good = ctx && EVP_DigestVerifyInit_ex(ctx, &pkey_ctx, digest, NULL, NULL, key->pkey,
						   NULL) == 1;
	if (good && is_pss(key->alg))
		good = EVP_PKEY_CTX_set_rsa_padding(pkey_ctx, RSA_PKCS1_PSS_PADDING) == 1 &&
		       EVP_PKEY_CTX_set_rsa_pss_saltlen(pkey_ctx, RSA_PSS_SALTLEN_DIGEST) == 1;
	good = good && EVP_DigestVerify(ctx, signature.at, signature.len, text.at, text.len) == 1;
	EVP_MD_CTX_free(ctx);
	if (!good)
		ERR_clear_error(); /* or this thread's next OpenSSL caller would see it */
	return good;
}

/* The token's algorithm must be the key's. */
static bool jwt_key_verifies(const struct jwt_key *key, const struct jwt_token *token)
{
	size_t half = algs[key->alg].half_bytes, len;

	if (token->alg != key->alg)
		return false;
	if (key->secret)
		return secret_verifies(key, token);
	if (!half)
		return pkey_verifies(key, token->signed_part,
				     span_of(token->signature, token->signature_bytes));
	uint8_t *der = der_from_halves(token, half, &len);
	bool good = der && pkey_verifies(key, token->signed_part, span_of(der, len));
	OPENSSL_free(der);
	return good;
}

/* ---- the key set ---- */

/* The array is searched linearly, because issuers have few keys. */
struct jwt_keys {
	struct cred_data data;
	size_t n;
	struct jwt_key at[JWT_KEYS_MAX];
};

static void jwt_keys_free(struct snapshot *snapshot)
{
	struct jwt_keys *keys = CONTAINER_OF(snapshot, struct jwt_keys, data.snapshot);

	for (size_t i = 0; i < keys->n; i++)
		jwt_key_fini(&keys->at[i]);
	free(keys);
}

static int jwt_keys_add(void *arg, struct jwt_key *key)
{
	struct jwt_keys *keys = arg;

	if (keys->n == JWT_KEYS_MAX) {
		jwt_key_fini(key);
		return err_new(-E2BIG);
	}
	keys->data.slow |= key->slow;
	keys->at[keys->n++] = *key;
	return 0;
}

/* Encryption keys are a normal part of a set, so skipping them is no reason to warn. */
static int jwk_add(struct jwt_keys *keys, const json_t *jwk, size_t index, enum jwt_alg alg,
		   char *reterr)
{
	const char *use = json_string_value(json_object_get(jwk, "use"));
	struct jwt_key key;
	int r = jwt_key_from_jwk(jwk, alg, &key, reterr);

	if (r != -EINVAL)
		return r < 0 ? err_pass(r) : err_pass(jwt_keys_add(keys, &key));
	if (!use || strcmp(use, "sig") == 0)
		guard_warn(&keys->data.warnings, NULL,
			   "key %zu of the set cannot verify tokens and is skipped: it is %s",
			   index + 1, reterr);
	return 0;
}

/* {"KID": "-----BEGIN CERTIFICATE-----…"}, as Google and Firebase publish it. */
static int pem_map_read(struct jwt_keys *keys, json_t *map, enum jwt_alg alg, char *reterr)
{
	const char *kid;
	json_t *value;

	json_object_foreach (map, kid, value) {
		struct span pem = span_str(json_string_value(value));
		size_t first = keys->n;
		if (!span_starts(pem, SPAN_LIT("-----BEGIN")))
			continue;
		int r = jwt_keys_from_pem(pem, alg, jwt_keys_add, keys, reterr);
		if (r < 0)
			return err_pass(r);
		for (size_t i = first; i < keys->n; i++) {
			keys->at[i].kid = strdup(kid);
			if (!keys->at[i].kid)
				return err_new(-ENOMEM);
		}
	}
	return 0;
}

/* {"keys": […]}, one key alone, or a map of certificates. Unknown members are ignored. */
static int jwt_keys_parse_json(struct jwt_keys *keys, struct span text, enum jwt_alg alg,
			       char *reterr)
{
	CLEANUP(json_drop)
	json_t *json = json_from(text, JWT_KEYS_MAX_BYTES, reterr, CRED_ERROR_BYTES);
	const json_t *list = json_object_get(json, "keys");
	int r = 0;

	if (!json)
		return err_new(-EINVAL);
	if (!list && !json_object_get(json, "kty"))
		r = pem_map_read(keys, json, alg, reterr);
	if (r == 0 && !keys->n && !json_is_array(list))
		r = jwk_add(keys, json, 0, alg, reterr);
	for (size_t i = 0; r == 0 && i < json_array_size(list); i++)
		r = jwk_add(keys, json_array_get(list, i), i, alg, reterr);
	if (r < 0 || keys->n)
		return err_pass(r);
	if (json_object_get(json, "jwks_uri"))
		snprintf(reterr, CRED_ERROR_BYTES,
			 "this is an OpenID discovery document; set keys_url to its jwks_uri");
	return err_new(-EINVAL);
}

static struct span without_end_of_line(struct span text)
{
	while (text.len && (text.at[text.len - 1] == '\n' || text.at[text.len - 1] == '\r'))
		text.len--;
	return text;
}

static struct span without_whitespace(struct span text)
{
	text = span_skip_bom(text);
	while (text.len && isspace(text.at[0]))
		text = span_from(text, 1);
	while (text.len && isspace(text.at[text.len - 1]))
		text.len--;
	return text;
}

static bool is_multiline_text(struct span text)
{
	for (size_t i = 0; i < text.len; i++) {
		if (!isprint(text.at[i]) && !isspace(text.at[i]))
			return false;
	}
	return span_find(text, '\n') < text.len;
}

/* A secret may be binary, so a byte order mark or whitespace around it may or may not be part of
 * it. Both readings are accepted. */
static int jwt_keys_parse_secret(struct jwt_keys *keys, struct span text, enum jwt_alg alg,
				 char *reterr)
{
	struct span verbatim = without_end_of_line(text), trimmed = without_whitespace(text);
	struct jwt_key key;
	int r = jwt_key_from_secret(verbatim, alg, &key, reterr);

	if (r == 0)
		r = jwt_keys_add(keys, &key);
	if (r < 0)
		return err_pass(r);
	if (lines_are_utf16(text))
		guard_warn(&keys->data.warnings, NULL, LINES_UTF16);
	if (is_multiline_text(trimmed))
		guard_warn(&keys->data.warnings, NULL,
			   "all lines and the line breaks between them form one secret; write the "
			   "secret on one line, without comments");
	if (trimmed.len == verbatim.len)
		return 0;
	r = jwt_key_from_secret(trimmed, alg, &key, reterr);
	if (r != -EINVAL)
		return r < 0 ? err_pass(r) : err_pass(jwt_keys_add(keys, &key));
	guard_warn(&keys->data.warnings, NULL,
		   "the secret has less than 32 bytes without the whitespace around it; use a "
		   "longer one");
	return 0;
}

/* OpenSSL accepts neither CR line endings nor indentation. Removing them is only a fallback,
 * because a file may have a retired key that was disabled by indenting it. */
static int jwt_keys_parse_pem(struct jwt_keys *keys, struct span text, enum jwt_alg alg,
			      char *reterr)
{
	CLEANUP(buf_fini) struct buf plain;
	size_t n_public = 0, n_certificates = 0;

	buf_init(&plain, text.len + 2);
	for (struct span rest = text, line; lines_cut(&rest, &line);) {
		line = span_trim(span_skip_bom(line));
		n_public += span_starts(line, SPAN_LIT("-----BEGIN")) &&
			    span_ends(line, SPAN_LIT("PUBLIC KEY-----"));
		n_certificates += span_eq(line, SPAN_LIT("-----BEGIN CERTIFICATE-----"));
		buf_add(&plain, line);
		buf_add(&plain, SPAN_LIT("\n"));
	}
	int r = jwt_keys_from_pem(text, alg, jwt_keys_add, keys, reterr);
	if (r == -EINVAL && keys->n == 0 && !plain.failed)
		r = jwt_keys_from_pem(buf_span(&plain), alg, jwt_keys_add, keys, reterr);
	size_t n_listed = n_public > 0 ? n_public : n_certificates;
	if (r == 0 && keys->n < n_listed)
		guard_warn(
			&keys->data.warnings, NULL,
			"only %zu of its %zu keys can be read; check for a damaged or indented key",
			keys->n, n_listed);
	return err_pass(r);
}

static int jwt_keys_parse(struct jwt_keys *keys, struct span text, enum jwt_alg alg, char *reterr)
{
	if (alg == JWT_HS256 || alg == JWT_HS384 || alg == JWT_HS512)
		return err_pass(jwt_keys_parse_secret(keys, text, alg, reterr));
	if (lines_are_utf16(text)) {
		snprintf(reterr, CRED_ERROR_BYTES, LINES_UTF16);
		return err_new(-EINVAL);
	}
	struct span content = without_whitespace(text);
	if (span_starts(content, SPAN_LIT("{")))
		return err_pass(jwt_keys_parse_json(keys, span_skip_bom(text), alg, reterr));
	if (memmem(text.at, text.len, "-----BEGIN", 10))
		return err_pass(jwt_keys_parse_pem(keys, content, alg, reterr));
	/* Not the JSON parser's message: it would quote a part of a secret. */
	snprintf(reterr, CRED_ERROR_BYTES,
		 "neither a JWK set nor PEM; if it is a shared secret, set `algorithm: HS256`");
	return err_new(-EINVAL);
}

int jwt_keys_read(struct span text, int alg, struct cred_data **ret_data, char *reterr)
{
	struct jwt_keys *keys = calloc(1, sizeof(*keys));

	if (!keys)
		return err_new(-ENOMEM);
	snprintf(reterr, CRED_ERROR_BYTES, "expected keys: a JWK set, or public keys in PEM");
	snapshot_init(&keys->data.snapshot, jwt_keys_free);
	if (text.len == 0)
		snprintf(reterr, CRED_ERROR_BYTES,
			 "expected keys or a secret, but the content is empty");
	int r = text.len ? jwt_keys_parse(keys, text, (enum jwt_alg)alg, reterr) : err_new(-EINVAL);
	if (r < 0) {
		if (r == -E2BIG)
			snprintf(reterr, CRED_ERROR_BYTES, "more than the limit of %d keys",
				 JWT_KEYS_MAX);
		snapshot_unref(&keys->data.snapshot);
		return r == -ENOMEM ? err_pass(r) : err_new(-EINVAL);
	}
	*ret_data = &keys->data;
	return 0;
}

/* If the key or the token has no kid, up to MAX_TRIES keys are tried. */
int jwt_keys_verify(struct cred_data *data, const struct jwt_token *token)
{
	const struct jwt_keys *keys = CONTAINER_OF(data, struct jwt_keys, data);
	enum { MAX_TRIES = 8 };
	size_t n_tries = 0;

	for (size_t i = 0; i < keys->n && n_tries < MAX_TRIES; i++) {
		const struct jwt_key *key = &keys->at[i];
		if (token->kid && key->kid && strcmp(token->kid, key->kid) != 0)
			continue;
		n_tries++;
		if (jwt_key_verifies(key, token))
			return JWT_KEYS_VALID;
	}
	return n_tries ? JWT_KEYS_INVALID : JWT_KEYS_UNKNOWN;
}
