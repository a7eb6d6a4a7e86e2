/* SPDX-License-Identifier: Apache-2.0
 *
 * jwt: `guards[].jwt`: finds and parses the bearer token, checks its claims, and reports errors as
 * in RFC 6750. The signature check is cached (auth_cache_queue.h); exp and nbf are checked on every
 * request.
 */
#include "edge/guard/jwt.h"

#include <ctype.h>

#include "core/base/clock.h"
#include "core/base/crypto.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/guard/authorization_header.h"
#include "edge/guard/jwks_parse_verify.h"
#include "edge/http/query_cookies.h"
#include "edge/log/request_info.h"

/* A token is three base64url parts joined by dots; the first two are JSON. */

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

/* ---- verification ---- */

/* These limit slow signature checks; fast ones run inline. */
enum { MAX_WAITING = 1024, MAX_WAITING_CLIENT = 256 };
/* The limit for claims that become variables. They must fit the header of a rescued request. */
enum { MAX_VARIABLE_BYTES = 13 * 1024 };

struct jwt {
	struct guard_rule rule;
	const struct jwt_conf *conf; /* borrowed */
	const struct guard_label *label;
	struct auth_cache *cache; /* a reference */
};

static int jwt_verify(struct cred_data *data, struct span credentials, struct buf *identity)
{
	struct jwt_token token;
	int verdict = AUTH_INVALID;

	if (!jwt_token_read(credentials, &token))
		return AUTH_INVALID;
	switch ((enum jwt_keys_outcome)jwt_keys_verify(data, &token)) {
	case JWT_KEYS_VALID:
		if (jwt_token_identity(&token, identity))
			verdict = AUTH_VALID;
		break;
	case JWT_KEYS_UNKNOWN:
		verdict = AUTH_UNKNOWN_KEY;
		break;
	case JWT_KEYS_INVALID:
		break;
	}
	jwt_token_fini(&token);
	return verdict;
}

/* ---- claims and errors ---- */

struct bearer_error {
	enum close_reason reason;
	unsigned status;          /* 0: the reason's default */
	const char *error, *text; /* RFC 6750 3.1; NULL if the request had no token */
};

static enum guard_outcome jwt_refuse(const struct jwt *jwt, struct guard_request *req,
				     const struct bearer_error *error)
{
	const char *realm = jwt->conf->realm;
	const char *challenge =
		error->error
			? arena_printf(
				  req->arena,
				  "Bearer realm=\"%s\", error=\"%s\", error_description=\"%s\"",
				  realm, error->error, error->text)
			: arena_printf(req->arena, "Bearer realm=\"%s\"", realm);
	enum guard_outcome outcome =
		credentials_refuse(req, jwt->label, error->reason, span_str(challenge));

	req->refusal.status = error->status;
	return outcome;
}

static const struct bearer_error no_token = { .reason = REASON_GUARD_BAD_LOGIN };
static const struct bearer_error malformed = { REASON_GUARD_BAD_LOGIN, 400, "invalid_request",
					       "expected exactly one token" };
static const struct bearer_error invalid = { REASON_GUARD_BAD_LOGIN, 0, "invalid_token",
					     "the token is malformed or its signature is invalid" };
static const struct bearer_error too_large = { REASON_GUARD_BAD_LOGIN, 0, "invalid_token",
					       "the token exceeds the limit of 16 KiB" };
static const struct bearer_error expired = { REASON_GUARD_BAD_LOGIN, 0, "invalid_token",
					     "the token has expired" };
static const struct bearer_error no_expiry = { REASON_GUARD_BAD_LOGIN, 0, "invalid_token",
					       "the token has no exp claim" };
static const struct bearer_error not_yet_valid = { REASON_GUARD_BAD_LOGIN, 0, "invalid_token",
						   "the token is not valid yet" };
static const struct bearer_error wrong_audience = { REASON_GUARD_BAD_LOGIN, 0, "invalid_token",
						    "the token has the wrong issuer or audience" };
static const struct bearer_error missing_claim = { REASON_GUARD_CLAIMS, 0, "insufficient_scope",
						   "the token lacks a required claim" };

static bool jwt_issuer_audience_match(const struct jwt_conf *conf, struct span claims)
{
	/* RFC 7519 4.1.3: a token that names its audience is valid nowhere else. */
	bool is = conf->n_audiences == 0 && !jwt_claim(claims, SPAN_LIT("aud")).at;

	if (conf->issuer && !span_eq(jwt_claim(claims, SPAN_LIT("iss")), span_str(conf->issuer)))
		return false;
	for (size_t i = 0; !is && i < conf->n_audiences; i++)
		is = jwt_claim_has(claims, SPAN_LIT("aud"), span_str(conf->audiences[i]));
	return is;
}

static bool jwt_has_required_claims(const struct jwt_conf *conf, struct span claims)
{
	for (size_t i = 0; i < conf->n_claims; i++) {
		struct span name = span_str(conf->claims[i].name);
		const char *value = conf->claims[i].value;
		if (strcmp(value, "*") == 0 ? !jwt_claim(claims, name).at
					    : !jwt_claim_has(claims, name, span_str(value)))
			return false;
	}
	return true;
}

