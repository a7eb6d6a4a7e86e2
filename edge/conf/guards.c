/* SPDX-License-Identifier: Apache-2.0
 *
 * guards: keys and validation of `guards`, including `basic` and `signed_url`.
 */
#include "edge/conf/condition_checks.h"
#include "edge/conf/conf_priv.h"

/* clang-format off */
static const struct conf_key basic_keys[] = {
	CONF_STRING(struct basic_conf, name, CONF_OPTIONAL, "basic", "The rule's name in the access log's `guard` field and in the `rule` label of metrics."),
	CONF_STRING(struct basic_conf, realm, CONF_OPTIONAL, "restricted", "The realm in the `WWW-Authenticate` header, which a browser may show in its password prompt."),
	CONF_PATH  (struct basic_conf, users, CONF_OPTIONAL, CONF_NO_INITIAL, "An htpasswd file of `NAME:HASH` lines, as `htpasswd -B` writes it. The edge rereads it when it changes. Set either this or `accounts`."),
	CONF_LIST_OF(struct basic_conf, accounts, n_accounts, CONF_TYPE_STRING, CONF_OPTIONAL, "The users as `NAME:HASH` entries, instead of a file, like an HAProxy `userlist`. The admin API hides them."),
	CONF_BOOL  (struct basic_conf, forward, "true", "Passes the `Authorization` header, with the user name and password, to the origin."),
	CONF_BOOL  (struct basic_conf, dry_run, "false", "Dry run: lets every request pass, but logs and counts the requests that the rule would refuse."),
	CONF_END
};
/* clang-format on */
static const struct conf_section basic_section = {
	.name = "guards[].basic",
	.struct_size = sizeof(struct basic_conf),
	.keys = basic_keys,
	.help = "HTTP basic authentication (RFC 7617). Use it only over HTTPS, because the client "
		"sends the password unencrypted.",
};

/* clang-format off */
static const struct conf_key signed_keys[] = {
	CONF_STRING(struct signed_conf, name, CONF_OPTIONAL, "signed-url", "The rule's name in the access log's `guard` field and in the `rule` label of metrics."),
	CONF_PATH  (struct signed_conf, keys, CONF_REQUIRED, CONF_NO_INITIAL, "A file of `ID:SECRET` lines, with secrets of at least 16 bytes. The edge rereads it when it changes."),
	{ .name = "parameters", .type = CONF_TYPE_LIST, CONF_AT(struct signed_conf, parameters), .n_offset = offsetof(struct signed_conf, n_parameters), .item = CONF_TYPE_STRING, .set_offset = offsetof(struct signed_conf, parameters_set), .help = "The query parameters that the signature covers. Clients may change the others. Without it, the whole query string is signed." },
	CONF_BOOL  (struct signed_conf, dry_run, "false", "Dry run: lets every request pass, but logs and counts the requests that the rule would refuse."),
	CONF_END
};
/* clang-format on */
static const struct conf_section signed_section = {
	.name = "guards[].signed_url",
	.struct_size = sizeof(struct signed_conf),
	.keys = signed_keys,
	.help = "Requires an unexpired URL with an HMAC-SHA256 signature. The edge removes "
		"`expires`, `key_id` and `signature` from the query string before the cache and "
		"the origin see it.",
};

/* clang-format off */
static const struct conf_key guard_keys[] = {
	CONF_STRING(struct guard_conf, name, CONF_REQUIRED, CONF_NO_INITIAL, "The name by which listeners, services and routes refer to this guard."),
	CONF_LIST  (struct guard_conf, access, n_access, &guard_access_section, CONF_OPTIONAL, "Access rules that allow or deny clients by IP address, country, header or client certificate."),
	CONF_NAMED_LIST(struct guard_conf, limits, n_limits, &limit_section, CONF_OPTIONAL, "Rate limits, concurrency limits and bandwidth limits."),
	CONF_SECTION_OPTIONAL(struct guard_conf, basic, &basic_section, "Requires HTTP basic authentication against an htpasswd file."),
	CONF_SECTION_OPTIONAL(struct guard_conf, jwt, &jwt_section, "Requires a valid JSON Web Token (JWT)."),
	CONF_SECTION_OPTIONAL(struct guard_conf, signed_url, &signed_section, "Requires a signed URL that has not expired."),
	CONF_SECTION_OPTIONAL(struct guard_conf, forward_auth, &forward_auth_section, "Lets an external authentication service decide on each request, like nginx's `auth_request`."),
	CONF_SECTION_OPTIONAL(struct guard_conf, waf, &waf_section, "Inspects requests with a web application firewall (ModSecurity and the OWASP CRS)."),
	CONF_END
};
const struct conf_section guard_section = {
	.name = "guards[]", .struct_size = sizeof(struct guard_conf), .keys = guard_keys,
	.help = "A guard is a named set of access rules, limits, authentication and WAF settings. It applies to the listeners, services and routes that list it in their `guards`.",
};
/* clang-format on */

/* The realm is sent as a quoted string in WWW-Authenticate. */
static void realm_check(struct conf *conf, const char *const *value)
{
	header_value_check(conf, value);
	if (*value && strpbrk(*value, "\"\\"))
		conf_error(conf, value, "expected no quotes and no backslash");
}

