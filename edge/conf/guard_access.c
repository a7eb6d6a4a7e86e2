/* SPDX-License-Identifier: Apache-2.0
 *
 * guard_access: keys and validation of a guard's access rules (allow and deny lists).
 */
#include <ctype.h>

#include "edge/conf/conf_priv.h"
#include "edge/http/header_validation.h"

/* clang-format off */
static const struct conf_key certificate_keys[] = {
	CONF_BOOL   (struct access_certificate_conf, missing, "false", "Matches clients that presented no certificate."),
	CONF_LIST_OF(struct access_certificate_conf, subjects, n_subjects, CONF_TYPE_STRING, CONF_OPTIONAL, "Matches one of these subjects, written as in `$tls_client_subject`: `CN=alice,O=Example`. Each entry may contain one `*` wildcard."),
	CONF_LIST_OF(struct access_certificate_conf, issuers, n_issuers, CONF_TYPE_STRING, CONF_OPTIONAL, "Matches one of these issuers, written as in `$tls_client_issuer`. Each entry may contain one `*` wildcard."),
	CONF_LIST_OF(struct access_certificate_conf, fingerprints, n_fingerprints, CONF_TYPE_STRING, CONF_OPTIONAL, "Matches one of these SHA-256 certificate fingerprints, in hexadecimal, with or without colons."),
	CONF_END
};
static const struct conf_section certificate_section = {
	.name = "guards[].access[].certificate", .struct_size = sizeof(struct access_certificate_conf), .keys = certificate_keys,
	.help = "Conditions on the client certificate (mTLS authorization), all of which must match. `{}` matches any certificate. The listener must request one with `tls.client_certificate`.",
};

static const struct conf_choice actions[] = {
	{ "allow", ACCESS_ALLOW }, { "deny", ACCESS_DENY }, { "exempt", ACCESS_EXEMPT }, { "tarpit", ACCESS_TARPIT }, { "drop", ACCESS_DROP }, { NULL, 0 }
};
static const struct conf_key access_keys[] = {
	CONF_STRING (struct access_conf, name, CONF_REQUIRED, CONF_NO_INITIAL, "The rule's name in the access log's `guard` field and in the `rule` label of metrics."),
	CONF_CHOICE (struct access_conf, action, actions, "deny", "What happens to a matching client. `deny` responds with 403, `tarpit` does so after `tarpit_delay`, and `drop` closes without a response. `allow` skips this guard's remaining access rules, and `exempt` also skips its limits, authentication and WAF."),
	CONF_LIST_OF(struct access_conf, clients, n_clients, CONF_TYPE_PREFIX, CONF_OPTIONAL, "Matches a client whose IP address is in one of these CIDR prefixes, such as `[10.0.0.0/8]`, or in one of the `lists`."),
	CONF_LIST_OF(struct access_conf, lists, n_lists, CONF_TYPE_PATH, CONF_OPTIONAL, "Allowlist or blocklist files with one IP address or CIDR prefix per line. The edge rereads a file when it changes, and keeps the previous list if the file is invalid."),
	CONF_LIST_OF(struct access_conf, countries, n_countries, CONF_TYPE_STRING, CONF_OPTIONAL, "Matches clients in one of these countries (geo-blocking), as ISO 3166-1 codes: `[IE, FR]`. `ZZ` matches an unknown location. Requires `geography.database`."),
	CONF_LIST_OF(struct access_conf, methods, n_methods, CONF_TYPE_STRING, CONF_OPTIONAL, "Matches a request with one of these methods, such as `[PUT, DELETE]`. `GET` does not include `HEAD`."),
	CONF_LIST   (struct access_conf, variables, n_variables, &match_variables_section, CONF_OPTIONAL, "Matches a request that satisfies all of these conditions on variables."),
	CONF_LIST   (struct access_conf, headers, n_headers, &match_headers_section, CONF_OPTIONAL, "Matches a request that satisfies all of these header conditions."),
	CONF_SECTION_OPTIONAL(struct access_conf, certificate, &certificate_section, "Matches the client's TLS certificate (mTLS authorization)."),
	CONF_DURATION(struct access_conf, "tarpit_delay", hold_ms, 100, 600 * S, "10s", "How long `action: tarpit` makes a client wait for its 403 response."),
	CONF_COUNT  (struct access_conf, tarpit_max_clients, 1, 1000000, "1000", "The maximum number of requests that this rule holds in the tarpit at once. Further requests get 403 immediately."),
	CONF_BOOL   (struct access_conf, dry_run, "false", "Dry run: logs and counts the requests that the rule would refuse, and continues with the next rule. It is an error with `allow` and `exempt`."),
	CONF_END
};
const struct conf_section guard_access_section = {
	.name = "guards[].access[]", .struct_size = sizeof(struct access_conf), .keys = access_keys,
	.help = "An access rule, which matches if all of its conditions match. A rule without conditions matches every client. The first matching rule decides, and a client that matches none is allowed.",
};
/* clang-format on */

