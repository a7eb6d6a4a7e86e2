/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_guard_jwt: `guards[].jwt`.
 */
#include "edge/conf/conf_priv.h"
#include "edge/guard/jwt_token.h"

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
	CONF_LIST_OF (struct jwt_conf, audiences, n_audiences, CONF_TYPE_STRING, CONF_OPTIONAL, "The `aud` claim must contain one of these values. Without it, any audience is accepted."),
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
	.help = "Requires a signed JSON Web Token (JWT, RFC 7519), by default in `Authorization: "
		"Bearer`. Its subject becomes `$user`, and its claims become variables such as "
		"`$claim_email`.",
};
