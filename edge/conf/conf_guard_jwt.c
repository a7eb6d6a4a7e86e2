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
	{ .name = "", .type = CONF_TYPE_STRING, CONF_AT(struct jwt_claim_conf, value), .required = true, .help = "value" },
	CONF_END
};
static const struct conf_section claims_section = {
	.name = "guards[].jwt.claims", .struct_size = sizeof(struct jwt_claim_conf), .keys = claim_keys, .key_offset = offsetof(struct jwt_claim_conf, name),
};

static const struct conf_key jwt_keys[] = {
	CONF_STRING  (struct jwt_conf, name, CONF_OPTIONAL, "jwt", "of the rule, for the log and the metrics"),
	CONF_STRING  (struct jwt_conf, realm, CONF_OPTIONAL, "restricted", "for WWW-Authenticate"),
	CONF_PATH    (struct jwt_conf, keys, CONF_OPTIONAL, CONF_NO_INITIAL, "a file: a JWK set, public keys or certificates in PEM, or the secret of an HS algorithm; read again when it has changed"),
	CONF_STRING  (struct jwt_conf, keys_url, CONF_OPTIONAL, CONF_NO_INITIAL, "instead of it: where the issuer has its JWK set"),
	CONF_PATH    (struct jwt_conf, keys_ca, CONF_OPTIONAL, CONF_NO_INITIAL, "authorities that the URL's certificate is verified by, in PEM; not given: the system's"),
	CONF_DURATION(struct jwt_conf, "keys_refresh", keys_refresh_ms, 10 * S, DAY_MS, "10m", "how often the URL is asked; a token with an unknown key makes it sooner, once in 10 s"),
	CONF_CHOICE  (struct jwt_conf, algorithm, algorithms, "auto", "of keys that do not name theirs. `auto`: RS256 for RSA, that of its curve for others. What a token says never chooses it"),
	CONF_STRING  (struct jwt_conf, issuer, CONF_OPTIONAL, CONF_NO_INITIAL, "what `iss` must be; not given: anything"),
	CONF_LIST_OF (struct jwt_conf, audiences, n_audiences, CONF_TYPE_STRING, CONF_OPTIONAL, "one of them must be in `aud`; none: anything"),
	CONF_MAP     (struct jwt_conf, claims, n_claims, &claims_section, "what other claims must be, or have in their list: `{scope: \"orders:read\"}`; `\"*\"`: anything, but there; else 403. Dots select a nested claim: `realm_access.roles`"),
	CONF_DURATION(struct jwt_conf, "leeway", leeway_ms, 0, 3600 * S, "30s", "by how much clocks may differ, for `exp` and `nbf`"),
	CONF_STRING  (struct jwt_conf, header, CONF_OPTIONAL, CONF_NO_INITIAL, "the request header that carries the token instead of Authorization, with or without `Bearer `: `Cf-Access-Jwt-Assertion`. The cache and the logs treat it like Authorization"),
	CONF_STRING  (struct jwt_conf, cookie, CONF_OPTIONAL, CONF_NO_INITIAL, "the name of a cookie where a token may stand, too"),
	CONF_STRING  (struct jwt_conf, query, CONF_OPTIONAL, CONF_NO_INITIAL, "the name of a parameter where a token may stand, too. It is taken out of the URL, so that neither logs nor origins see it"),
	CONF_BOOL    (struct jwt_conf, forward, "true", "the origin gets the token, too, in Authorization (or in `header`) wherever it stood"),
	CONF_BOOL    (struct jwt_conf, dry_run, "false", "refuse nobody, but count and log who would be"),
	CONF_END
};
/* clang-format on */
const struct conf_section jwt_section = {
	.name = "guards[].jwt",
	.struct_size = sizeof(struct jwt_conf),
	.keys = jwt_keys,
	.help = "A signed JSON Web Token (RFC 7519) in `Authorization: Bearer`. Its claims are "
		"variables then: `$user` (the subject), `$claim_email`.",
};
