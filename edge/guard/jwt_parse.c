/* SPDX-License-Identifier: Apache-2.0
 *
 * jwt_parse: a token is three base64url parts joined by dots; the first two are JSON.
 */
#include "edge/guard/jwt_parse.h"

#include <ctype.h>

#include "core/base/clock.h"
#include "core/base/crypto.h"
#include "core/base/obj.h"
#include "edge/log/request_info.h"

enum jwt_alg jwt_alg_lookup(const char *name)
{
	static const char *const names[JWT_N_ALGS] = {
		[JWT_HS256] = "HS256", [JWT_HS384] = "HS384", [JWT_HS512] = "HS512",
		[JWT_RS256] = "RS256", [JWT_RS384] = "RS384", [JWT_RS512] = "RS512",
		[JWT_PS256] = "PS256", [JWT_PS384] = "PS384", [JWT_PS512] = "PS512",
		[JWT_ES256] = "ES256", [JWT_ES384] = "ES384", [JWT_ES512] = "ES512",
		[JWT_EDDSA] = "EdDSA",
	};

	for (int i = 1; name && i < JWT_N_ALGS; i++) {
		if (strcmp(names[i], name) == 0)
			return (enum jwt_alg)i;
	}
	return name && strcmp(name, "Ed25519") == 0 ? JWT_EDDSA : JWT_ALG_NONE; /* RFC 9864 */
}

/* The length of the string, number or other single byte at the start of a JSON text. */
static size_t lexeme_len(struct span text)
{
	size_t len = 1;

	if (text.at[0] == '"') {
		while (len < text.len && text.at[len] != '"')
			len += text.at[len] == '\\' ? 2 : 1;
		return MIN(len + 1, text.len);
	}
	if (text.at[0] == '-' || isdigit(text.at[0])) {
		while (len < text.len && text.at[len] && strchr("0123456789+-.eE", text.at[len]))
			len++;
	}
	return len;
}

static bool is_digit_string(struct span text)
{
	for (size_t i = 0; i < text.len; i++) {
		if (!isdigit(text.at[i]))
			return false;
	}
	return text.len > 0;
}

/* jansson refuses integers beyond 64 signed bits. As strings they keep every digit. */
static void big_integers_quote(struct span text, struct buf *out)
{
	while (text.len) {
		struct span lexeme = span_first(text, lexeme_len(text));
		struct span digits = span_from(lexeme, lexeme.at[0] == '-');
		uint64_t value;
		bool is_big = is_digit_string(digits) && !span_to_u64(digits, INT64_MAX, &value);

		buf_add_str(out, is_big ? "\"" : "");
		buf_add(out, lexeme);
		buf_add_str(out, is_big ? "\"" : "");
		text = span_from(text, lexeme.len);
	}
}

static json_t *jwt_parse_json(struct span text)
{
	CLEANUP(buf_fini) struct buf quoted;
	char reterr[160];
	json_t *json = json_from(text, JWT_MAX_BYTES, reterr, sizeof(reterr));

	buf_init(&quoted, JWT_MAX_BYTES);
	if (json)
		return json;
	big_integers_quote(text, &quoted);
	if (quoted.failed || quoted.len == text.len)
		return NULL;
	return json_from(buf_span(&quoted), JWT_MAX_BYTES, reterr, sizeof(reterr));
}

static json_t *jwt_decode_object(struct span text)
{
	uint8_t *bytes = malloc(text.len + 1);
	json_t *json = NULL;
	size_t len;

	if (bytes && crypto_from_base64url(text, bytes, &len))
		json = jwt_parse_json(span_of(bytes, len));
	free(bytes);
	if (json && !json_is_object(json)) {
		json_decref(json);
		return NULL;
	}
	return json;
}

bool jwt_token_read(struct span text, struct jwt_token *ret_token)
{
	size_t dot = span_find(text, '.');
	struct span rest = span_from(text, dot + 1);
	size_t next = span_find(rest, '.');
	struct span signature = span_from(rest, next + 1);
	struct jwt_token token = { .signed_part = span_first(text, dot + 1 + next),
				   .payload = span_first(rest, next) };

	if (text.len > JWT_MAX_BYTES || next == rest.len || signature.len > JWT_MAX_SIGNATURE ||
	    !crypto_from_base64url(signature, token.signature, &token.signature_bytes))
		return false;
	token.header = jwt_decode_object(span_first(text, dot));
	if (!token.header)
		return false;
	const json_t *kid = json_object_get(token.header, "kid");
	token.alg = jwt_alg_lookup(json_string_value(json_object_get(token.header, "alg")));
	token.kid = json_string_value(kid);
	if (token.alg == JWT_ALG_NONE || (kid && !token.kid) ||
	    json_object_get(token.header, "crit")) {
		json_decref(token.header);
		return false;
	}
	*ret_token = token;
	return true;
}

void jwt_token_fini(struct jwt_token *token)
{
	json_decref(token->header);
}

/* ---- claims as text ---- */

