/* SPDX-License-Identifier: Apache-2.0
 *
 * check_guard_identity: `guards[].basic`, `jwt` and `signed_url`.
 */
#include <unistd.h>

#include "edge/conf/check_priv.h"
#include "edge/guard/jwt_token.h"

/* What stands in quotes in a field. */
static void quoted_check(struct conf *conf, const char *const *value)
{
	field_value_check(conf, value);
	if (*value && strpbrk(*value, "\"\\"))
		conf_fault(conf, value, "expected no quotes and no backslash");
}

static void token_places_check(struct conf *conf, const struct jwt_conf *jwt)
{
	enum http_name id = http_name_lookup(span_str(jwt->header));

	field_name_check(conf, &jwt->header);
	if (jwt->header &&
	    (!jwt->header[0] || (id != HTTP_NAME_OTHER && id != HTTP_NAME_AUTHORIZATION)))
		conf_fault(conf, &jwt->header,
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

static void wildcard_check(struct conf *conf, const char *const *value)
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

static void claims_check(struct conf *conf, const struct jwt_conf *jwt)
{
	wildcard_check(conf, &jwt->issuer);
	for (size_t i = 0; i < jwt->n_audiences; i++)
		wildcard_check(conf, &jwt->audiences[i]);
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
			wildcard_check(conf, &claim->value);
	}
}

static void key_source_check(struct conf *conf, const struct jwt_conf *jwt)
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

static void jwt_check(struct conf *conf, const struct jwt_conf *jwt)
{
	struct span url = span_str(jwt->keys_url);
	bool is_secret = jwt->algorithm >= JWT_HS256 && jwt->algorithm <= JWT_HS512;

	if (!jwt->keys == !jwt->keys_url)
		conf_fault(conf, jwt, "expected either `keys` or `keys_url`");
	token_places_check(conf, jwt);
	key_source_check(conf, jwt);
	claims_check(conf, jwt);
	if (!jwt->n_audiences && conf_is_given(conf, &jwt->audiences))
		conf_warn(
			conf, &jwt->audiences,
			"an empty `audiences` accepts tokens for every audience; add an entry, or "
			"remove the key");
	if (is_secret)
		secret_file_check(conf, &jwt->keys);
	if (!jwt->keys_url)
		return;
	if (span_starts(url, SPAN_LIT("http://")))
		conf_warn(conf, &jwt->keys_url,
			  "keys fetched over plain HTTP can be replaced in transit, which allows "
			  "forged tokens; use an https:// URL");
	else if (!span_starts(url, SPAN_LIT("https://")))
		conf_fault(conf, &jwt->keys_url, "expected a URL that begins with https://");
	if (is_secret)
		conf_fault(conf, &jwt->algorithm,
			   "an HS algorithm needs its secret in a file: set `keys` instead of "
			   "`keys_url`");
}

void guard_identity_check(struct conf *conf, const struct guard_conf *guard, struct name **rules)
{
	if (guard->basic.set) {
		name_check(conf, rules, &guard->basic.name, "rule");
		quoted_check(conf, &guard->basic.realm);
		secret_file_check(conf, &guard->basic.users);
	}
	if (guard->jwt.set) {
		name_check(conf, rules, &guard->jwt.name, "rule");
		quoted_check(conf, &guard->jwt.realm);
		jwt_check(conf, &guard->jwt);
	}
	if (guard->signed_url.set) {
		name_check(conf, rules, &guard->signed_url.name, "rule");
		secret_file_check(conf, &guard->signed_url.keys);
	}
}

void guard_token_headers_derive(struct conf *conf, const struct edge_conf *edge)
{
	const char **names =
		edge->n_guards ? conf_alloc(conf, edge->n_guards * sizeof(*names)) : NULL;
	size_t n = 0;

	for (size_t i = 0; i < edge->n_guards; i++) {
		const char *const *header = &edge->guards[i].jwt.header;
		if (*header && names)
			names[n++] = *header;
		else if (*header)
			conf_fault(conf, header, "out of memory");
	}
	for (size_t i = 0; i < edge->n_guards; i++) {
		edge->guards[i].waf.token_headers = names;
		edge->guards[i].waf.n_token_headers = n;
	}
	for (size_t i = 0; i < edge->n_access_logs; i++) {
		edge->access_logs[i].scrub.token_headers = names;
		edge->access_logs[i].scrub.n_token_headers = n;
	}
	for (size_t i = 0; i < edge->n_services; i++) {
		for (size_t k = 0; k < edge->services[i].n_routes; k++) {
			edge->services[i].routes[k].cache.token_headers = names;
			edge->services[i].routes[k].cache.n_token_headers = n;
		}
	}
}