/* Returns NULL if the claims are acceptable. */
static const struct bearer_error *jwt_check_claims(const struct jwt_conf *conf, struct span claims,
						   int64_t now_ms)
{
	if (!jwt_claim(claims, SPAN_LIT("exp")).at)
		return &no_expiry;
	switch (jwt_claims_time(claims, now_ms, conf->leeway_ms)) {
	case JWT_EXPIRED:
		return &expired;
	case JWT_NOT_YET_VALID:
		return &not_yet_valid;
	case JWT_CURRENT:
		break;
	}
	if (!jwt_issuer_audience_match(conf, claims))
		return &wrong_audience;
	return jwt_has_required_claims(conf, claims) ? NULL : &missing_claim;
}

/* ---- finding and forwarding the token ---- */

/* Returns NULL if the token comes in Authorization. */
static const char *custom_header(const struct jwt_conf *conf)
{
	return conf->header && strcasecmp(conf->header, "Authorization") != 0 ? conf->header : NULL;
}

/* Like credentials_find(), but the scheme is optional. */
static int jwt_find_in_header(const struct http_head *request, struct span name,
			      struct span *ret_token)
{
	const struct span scheme = SPAN_LIT("Bearer ");
	struct span token = SPAN_NONE;
	size_t n = 0;

	for (size_t i = 0; i < request->n_headers; i++) {
		if (span_ieq(request->headers[i].name, name)) {
			token = request->headers[i].value;
			n++;
		}
	}
	if (span_ieq(span_first(token, scheme.len), scheme))
		token = span_trim(span_from(token, scheme.len));
	if (n > 1 || span_find(token, ',') < token.len)
		return CREDENTIALS_MALFORMED;
	if (token.len == 0)
		return CREDENTIALS_NONE;
	*ret_token = token;
	return CREDENTIALS_FOUND;
}

/* A token in the query is removed at once, because it would leak to logs and through Referer. */
static int jwt_find_token(const struct jwt_conf *conf, struct http_head *request,
			  struct span *ret_token)
{
	const char *header = custom_header(conf);
	int r = header ? jwt_find_in_header(request, span_str(header), ret_token)
		       : credentials_find(request, SPAN_LIT("Bearer"), ret_token);
	struct span token;

	if (conf->cookie && r == CREDENTIALS_NONE &&
	    http_pairs_find(http_cookie_pairs(request), span_str(conf->cookie), &token)) {
		/* A cookie's value may be quoted (RFC 6265 4.1.1). */
		bool is_quoted =
			token.len >= 2 && token.at[0] == '"' && token.at[token.len - 1] == '"';
		*ret_token = is_quoted ? span_of(token.at + 1, token.len - 2) : token;
		r = CREDENTIALS_FOUND;
	}
	if (conf->query &&
	    http_pairs_find(http_query_pairs(request->query), span_str(conf->query), &token)) {
		if (http_query_drop(request, span_str(conf->query)) < 0)
			return err_new(-ENOBUFS);
		if (r == CREDENTIALS_NONE) {
			*ret_token = token;
			r = CREDENTIALS_FOUND;
		}
	}
	return r;
}

/* Leaves at most one such header, with the verified token. A look-alike with `_` for `-` could
 * replace it at a CGI origin. */
static int jwt_forward_header(const struct jwt_conf *conf, struct http_head *request,
			      struct span token)
{
	struct span name = span_str(conf->header), value = token;

	for (size_t i = 0; i < request->n_headers; i++) {
		if (span_ieq(request->headers[i].name, name) && request->headers[i].value.len)
			value = request->headers[i].value;
	}
	http_head_remove_like(request, name, false);
	if (conf->forward)
		return err_pass(http_head_add_other(request, name, value));
	return conf->cookie ? err_pass(http_cookie_drop(request, span_str(conf->cookie))) : 0;
}

/* A forwarded token is put into Authorization, wherever it came from, so that the cache treats the
 * response as private (RFC 9111 3.5). A header with another scheme stays unchanged. */
static int jwt_forward_token(const struct jwt_conf *conf, struct http_head *request,
			     struct span token)
{
	struct span text;

	if (custom_header(conf))
		return err_pass(jwt_forward_header(conf, request, token));
	if (conf->forward) {
		if (http_head_find(request, HTTP_NAME_AUTHORIZATION))
			return 0;
		const char *value = arena_printf(request->arena, "Bearer %.*s", SPAN_FMT(token));
		return value ? err_pass(http_head_add(request, HTTP_NAME_AUTHORIZATION,
						      span_str(value)))
			     : err_new(-ENOBUFS);
	}
	if (credentials_find(request, SPAN_LIT("Bearer"), &text) == CREDENTIALS_FOUND)
		http_head_remove(request, HTTP_NAME_AUTHORIZATION);
	return conf->cookie ? err_pass(http_cookie_drop(request, span_str(conf->cookie))) : 0;
}

/* ---- the rule ---- */