/* Replaces control characters, so that a value cannot end its claim or a header. */
static void claim_add_text(struct buf *out, const char *text)
{
	for (; *text; text++) {
		uint8_t byte = (uint8_t)*text;
		buf_add_byte(out, byte < 0x20 || byte == 0x7f ? ' ' : byte);
	}
}

static void claim_add_value(struct buf *out, const json_t *value)
{
	char *text =
		json_is_string(value) ? NULL : json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY);

	if (json_is_string(value))
		claim_add_text(out, json_string_value(value));
	else if (text)
		claim_add_text(out, text);
	else
		out->failed = true;
	free(text);
}

static void claim_add(struct buf *out, const char *name, const json_t *value)
{
	claim_add_text(out, name);
	buf_add_byte(out, '\0');
	for (size_t i = 0; i < json_array_size(value); i++) {
		if (i)
			buf_add_byte(out, CLAIM_ITEM_SEPARATOR);
		claim_add_value(out, json_array_get(value, i));
	}
	if (value && !json_is_array(value))
		claim_add_value(out, value);
	buf_add_byte(out, '\0');
}

/* Adds the members of `object` as PATH.NAME, and theirs in turn. A member that is an object gets an
 * empty value. One that does not fit is left out, so a rule that needs it refuses the token. */
/* NOLINTNEXTLINE(misc-no-recursion): json_from() limits the depth, and the path's size does too */
static void claim_add_nested(struct buf *out, char path[JWT_MAX_CLAIM_PATH], json_t *object)
{
	size_t len = strlen(path);
	const char *name;
	json_t *value;

	json_object_foreach (object, name, value) {
		size_t capacity = JWT_MAX_CLAIM_PATH - len, before = out->len;
		if ((size_t)snprintf(path + len, capacity, ".%s", name) >= capacity)
			continue;
		claim_add(out, path, json_is_object(value) ? NULL : value);
		if (out->failed) {
			out->failed = false;
			out->len = before;
		}
		claim_add_nested(out, path, value);
	}
}

bool jwt_token_identity(const struct jwt_token *token, struct buf *identity)
{
	CLEANUP(json_drop) json_t *payload = jwt_decode_object(token->payload);
	const char *name;
	json_t *value;

	if (!payload)
		return false;
	json_t *subject = json_object_get(payload, "sub");
	if (json_is_string(subject))
		claim_add_value(identity, subject);
	buf_add_byte(identity, '\0');
	json_object_foreach (payload, name, value)
		claim_add(identity, name, value);
	/* Nested claims come last: the first of a name wins, and top-level names may have dots. */
	json_object_foreach (payload, name, value) {
		char path[JWT_MAX_CLAIM_PATH];
		if (!identity->failed && json_is_object(value) &&
		    (size_t)snprintf(path, sizeof(path), "%s", name) < sizeof(path))
			claim_add_nested(identity, path, value);
	}
	return true;
}

struct span jwt_claim(struct span claims, struct span name)
{
	struct span at, value;

	while (span_cut(&claims, '\0', &at) && span_cut(&claims, '\0', &value)) {
		if (span_eq(at, name))
			return value;
	}
	return SPAN_NONE;
}

bool jwt_claim_has(struct span claims, struct span name, struct span value)
{
	bool is_scope = span_eq(name, SPAN_LIT("scope")) || span_eq(name, SPAN_LIT("scp"));
	struct span list = jwt_claim(claims, name), item, scope;

	while (span_cut(&list, CLAIM_ITEM_SEPARATOR, &item)) {
		if (span_eq(item, value))
			return true;
		while (is_scope && span_cut(&item, ' ', &scope)) {
			if (span_eq(scope, value))
				return true;
		}
	}
	return false;
}

#define MAX_TIME_S (INT64_MAX / 2 / MS_PER_S)

/* Reads whole seconds. Returns false if the claim is present but is not a time. */
static bool claim_read_time(struct span claims, struct span name, int64_t fallback, int64_t *ret_s)
{
	struct span text = jwt_claim(claims, name);
	uint64_t value = 0;

	*ret_s = fallback;
	if (!text.at)
		return true;
	struct span digits = span_first(text, span_find(text, '.'));
	if (!is_digit_string(digits) || span_find(text, 'e') < text.len)
		return false;
	/* Some issuers write "never" as the largest integer. */
	*ret_s = span_to_u64(digits, MAX_TIME_S, &value) ? (int64_t)value : MAX_TIME_S;
	return true;
}

enum jwt_time jwt_claims_time(struct span claims, int64_t now_ms, int64_t leeway_ms)
{
	int64_t expires_s, begins_s;

	if (!claim_read_time(claims, SPAN_LIT("exp"), MAX_TIME_S, &expires_s) ||
	    !claim_read_time(claims, SPAN_LIT("nbf"), 0, &begins_s) ||
	    now_ms - leeway_ms >= expires_s * MS_PER_S)
		return JWT_EXPIRED;
	return now_ms + leeway_ms < begins_s * MS_PER_S ? JWT_NOT_YET_VALID : JWT_CURRENT;
}
