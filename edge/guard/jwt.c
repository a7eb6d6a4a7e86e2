/* SPDX-License-Identifier: Apache-2.0
 *
 * jwt: `guards[].jwt`: finds the bearer token, checks its claims, and reports errors as in RFC
 * 6750. The signature check is cached (auth_cache.h); exp and nbf are checked on every request.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/guard/credentials.h"
#include "edge/guard/jwt_keys.h"
#include "edge/http/query_cookies.h"

/* These limit slow signature checks; fast ones run inline. */
enum { MAX_WAITING = 1024, MAX_WAITING_CLIENT = 256 };
/* The limit for claims that become variables. They must fit the header of a rescued request. */
enum { MAX_VARIABLE_BYTES = 13 * 1024 };

struct jwt {
	struct guard_rule rule;
	const struct jwt_conf *conf; /* borrowed */
	const struct guard_mark *mark;
	struct proofs *proofs; /* a reference */
};

static int check(struct kept_text *by, struct span credentials, struct buf *identity)
{
	struct jwt_token token;
	int verdict = PROOF_FALSE;

	if (!jwt_token_read(credentials, &token))
		return PROOF_FALSE;
	switch ((enum jwt_keys_outcome)jwt_keys_verify(by, &token)) {
	case JWT_KEYS_RIGHT:
		if (jwt_token_identity(&token, identity))
			verdict = PROOF_TRUE;
		break;
	case JWT_KEYS_UNKNOWN:
		verdict = PROOF_UNKNOWN;
		break;
	case JWT_KEYS_WRONG:
		break;
	}
	jwt_token_fini(&token);
	return verdict;
}

/* ---- claims and errors ---- */

struct complaint {
	enum close_reason reason;
	unsigned status;          /* 0: the reason's default */
	const char *error, *text; /* RFC 6750 3.1; NULL if the request had no token */
};

static enum guard_outcome complain(const struct jwt *jwt, struct guard_visit *visit,
				   const struct complaint *complaint)
{
	const char *realm = jwt->conf->realm;
	const char *challenge =
		complaint->error
			? arena_printf(
				  visit->arena,
				  "Bearer realm=\"%s\", error=\"%s\", error_description=\"%s\"",
				  realm, complaint->error, complaint->text)
			: arena_printf(visit->arena, "Bearer realm=\"%s\"", realm);
	enum guard_outcome outcome =
		credentials_refuse(visit, jwt->mark, complaint->reason, span_str(challenge));

	visit->refusal.status = complaint->status;
	return outcome;
}

static const struct complaint none = { .reason = REASON_GUARD_UNKNOWN };
static const struct complaint malformed = { REASON_GUARD_UNKNOWN, 400, "invalid_request",
					    "expected exactly one token" };
static const struct complaint wrong = { REASON_GUARD_UNKNOWN, 0, "invalid_token",
					"the token is malformed or its signature is invalid" };
static const struct complaint too_large = { REASON_GUARD_UNKNOWN, 0, "invalid_token",
					    "the token exceeds the limit of 16 KiB" };
static const struct complaint over = { REASON_GUARD_UNKNOWN, 0, "invalid_token",
				       "the token has expired" };
static const struct complaint early = { REASON_GUARD_UNKNOWN, 0, "invalid_token",
					"the token is not valid yet" };
static const struct complaint foreign = { REASON_GUARD_UNKNOWN, 0, "invalid_token",
					  "the token has the wrong issuer or audience" };
static const struct complaint poor = { REASON_GUARD_CLAIMS, 0, "insufficient_scope",
				       "the token lacks a required claim" };

static bool is_for_us(const struct jwt_conf *conf, struct span claims)
{
	bool is = conf->n_audiences == 0;

	if (conf->issuer && !span_eq(jwt_claim(claims, SPAN_LIT("iss")), span_str(conf->issuer)))
		return false;
	for (size_t i = 0; !is && i < conf->n_audiences; i++)
		is = jwt_claim_has(claims, SPAN_LIT("aud"), span_str(conf->audiences[i]));
	return is;
}