/* As many whole claims as fit. Top-level claims come first, and a token has at most 12 KiB of them.
 */
static struct span claims_for_variables(struct span claims)
{
	struct span rest = claims, name, value;
	size_t len = 0;

	if (claims.len <= MAX_VARIABLE_BYTES)
		return claims;
	while (span_cut(&rest, '\0', &name) && span_cut(&rest, '\0', &value) &&
	       claims.len - rest.len <= MAX_VARIABLE_BYTES)
		len = claims.len - rest.len;
	return span_first(claims, len);
}

static enum guard_outcome jwt_authorize(const struct jwt *jwt, struct guard_request *req,
					const struct auth_result *result, struct span token)
{
	if (result->verdict == AUTH_INVALID || result->verdict == AUTH_UNKNOWN_KEY)
		return jwt_refuse(jwt, req, &invalid);
	if (result->verdict != AUTH_VALID)
		return credentials_retry_later(req, jwt->label, result->verdict);
	struct span claims = span_from(result->identity, span_find(result->identity, '\0') + 1);
	const struct bearer_error *error =
		jwt_check_claims(jwt->conf, claims, wall_read_us() / 1000);
	if (error)
		return jwt_refuse(jwt, req, error);
	auth_set_identity(result, req);
	req->identity.claims = claims_for_variables(claims);
	int r = jwt_forward_token(jwt->conf, req->request, token);
	return r < 0 ? credentials_retry_later(req, jwt->label, r) : GUARD_PASSED;
}

static enum guard_outcome on_jwt_result(struct guard_rule *rule, struct guard_request *req,
					const struct auth_result *result)
{
	return jwt_authorize(CONTAINER_OF(rule, struct jwt, rule), req, result,
			     auth_cache_credentials(req));
}

static enum guard_outcome jwt_admit(struct guard_rule *rule, struct guard_request *req)
{
	const struct jwt *jwt = CONTAINER_OF(rule, struct jwt, rule);
	struct auth_result result;
	struct span token;

	int r = jwt_find_token(jwt->conf, req->request, &token);
	if (r < 0)
		return credentials_retry_later(req, jwt->label, r);
	if (r != CREDENTIALS_FOUND)
		return jwt_refuse(jwt, req, r == CREDENTIALS_NONE ? &no_token : &malformed);
	if (token.len > JWT_MAX_BYTES)
		return jwt_refuse(jwt, req, &too_large);
	return auth_cache_verify(jwt->cache, rule, req, token, &result)
		       ? jwt_authorize(jwt, req, &result, token)
		       : GUARD_WAITS;
}

static void jwt_cancel(struct guard_rule *rule, struct guard_request *req)
{
	(void)rule;
	auth_cache_cancel(req);
}

static void jwt_rule_free(struct guard_rule *rule)
{
	struct jwt *jwt = CONTAINER_OF(rule, struct jwt, rule);

	auth_cache_unref(jwt->cache);
	free(jwt);
}

static bool jwt_update(struct guard_rule *rule, struct cred_updater *updater)
{
	return cred_source_update(auth_cache_source(CONTAINER_OF(rule, struct jwt, rule)->cache),
				  updater);
}

static const struct auth_method jwt_method = { .check = jwt_verify,
					       .on_result = on_jwt_result,
					       .max_waiting = MAX_WAITING,
					       .max_waiting_client = MAX_WAITING_CLIENT };

static const struct guard_kind jwt_kind = { .name = "jwt",
					    .admit = jwt_admit,
					    .cancel = jwt_cancel,
					    .free = jwt_rule_free,
					    .update = jwt_update };

int jwt_rules_make(struct guard_builder *builder)
{
	const struct jwt_conf *conf = &builder->conf->jwt;
	struct guard_rule *before = guard_previous_rule(builder, &jwt_kind, 0);
	const struct cred_setup setup = { .read = jwt_keys_read,
					  .arg = conf->algorithm,
					  .file = conf->keys,
					  .url = conf->keys_url,
					  .ca_file = conf->keys_ca,
					  .refresh_ms = conf->keys_refresh_ms,
					  .max_bytes = JWT_KEYS_MAX_BYTES };

	if (!conf->set)
		return 0;
	struct jwt *jwt = calloc(1, sizeof(*jwt));
	if (!jwt)
		return err_new(-ENOMEM);
	jwt->rule = (struct guard_rule){ &jwt_kind, GUARD_STAGE_IDENTITY };
	jwt->conf = conf;
	jwt->label = guard_label_new(builder, conf->name, conf->dry_run);
	struct auth_cache *previous = before ? CONTAINER_OF(before, struct jwt, rule)->cache : NULL;
	int r = jwt->label
			? auth_cache_new(&jwt_method, &setup, previous, &jwt->cache, builder->error)
			: err_new(-ENOMEM);
	if (r < 0) {
		builder->place = &conf->keys;
		jwt_rule_free(&jwt->rule);
		return err_pass(r);
	}
	cred_source_warn(auth_cache_source(jwt->cache), &conf->keys, builder->warnings);
	return err_pass(guard_add(builder, &jwt->rule));
}
