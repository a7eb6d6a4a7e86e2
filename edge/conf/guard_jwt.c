/* SPDX-License-Identifier: Apache-2.0
 *
 * guard_jwt: keys and validation of a guard's `jwt`.
 */
#include <unistd.h>

#include "core/conf/conf_empty_list.h"
#include "edge/conf/conf_priv.h"
#include "edge/guard/jwt.h"

/* clang-format off */
static const struct conf_choice algorithms[] = {
	{ "auto", JWT_ALG_NONE },
	{ "HS256", JWT_HS256 }, { "HS384", JWT_HS384 }, { "HS512", JWT_HS512 },
	{ "RS256", JWT_RS256 }, { "RS384", JWT_RS384 }, { "RS512", JWT_RS512 },
	{ "PS256", JWT_PS256 }, { "PS384", JWT_PS384 }, { "PS512", JWT_PS512 },
	{ "ES256", JWT_ES256 }, { "ES384", JWT_ES384 }, { "ES512", JWT_ES512 },
	{ "EdDSA", JWT_EDDSA }, { NULL, 0 }
};

static const struct conf_key claim_keys[] = {
	{ .name = "", .type = CONF_TYPE_STRING, CONF_AT(struct jwt_claim_conf, value), .required = true, .help = "The value that the claim must equal or contain." },
	CONF_END
};
static const struct conf_section claims_section = {
	.name = "guards[].jwt.claims", .struct_size = sizeof(struct jwt_claim_conf), .keys = claim_keys, .key_offset = offsetof(struct jwt_claim_conf, name),
};

static const struct conf_key jwt_keys[] = {
	CONF_STRING  (struct jwt_conf, name, CONF_OPTIONAL, "jwt", "The rule's name in the access log's `guard` field and in the `rule` label of metrics."),
	CONF_STRING  (struct jwt_conf, realm, CONF_OPTIONAL, "restricted", "The realm in the `WWW-Authenticate` header of a refusal."),
	CONF_PATH    (struct jwt_conf, keys, CONF_OPTIONAL, CONF_NO_INITIAL, "A file with the verification keys: a JWKS, PEM public keys or certificates, or an HMAC secret. The edge rereads it when it changes. Set either this or `keys_url`."),
	CONF_STRING  (struct jwt_conf, keys_url, CONF_OPTIONAL, CONF_NO_INITIAL, "The URL of the issuer's JWKS, which an OIDC provider publishes as `jwks_uri`. Set either this or `keys`."),
	CONF_PATH    (struct jwt_conf, keys_ca, CONF_OPTIONAL, CONF_NO_INITIAL, "A PEM file with the CAs to trust for the HTTPS certificate of `keys_url`. Without it, the system's CAs are used."),
	CONF_DURATION(struct jwt_conf, "keys_refresh", keys_refresh_ms, 10 * S, DAY_MS, "10m", "How long the edge waits between fetches of `keys_url`. A token with an unknown key triggers an earlier fetch, at most once in 10 s."),
	CONF_CHOICE  (struct jwt_conf, algorithm, algorithms, "auto", "The signature algorithm for keys that have no `alg`. `auto` selects RS256 for RSA keys and the curve's algorithm for others. A token's own `alg` never selects it."),
	CONF_STRING  (struct jwt_conf, issuer, CONF_OPTIONAL, CONF_NO_INITIAL, "The required value of the `iss` claim. Without it, any issuer is accepted."),
	CONF_LIST_OF (struct jwt_conf, audiences, n_audiences, CONF_TYPE_STRING, CONF_OPTIONAL, "The `aud` claim must contain one of these values. Without it, a token that has `aud` is refused."),
	CONF_MAP     (struct jwt_conf, claims, n_claims, &claims_section, "Claims that must equal or contain a value, or the request gets 403: `{scope: \"orders:read\"}`. `\"*\"` only requires the claim to exist. Dots select a nested claim: `realm_access.roles`."),
	CONF_DURATION(struct jwt_conf, "leeway", leeway_ms, 0, 3600 * S, "30s", "The clock skew that is tolerated when the `exp` and `nbf` claims are checked."),
	CONF_STRING  (struct jwt_conf, header, CONF_OPTIONAL, CONF_NO_INITIAL, "The request header that carries the token instead of `Authorization`, with or without `Bearer `: `Cf-Access-Jwt-Assertion`. The cache and the logs treat it like `Authorization`."),
	CONF_STRING  (struct jwt_conf, cookie, CONF_OPTIONAL, CONF_NO_INITIAL, "The name of a cookie that carries the token if the request header does not."),
	CONF_STRING  (struct jwt_conf, query, CONF_OPTIONAL, CONF_NO_INITIAL, "The name of a query parameter that carries the token if neither the header nor the cookie does. The edge removes the parameter from the URL."),
	CONF_BOOL    (struct jwt_conf, forward, "true", "Passes the token to the origin in `Authorization`, or in `header` if that is set. This includes a token that arrived in a cookie or the query string."),
	CONF_BOOL    (struct jwt_conf, dry_run, "false", "Dry run: lets every request pass, but logs and counts the requests that the rule would refuse."),
	CONF_END
};
/* clang-format on */
const struct conf_section jwt_section = {
	.name = "guards[].jwt",
	.struct_size = sizeof(struct jwt_conf),
	.keys = jwt_keys,
	.help = "Requires a signed JSON Web Token (JWT, RFC 7519) with `exp`, by default in "
		"`Authorization: "
		"Bearer`. Its subject becomes `$user`, and its claims become variables such as "
		"`$claim_email`.",
};