static void guard_auth_check(struct conf *conf, const struct guard_conf *guard,
			     struct name_set **rules)
{
	if (guard->basic.set) {
		unique_name_check(conf, rules, &guard->basic.name, "rule");
		realm_check(conf, &guard->basic.realm);
		if (!guard->basic.users == !guard->basic.n_accounts)
			conf_error(conf, &guard->basic,
				   "expected either \"users\", an htpasswd file, or \"accounts\", "
				   "a list of NAME:HASH");
		secret_file_check(conf, &guard->basic.users);
	}
	if (guard->jwt.set) {
		unique_name_check(conf, rules, &guard->jwt.name, "rule");
		realm_check(conf, &guard->jwt.realm);
		guard_jwt_check(conf, &guard->jwt);
	}
	if (guard->signed_url.set) {
		unique_name_check(conf, rules, &guard->signed_url.name, "rule");
		secret_file_check(conf, &guard->signed_url.keys);
	}
}

void guard_names_check(struct conf *conf, const struct edge_conf *edge, const char *const *names,
		       size_t n)
{
	for (size_t i = 0; i < n; i++) {
		size_t at = 0;
		while (names[i] && at < edge->n_guards && edge->guards[at].name &&
		       strcmp(edge->guards[at].name, names[i]) != 0)
			at++;
		if (names[i] && at == edge->n_guards)
			conf_error(conf, &names[i], "there is no guard \"%s\"", names[i]);
	}
	if (n > GUARD_MAX_CHAIN / 2)
		conf_error(conf, names, "expected at most %d guards", GUARD_MAX_CHAIN / 2);
}

void guard_ignored_warn(struct conf *conf, const void *value, const char *key, const char *needs)
{
	if (conf_is_set(conf, value))
		conf_warn(conf, value, "`%s` has no effect without %s; remove it", key, needs);
}

static bool guard_is_used(const struct edge_conf *edge, const char *name)
{
	for (size_t i = 0; i < edge->n_listeners; i++) {
		if (string_in(name, edge->listeners[i].guards, edge->listeners[i].n_guards))
			return true;
	}
	for (size_t i = 0; i < edge->n_services; i++) {
		const struct service_conf *service = &edge->services[i];
		if (string_in(name, service->guards, service->n_guards))
			return true;
		for (size_t k = 0; k < service->n_routes; k++) {
			const struct route_conf *route = &service->routes[k];
			if (string_in(name, route->guards, route->n_guards))
				return true;
		}
	}
	return false;
}

static bool access_has_conditions(const struct access_conf *rule)
{
	return rule->n_clients || rule->n_lists || rule->n_countries || rule->n_headers ||
	       rule->n_methods || rule->n_variables || rule->certificate.set;
}

static bool guard_is_bare_allowlist(const struct guard_conf *guard)
{
	for (size_t i = 0; i < guard->n_access; i++) {
		if (guard->access[i].action != ACCESS_ALLOW ||
		    !access_has_conditions(&guard->access[i]))
			return false;
	}
	return guard->n_access > 0;
}

#define ALLOWS_ALL                                                                                 \
	"this `allow` rule has no effect, because clients that match no rule are allowed too; to " \
	"deny them, add {name: others, action: deny} after it"

/* Rules that only allow can only be meant as an allowlist. */
static void final_allow_check(struct conf *conf, struct guard_conf *guard)
{
	const struct access_conf *last =
		guard->n_access ? &guard->access[guard->n_access - 1] : NULL;

	if (guard_is_bare_allowlist(guard))
		guard->denies_others =
			conf_refuse(conf, last, "other clients are denied", ALLOWS_ALL);
	else if (last && last->action == ACCESS_ALLOW)
		conf_warn(conf, last, ALLOWS_ALL);
}

static void unreachable_rule_warn(struct conf *conf, const struct guard_conf *guard)
{
	for (size_t i = 0; i + 1 < guard->n_access; i++) {
		const struct access_conf *rule = &guard->access[i];
		if (access_has_conditions(rule) || rule->dry_run || rule->is_closed)
			continue;
		conf_warn(conf, rule + 1,
			  "this rule is never reached: the rule before it has no conditions and "
			  "matches "
			  "every client; move that rule to the end");
		return;
	}
}

void guards_check(struct conf *conf, const struct edge_conf *edge)
{
	CLEANUP(name_set_free) struct name_set *names = NULL;

	for (size_t i = 0; i < edge->n_guards; i++) {
		const struct guard_conf *guard = &edge->guards[i];
		CLEANUP(name_set_free) struct name_set *rules = NULL;
		unique_name_check(conf, &names, &guard->name, "guard");
		final_allow_check(conf, &edge->guards[i]);
		for (size_t j = 0; j < guard->n_access; j++) {
			size_t n_errors = conf_n_errors(conf);

			unique_name_check(conf, &rules, &guard->access[j].name, "rule");
			guard_access_check(conf, edge, &guard->access[j]);
			if (conf_n_errors(conf) == n_errors)
				access_conditions_check(conf, &guard->access[j]);
		}
		for (size_t j = 0; j < guard->n_limits; j++) {
			unique_name_check(conf, &rules, &guard->limits[j].name, "rule");
			guard_limit_check(conf, edge, &guard->limits[j]);
		}
		guard_auth_check(conf, guard, &rules);
		guard_forward_auth_check(conf, edge, &edge->guards[i].forward_auth, &rules);
		guard_waf_check(conf, &edge->guards[i].waf, &rules);
		if (guard->name && !guard_is_used(edge, guard->name))
			conf_warn(conf, &guard->name,
				  "this guard has no effect; add it to the `guards` of a listener, "
				  "service "
				  "or route");
		if (conf_n_errors(conf) == 0) /* an empty list is no condition */
			unreachable_rule_warn(conf, guard);
	}
	guard_uses_check(conf, edge);
	guard_token_headers_derive(conf, edge);
}
