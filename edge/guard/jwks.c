/* SPDX-License-Identifier: Apache-2.0
 *
 * jwks: the array is searched linearly, because issuers have few keys.
 */
#include "edge/guard/jwks.h"

#include <ctype.h>

#include "core/base/error.h"
#include "edge/guard/lines.h"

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
		return err_pass(jwt_keys_from_pem(content, alg, jwt_keys_add, keys, reterr));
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
