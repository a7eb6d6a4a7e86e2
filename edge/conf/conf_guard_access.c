/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_guard_access: `guards[].access`.
 */
#include "edge/conf/conf_priv.h"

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
	CONF_LIST   (struct access_conf, headers, n_headers, &match_headers_section, CONF_OPTIONAL, "Matches a request that satisfies all of these header conditions."),
	CONF_SECTION_OPTIONAL(struct access_conf, certificate, &certificate_section, "Matches the client's TLS certificate (mTLS authorization)."),
	CONF_DURATION(struct access_conf, "hold", hold_ms, 100, 600 * S, "10s", "How long `action: tarpit` makes a client wait for its 403 response."),
	CONF_COUNT  (struct access_conf, max_held, 1, 1000000, "1000", "The maximum number of requests that this rule holds in the tarpit at once. Further requests get 403 immediately."),
	CONF_BOOL   (struct access_conf, dry_run, "false", "Dry run: logs and counts the requests that the rule would refuse, and continues with the next rule. It has no effect on `allow` and `exempt`."),
	CONF_END
};
const struct conf_section guard_access_section = {
	.name = "guards[].access[]", .struct_size = sizeof(struct access_conf), .keys = access_keys,
	.aliases = CONF_ALIASES({ "hold", "tarpit_delay" }, { "max_held", "tarpit_max_clients" }),
	.help = "An access rule, which matches if all of its conditions match. A rule without conditions matches every client. The first matching rule decides, and a client that matches none is allowed.",
};
/* clang-format on */
