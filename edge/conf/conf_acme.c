/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_acme: certificates that come by themselves.
 */
#include "cluster/notes/acme_board.h"
#include "edge/conf/conf_priv.h"

/* clang-format off */
static const struct conf_choice challenges[] = { { "http-01", ACME_HTTP_01 }, { "dns-01", ACME_DNS_01 }, { NULL, 0 } };

static const struct conf_key wanted_keys[] = {
	CONF_STRING (struct acme_certificate_conf, name, CONF_REQUIRED, CONF_NO_INITIAL, "for listeners, logs, metrics and its files: letters in lower case, digits, `-` and `.`"),
	CONF_LIST_OF(struct acme_certificate_conf, hosts, n_hosts, CONF_TYPE_STRING, CONF_REQUIRED, "1 to 50 names; with dns-01 also `*.name`"),
	CONF_CHOICE (struct acme_certificate_conf, challenge, challenges, "http-01", "who proves that the hosts are ours: the edges, on port 80, or the GTMs, where `dns.zones[].acme` allows it"),
	CONF_LIST_OF(struct acme_certificate_conf, regions, n_regions, CONF_TYPE_STRING, CONF_OPTIONAL, "whose edges may have its key; none: each edge of the cluster that is configured with it"),
	CONF_STRING (struct acme_certificate_conf, profile, CONF_OPTIONAL, CONF_NO_INITIAL, "overrides `acme.profile` for this certificate"),
	CONF_END
};
static const struct conf_section wanted_section = {
	.name = "acme.certificates[]", .struct_size = sizeof(struct acme_certificate_conf), .keys = wanted_keys,
	.help = "Edges with the same `directory`, `hosts` and `profile` share one certificate, which one of them orders.",
};

static const struct conf_key external_account_keys[] = {
	CONF_STRING(struct acme_external_account_conf, key_id, CONF_REQUIRED, CONF_NO_INITIAL, "the key identifier (EAB KID) that the CA issued"),
	CONF_PATH  (struct acme_external_account_conf, hmac_key_file, CONF_REQUIRED, CONF_NO_INITIAL, "a file with the HMAC key that the CA issued, in base64url or base64, with or without padding. It must be readable by `process.user`"),
	CONF_END
};
static const struct conf_section external_account_section = {
	.name = "acme.external_account", .struct_size = sizeof(struct acme_external_account_conf), .keys = external_account_keys,
	.help = "External account binding (EAB, RFC 8555 section 7.3.4). It is sent when the edge registers its ACME account; an existing account is not changed.",
};

static const struct conf_key acme_keys[] = {
	CONF_STRING  (struct acme_conf, directory, CONF_REQUIRED, CONF_NO_INITIAL, "the authority's URL, as `https://acme-v02.api.letsencrypt.org/directory`"),
	CONF_BOOL    (struct acme_conf, agree_to_terms, "false", "you have read the authority's terms of service, and agree; it has to be true"),
	CONF_STRING  (struct acme_conf, contact, CONF_OPTIONAL, CONF_NO_INITIAL, "the account's email address; a change is sent to the CA with the next order"),
	CONF_SECTION_OPTIONAL(struct acme_conf, external_account, &external_account_section, "for a CA that requires external account binding"),
	CONF_STRING  (struct acme_conf, profile, CONF_OPTIONAL, CONF_NO_INITIAL, "a certificate profile that the CA's directory lists, such as `shortlived`; default: the CA chooses. A change orders new certificates"),
	CONF_PATH    (struct acme_conf, directory_ca, CONF_OPTIONAL, CONF_NO_INITIAL, "PEM file: CAs to trust for the ACME server's own HTTPS certificate, in addition to the system's"),
	CONF_PATH    (struct acme_conf, roots, CONF_OPTIONAL, CONF_NO_INITIAL, "PEM file: a certificate is taken only if its chain leads to one of these; none: the system's"),
	CONF_DURATION(struct acme_conf, "settle", settle_ms, 100, 300 * S, "10s", "in a cluster, for news to reach all members: waited before an order, and before the authority is asked to validate"),
	CONF_DURATION(struct acme_conf, "retry", retry_ms, 1 * S, 12 * 3600 * S, "5m", "the pause after an order has failed, in whole seconds; it doubles with each further one, eight times at most, and stays under a day"),
	CONF_LIST    (struct acme_conf, certificates, n_certificates, &wanted_section, CONF_REQUIRED, "256 at most"),
	CONF_END
};
const struct conf_section acme_section = {
	.name = "acme", .struct_size = sizeof(struct acme_conf), .keys = acme_keys,
	.help = "Certificates that are ordered and renewed by ACME (RFC 8555), and kept in `acme/` in the `state_folder`.",
};
/* clang-format on */