static void jwt_token_source_check(struct conf *conf, const struct jwt_conf *jwt)
{
	enum http_name id = http_name_lookup(span_str(jwt->header));

	header_name_check(conf, &jwt->header);
	if (jwt->header &&
	    (!jwt->header[0] || (id != HTTP_NAME_OTHER && id != HTTP_NAME_AUTHORIZATION)))
		conf_error(conf, &jwt->header,
			   "\"%s\" cannot carry a token; name a header that has no other meaning, "
			   "such "
			   "as X-Access-Token, or use `cookie`",
			   jwt->header);
	if (jwt->cookie && (!jwt->cookie[0] || strpbrk(jwt->cookie, "=; ")))
		conf_warn(conf, &jwt->cookie, "no cookie can be named \"%s\"; give only its name",
			  jwt->cookie);
	if (jwt->query && (!jwt->query[0] || strpbrk(jwt->query, "?=&# ")))
		conf_warn(conf, &jwt->query,
			  "no query parameter can be named \"%s\"; give only its name", jwt->query);
}

static void jwt_wildcard_warn(struct conf *conf, const char *const *value)
{
	struct span text = span_str(*value);

	/* "orders:*" is a common literal scope. */
	if (span_starts(text, SPAN_LIT("*")) ||
	    (span_ends(text, SPAN_LIT("*")) && !span_ends(text, SPAN_LIT(":*"))))
		conf_warn(conf, value,
			  "the * in \"%s\" is not a wildcard and matches only itself; give the "
			  "exact value",
			  *value);
}

static void jwt_claims_warn(struct conf *conf, const struct jwt_conf *jwt)
{
	jwt_wildcard_warn(conf, &jwt->issuer);
	for (size_t i = 0; i < jwt->n_audiences; i++)
		jwt_wildcard_warn(conf, &jwt->audiences[i]);
	for (size_t i = 0; i < jwt->n_claims; i++) {
		const struct jwt_claim_conf *claim = &jwt->claims[i];
		struct span name = span_str(claim->name);
		if (span_starts(name, SPAN_LIT("$.")) || span_starts(name, SPAN_LIT("/")) ||
		    span_find(name, '[') < name.len || span_find(name, '*') < name.len)
			conf_warn(conf, &claim->name,
				  "\"%s\" is read as a literal claim name; join nested names with "
				  "dots only, as in realm_access.roles, which matches any item of "
				  "a list",
				  claim->name);
		if (!span_eq(span_str(claim->value), SPAN_LIT("*")))
			jwt_wildcard_warn(conf, &claim->value);
	}
}

static void jwt_key_source_warn(struct conf *conf, const struct jwt_conf *jwt)
{
	if (!jwt->keys_url)
		guard_ignored_warn(conf, &jwt->keys_refresh_ms, "keys_refresh", "`keys_url`");
	if (!span_starts(span_str(jwt->keys_url), SPAN_LIT("https://")))
		guard_ignored_warn(conf, &jwt->keys_ca, "keys_ca", "an https:// `keys_url`");
	else if (jwt->keys_ca && access(jwt->keys_ca, R_OK) < 0)
		conf_warn(conf, &jwt->keys_ca,
			  "%s is missing or unreadable, so the keys cannot be fetched and requests "
			  "get "
			  "503; correct the path or the permissions",
			  jwt->keys_ca);
	if (span_ends(span_str(jwt->keys_url), SPAN_LIT("/openid-configuration")))
		conf_warn(conf, &jwt->keys_url,
			  "this is an OpenID discovery document, which has no keys; use the URL in "
			  "its "
			  "`jwks_uri`");
}

void guard_jwt_check(struct conf *conf, const struct jwt_conf *jwt)
{
	struct span url = span_str(jwt->keys_url);
	bool is_secret = jwt->algorithm >= JWT_HS256 && jwt->algorithm <= JWT_HS512;

	if (!jwt->keys == !jwt->keys_url)
		conf_error(conf, jwt, "expected either `keys` or `keys_url`");
	jwt_token_source_check(conf, jwt);
	jwt_key_source_warn(conf, jwt);
	jwt_claims_warn(conf, jwt);
	(void)conf_refuse_empty(conf, &jwt->audiences, jwt->n_audiences,
				"every token with `aud` is refused");
	if (is_secret)
		secret_file_check(conf, &jwt->keys);
	if (!jwt->keys_url)
		return;
	if (span_starts(url, SPAN_LIT("http://")))
		conf_warn(conf, &jwt->keys_url,
			  "keys fetched over plain HTTP can be replaced in transit, which allows "
			  "forged tokens; use an https:// URL");
	else if (!span_starts(url, SPAN_LIT("https://")))
		conf_error(conf, &jwt->keys_url, "expected a URL that begins with https://");
	if (is_secret)
		conf_error(conf, &jwt->algorithm,
			   "an HS algorithm needs its secret in a file: set `keys` instead of "
			   "`keys_url`");
}

void guard_token_headers_derive(struct conf *conf, const struct edge_conf *edge)
{
	if (!edge->n_guards)
		return;
	const char **names = conf_alloc(conf, edge->n_guards * sizeof(*names));
	size_t n = 0;

	if (!names) {
		conf_error(conf, &edge->guards, "out of memory");
		return;
	}
	for (size_t i = 0; i < edge->n_guards; i++) {
		const struct jwt_conf *jwt = &edge->guards[i].jwt;

		if (jwt->header)
			names[n++] = jwt->header;
	}
	for (size_t i = 0; i < edge->n_services; i++) {
		for (size_t k = 0; k < edge->services[i].n_routes; k++) {
			edge->services[i].routes[k].cache.token_headers = names;
			edge->services[i].routes[k].cache.n_token_headers = n;
		}
	}
}