static void access_countries_check(struct conf *conf, const struct edge_conf *edge,
				   const struct access_conf *access)
{
	for (size_t i = 0; i < access->n_countries; i++) {
		const char *code = access->countries[i];
		if (code && !(strlen(code) == 2 && isupper(code[0]) && isupper(code[1])))
			conf_error(
				conf, &access->countries[i],
				"\"%s\" is not a country code: expected two capital letters (ISO "
				"3166-1), such as \"IE\", or \"ZZ\" for an unknown location",
				code);
	}
	if (access->n_countries && !edge->geography.database)
		conf_error(conf, &access->countries,
			   "`countries` needs a GeoIP database: set \"geography.database\"");
}

static bool is_fingerprint(const char *text)
{
	unsigned n_digits = 0;

	for (; *text; text++) {
		if (*text == ':')
			continue;
		if (!isxdigit((unsigned char)*text))
			return false;
		n_digits++;
	}
	return n_digits == 64;
}

static void access_action_warn(struct conf *conf, const struct access_conf *access)
{
	if (access->action != ACCESS_TARPIT) {
		guard_ignored_warn(conf, &access->hold_ms, "tarpit_delay", "`action: tarpit`");
		guard_ignored_warn(conf, &access->tarpit_max_clients, "tarpit_max_clients",
				   "`action: tarpit`");
	}
}

static void access_certificate_check(struct conf *conf,
				     const struct access_certificate_conf *certificate)
{
	for (size_t i = 0; i < certificate->n_fingerprints; i++) {
		const char *const *text = &certificate->fingerprints[i];
		if (*text && !is_fingerprint(*text))
			conf_error(conf, text,
				   "\"%s\" is not a SHA-256 fingerprint: expected 64 hexadecimal "
				   "digits",
				   *text);
	}
	if (certificate->missing &&
	    certificate->n_subjects + certificate->n_issuers + certificate->n_fingerprints)
		conf_error(conf, &certificate->missing,
			   "`missing: true` cannot be combined with `subjects`, `issuers` or "
			   "`fingerprints`: use separate rules");
}

static void access_methods_check(struct conf *conf, const struct access_conf *access)
{
	spelling_fix_methods(access->methods, access->n_methods);
	for (size_t i = 0; i < access->n_methods; i++) {
		const char *const *method = &access->methods[i];
		if (*method && (!http_token_is_valid(span_str(*method)) || strpbrk(*method, "*|")))
			conf_error(
				conf, method,
				"\"%s\" is not a valid method: list each one, as in [PUT, DELETE]",
				*method);
	}
}

void guard_access_check(struct conf *conf, const struct edge_conf *edge,
			const struct access_conf *access)
{
	access_countries_check(conf, edge, access);
	access_action_warn(conf, access);
	access_methods_check(conf, access);
	match_variables_check(conf, access->variables, access->n_variables, MATCH_IN_GUARD);
	access_certificate_check(conf, &access->certificate);
	if (access->certificate.set && !listeners_summarize(edge).has_client_certificates)
		conf_warn(conf, &access->certificate,
			  "no listener asks clients for a certificate, so none ever sends one; set "
			  "`tls.client_certificate` on the listener");
	match_values_check(conf, access->headers, access->n_headers);
	for (size_t i = 0; i < access->n_headers; i++)
		header_name_check(conf, &access->headers[i].name);
}