static bool has_claims(const struct jwt_conf *conf, struct span claims)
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
static const struct complaint *claims_judge(const struct jwt_conf *conf, struct span claims,
					    int64_t now_ms)
{
	switch (jwt_claims_time(claims, now_ms, conf->leeway_ms)) {
	case JWT_OVER:
		return &over;
	case JWT_TO_COME:
		return &early;
	case JWT_NOW:
		break;
	}
	if (!is_for_us(conf, claims))
		return &foreign;
	return has_claims(conf, claims) ? NULL : &poor;
}

/* ---- finding and forwarding the token ---- */

/* Returns NULL if the token comes in Authorization. */
static const char *custom_header(const struct jwt_conf *conf)
{
	return conf->header && strcasecmp(conf->header, "Authorization") != 0 ? conf->header : NULL;
}

/* Like credentials_find(), but the scheme is optional. */
static int header_find(const struct http_head *request, struct span name, struct span *ret_token)
{
	const struct span scheme = SPAN_LIT("Bearer ");
	struct span token = SPAN_NONE;
	size_t n = 0;

	for (size_t i = 0; i < request->n_fields; i++) {
		if (span_ieq(request->fields[i].name, name)) {
			token = request->fields[i].value;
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
	return CREDENTIALS_THERE;
}

/* A token in the query is removed at once, because it would leak to logs and through Referer. */
static int token_find(const struct jwt_conf *conf, struct http_head *request,
		      struct span *ret_token)
{
	const char *header = custom_header(conf);
	int r = header ? header_find(request, span_str(header), ret_token)
		       : credentials_find(request, SPAN_LIT("Bearer"), ret_token);
	struct span token;

	if (conf->cookie && r == CREDENTIALS_NONE &&
	    http_pairs_find(http_cookie_pairs(request), span_str(conf->cookie), &token)) {
		/* A cookie's value may be quoted (RFC 6265 4.1.1). */
		bool is_quoted =
			token.len >= 2 && token.at[0] == '"' && token.at[token.len - 1] == '"';
		*ret_token = is_quoted ? span_of(token.at + 1, token.len - 2) : token;
		r = CREDENTIALS_THERE;
	}
	if (conf->query &&
	    http_pairs_find(http_query_pairs(request->query), span_str(conf->query), &token)) {
		if (http_query_drop(request, span_str(conf->query)) < 0)
			return err_new(-ENOBUFS);
		if (r == CREDENTIALS_NONE) {
			*ret_token = token;
			r = CREDENTIALS_THERE;
		}
	}
	return r;
}

/* Leaves at most one such header, with the verified token. A look-alike with `_` for `-` could
 * replace it at a CGI origin. */
static int header_hand_on(const struct jwt_conf *conf, struct http_head *request, struct span token)
{
	struct span name = span_str(conf->header), value = token;

	for (size_t i = 0; i < request->n_fields; i++) {
		if (span_ieq(request->fields[i].name, name) && request->fields[i].value.len)
			value = request->fields[i].value;
	}
	http_head_remove_like(request, name, false);
	if (conf->forward)
		return err_pass(http_head_add_other(request, name, value));
	return conf->cookie ? err_pass(http_cookie_drop(request, span_str(conf->cookie))) : 0;
}

/* A forwarded token is put into Authorization, wherever it came from, so that the cache treats the
 * response as private (RFC 9111 3.5). A header with another scheme stays unchanged. */
static int token_hand_on(const struct jwt_conf *conf, struct http_head *request, struct span token)
{
	struct span text;

	if (custom_header(conf))
		return err_pass(header_hand_on(conf, request, token));
	if (conf->forward) {
		if (http_head_find(request, HTTP_NAME_AUTHORIZATION))
			return 0;
		const char *value = arena_printf(request->arena, "Bearer %.*s", SPAN_FMT(token));
		return value ? err_pass(http_head_add(request, HTTP_NAME_AUTHORIZATION,
						      span_str(value)))
			     : err_new(-ENOBUFS);
	}
	if (credentials_find(request, SPAN_LIT("Bearer"), &text) == CREDENTIALS_THERE)
		http_head_remove(request, HTTP_NAME_AUTHORIZATION);
	return conf->cookie ? err_pass(http_cookie_drop(request, span_str(conf->cookie))) : 0;
}

/* ---- the rule ----------------------------------------------------------------------------------
 */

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

static enum guard_outcome judge(const struct jwt *jwt, struct guard_visit *visit,
				const struct proof *proof, struct span token)
{
	if (proof->verdict == PROOF_FALSE || proof->verdict == PROOF_UNKNOWN)
		return complain(jwt, visit, &wrong);
	if (proof->verdict != PROOF_TRUE)
		return credentials_put_off(visit, jwt->mark, proof->verdict);
	struct span claims = span_from(proof->identity, span_find(proof->identity, '\0') + 1);
	const struct complaint *complaint = claims_judge(jwt->conf, claims, wall_read_us() / 1000);
	if (complaint)
		return complain(jwt, visit, complaint);
	proof_identify(proof, visit);
	visit->identity.claims = claims_for_variables(claims);
	int r = token_hand_on(jwt->conf, visit->request, token);
	return r < 0 ? credentials_put_off(visit, jwt->mark, r) : GUARD_PASSED;
}

static enum guard_outcome proved(struct guard_rule *rule, struct guard_visit *visit,
				 const struct proof *proof)
{
	return judge(CONTAINER_OF(rule, struct jwt, rule), visit, proof, proofs_credentials(visit));
}

static enum guard_outcome jwt_admit(struct guard_rule *rule, struct guard_visit *visit)
{
	const struct jwt *jwt = CONTAINER_OF(rule, struct jwt, rule);
	struct proof proof;
	struct span token;

	int r = token_find(jwt->conf, visit->request, &token);
	if (r < 0)
		return credentials_put_off(visit, jwt->mark, r);
	if (r != CREDENTIALS_THERE)
		return complain(jwt, visit, r == CREDENTIALS_NONE ? &none : &malformed);
	if (token.len > JWT_MAX_BYTES)
		return complain(jwt, visit, &too_large);
	return proofs_ask(jwt->proofs, rule, visit, token, &proof)
		       ? judge(jwt, visit, &proof, token)
		       : GUARD_WAITS;
}

static void jwt_cancel(struct guard_rule *rule, struct guard_visit *visit)
{
	(void)rule;
	proofs_cancel(visit);
}

static void jwt_rule_free(struct guard_rule *rule)
{
	struct jwt *jwt = CONTAINER_OF(rule, struct jwt, rule);

	proofs_unref(jwt->proofs);
	free(jwt);
}

static bool jwt_tend(struct guard_rule *rule, struct kept_care *care)
{
	return kept_tend(proofs_kept(CONTAINER_OF(rule, struct jwt, rule)->proofs), care);
}

static const struct proofs_kind jwt_proofs = { .check = check,
					       .proved = proved,
					       .max_waiting = MAX_WAITING,
					       .max_waiting_client = MAX_WAITING_CLIENT };

static const struct guard_kind jwt_kind = { .word = "jwt",
					    .admit = jwt_admit,
					    .cancel = jwt_cancel,
					    .free = jwt_rule_free,
					    .tend = jwt_tend };

int jwt_rules_make(struct guard_make *make)
{
	const struct jwt_conf *conf = &make->conf->jwt;
	struct guard_rule *before = guard_before(make, &jwt_kind, 0);
	const struct kept_setup setup = { .read = jwt_keys_read,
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
	jwt->mark = guard_mark(make, conf->name, conf->dry_run);
	struct proofs *kept = before ? CONTAINER_OF(before, struct jwt, rule)->proofs : NULL;
	int r = jwt->mark ? proofs_new(&jwt_proofs, &setup, kept, &jwt->proofs, make->text)
			  : err_new(-ENOMEM);
	if (r < 0) {
		make->place = &conf->keys;
		jwt_rule_free(&jwt->rule);
		return err_pass(r);
	}
	kept_warn(proofs_kept(jwt->proofs), &conf->keys, make->warnings);
	return err_pass(guard_add(make, &jwt->rule));
}
