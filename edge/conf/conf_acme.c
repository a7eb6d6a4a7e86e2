/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_acme: certificates that come by themselves.
 */
#include "cluster/records/acme_state.h"
#include "edge/conf/conf_priv.h"

/* clang-format off */
static const struct conf_choice challenges[] = { { "http-01", ACME_HTTP_01 }, { "dns-01", ACME_DNS_01 }, { NULL, 0 } };

static const struct conf_key wanted_keys[] = {
	CONF_STRING (struct acme_certificate_conf, name, CONF_REQUIRED, CONF_NO_INITIAL, "The certificate's name in listeners, logs, metrics and file names. It may contain lower-case letters, digits, `-` and `.`."),
	CONF_LIST_OF(struct acme_certificate_conf, hosts, n_hosts, CONF_TYPE_STRING, CONF_REQUIRED, "The 1 to 50 host names in the certificate. A wildcard such as `*.example.com` requires `challenge: dns-01`."),
	CONF_CHOICE (struct acme_certificate_conf, challenge, challenges, "http-01", "How the CA validates the hosts. The edges answer `http-01` on port 80. The GTMs answer `dns-01` for the hosts that their `dns.zones[].acme` allows."),
	CONF_LIST_OF(struct acme_certificate_conf, regions, n_regions, CONF_TYPE_STRING, CONF_OPTIONAL, "The regions whose edges may obtain the private key. Without it, any edge of the cluster that is configured with the certificate may."),
	CONF_STRING (struct acme_certificate_conf, profile, CONF_OPTIONAL, CONF_NO_INITIAL, "Overrides `acme.profile` for this certificate."),
	CONF_END
};
static const struct conf_section wanted_section = {
	.name = "acme.certificates[]", .struct_size = sizeof(struct acme_certificate_conf), .keys = wanted_keys,
	.help = "A certificate to obtain by ACME. Edges with the same `directory`, `hosts` and `profile` share one certificate, which one of them orders.",
};

static const struct conf_key external_account_keys[] = {
	CONF_STRING(struct acme_external_account_conf, key_id, CONF_REQUIRED, CONF_NO_INITIAL, "The key identifier (EAB KID) that the CA issued."),
	CONF_PATH  (struct acme_external_account_conf, hmac_key_file, CONF_REQUIRED, CONF_NO_INITIAL, "A file with only the HMAC key that the CA issued, in base64url or base64. Padding and white space are ignored. It must be readable by `process.user`."),
	CONF_END
};
static const struct conf_section external_account_section = {
	.name = "acme.external_account", .struct_size = sizeof(struct acme_external_account_conf), .keys = external_account_keys,
	.help = "External account binding (EAB, RFC 8555 section 7.3.4). It is sent when the edge registers its ACME account; an existing account is not changed.",
};

static const struct conf_key acme_keys[] = {
	CONF_STRING  (struct acme_conf, directory, CONF_REQUIRED, CONF_NO_INITIAL, "The CA's ACME directory URL. For Let's Encrypt, use `https://acme-v02.api.letsencrypt.org/directory`."),
	CONF_BOOL    (struct acme_conf, agree_to_terms, "false", "Confirms that you have read and accept the CA's terms of service. It must be `true`."),
	CONF_STRING  (struct acme_conf, contact, CONF_OPTIONAL, CONF_NO_INITIAL, "The email address of the ACME account. A change is sent to the CA with the next order."),
	CONF_SECTION_OPTIONAL(struct acme_conf, external_account, &external_account_section, "Credentials for a CA that requires external account binding (EAB)."),
	CONF_STRING  (struct acme_conf, profile, CONF_OPTIONAL, CONF_NO_INITIAL, "A certificate profile that the CA's directory lists, such as `shortlived`. Without it, the CA chooses. Changing it orders new certificates."),
	CONF_PATH    (struct acme_conf, directory_ca, CONF_OPTIONAL, CONF_NO_INITIAL, "A PEM file with CAs to trust for the ACME server's own HTTPS certificate, in addition to the system's."),
	CONF_PATH    (struct acme_conf, roots, CONF_OPTIONAL, CONF_NO_INITIAL, "A PEM file with the root CAs that an issued certificate must chain to. Without it, the system's roots are used. Staging and private CAs need it."),
	CONF_DURATION(struct acme_conf, "settle", settle_ms, 100, 300 * S, "10s", "The time that gossip is given to reach all members. An edge in a cluster waits this long before it orders a certificate, and again before it asks the CA to validate."),
	CONF_DURATION(struct acme_conf, "retry", retry_ms, 1 * S, 12 * 3600 * S, "5m", "How long the edges wait after a failed order, in whole seconds. The delay doubles with each of the next eight failures, and stays under a day."),
	CONF_LIST    (struct acme_conf, certificates, n_certificates, &wanted_section, CONF_REQUIRED, "The certificates to obtain and renew, at most 256."),
	CONF_END
};
const struct conf_section acme_section = {
	.name = "acme", .struct_size = sizeof(struct acme_conf), .keys = acme_keys,
	.aliases = CONF_ALIASES({ "settle", "propagation_delay" }),
	.help = "Obtains and renews TLS certificates automatically from Let's Encrypt or another ACME CA (RFC 8555). They are stored in `acme/` under `state_directory`.",
};
/* clang-format on */
