/* SPDX-License-Identifier: Apache-2.0
 *
 * jwt: `guards[].jwt`: finds the bearer token, checks its claims, and reports errors as in RFC
 * 6750. The signature check is cached (auth_cache.h); exp and nbf are checked on every request.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/guard/credentials.h"
#include "edge/guard/jwks.h"
#include "edge/http/query_cookies.h"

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
static const struct bearer_error not_yet_valid = { REASON_GUARD_BAD_LOGIN, 0, "invalid_token",
						   "the token is not valid yet" };
static const struct bearer_error wrong_audience = { REASON_GUARD_BAD_LOGIN, 0, "invalid_token",
						    "the token has the wrong issuer or audience" };
static const struct bearer_error missing_claim = { REASON_GUARD_CLAIMS, 0, "insufficient_scope",
						   "the token lacks a required claim" };

static bool jwt_issuer_audience_match(const struct jwt_conf *conf, struct span claims)
{
	bool is = conf->n_audiences == 0;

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
