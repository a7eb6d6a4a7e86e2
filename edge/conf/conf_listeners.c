/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_listeners: `listeners` and what they share of TLS.
 */
#include "edge/conf/conf_priv.h"
#include "edge/listen/listener.h"

/* clang-format off */
const struct conf_choice tls_versions[] = { { "1.2", 0x0303 }, { "1.3", 0x0304 }, { "TLSv1.2", 0x0303 }, { "TLSv1.3", 0x0304 }, { NULL, 0 } };

static const struct conf_key certificate_keys[] = {
	CONF_PATH(struct certificate_conf, certificate, CONF_OPTIONAL, CONF_NO_INITIAL, "PEM file: the certificate, then those between it and its authority"),
	CONF_PATH(struct certificate_conf, key,         CONF_OPTIONAL, CONF_NO_INITIAL, "PEM file: its private key; none: it stands in the file of the certificate"),
	CONF_STRING(struct certificate_conf, acme,      CONF_OPTIONAL, CONF_NO_INITIAL, "instead of files: the name of one of `acme.certificates`"),
	CONF_END
};
static const struct conf_section certificate_section = {
	.name = "listeners[].tls.certificates[]", .struct_size = sizeof(struct certificate_conf), .keys = certificate_keys,
	.help = "A certificate is chosen by the name that the client asks for (SNI); the first serves who asks for none. Two with the same names, one with an ECDSA and one with an RSA key, stand side by side. Changed files are read within seconds; a bad one leaves what was there.",
};

static const struct conf_choice client_verifies[] = { { "required", CLIENT_VERIFY_REQUIRED }, { "optional", CLIENT_VERIFY_OPTIONAL }, { NULL, 0 } };
static const struct conf_key client_certificate_keys[] = {
	CONF_PATH  (struct client_certificate_conf, ca, CONF_REQUIRED, CONF_NO_INITIAL, "PEM file of the authorities that clients' certificates are from"),
	CONF_CHOICE(struct client_certificate_conf, verify, client_verifies, "required", "`optional`: who has none is let in, and `$tls_client_verify` says so; who has a bad one is not"),
	CONF_PATH  (struct client_certificate_conf, crl, CONF_OPTIONAL, CONF_NO_INITIAL, "PEM file of revocation lists, one for each authority"),
	CONF_COUNT (struct client_certificate_conf, depth, 0, 100, "0", "of the chain between; 0: as many as OpenSSL takes"),
	CONF_END
};
static const struct conf_section client_certificate_section = {
	.name = "listeners[].tls.client_certificate", .struct_size = sizeof(struct client_certificate_conf), .keys = client_certificate_keys,
	.help = "With it, clients are asked for a certificate.",
};

static const struct conf_key listener_tls_keys[] = {
	CONF_LIST  (struct listener_tls_conf, certificates, n_certificates, &certificate_section, CONF_REQUIRED, "at least one"),
	CONF_CHOICE(struct listener_tls_conf, min_version, tls_versions, "1.2", "the oldest version of TLS that is spoken"),
	CONF_CHOICE(struct listener_tls_conf, max_version, tls_versions, "1.3", "the newest"),
	CONF_STRING(struct listener_tls_conf, ciphers, CONF_OPTIONAL, CONF_NO_INITIAL, "of TLS 1.2, best first, as OpenSSL writes them; none: Mozilla's intermediate list, forward secrecy and AEAD alone. ChaCha20 comes first for clients that put it first"),
	CONF_STRING(struct listener_tls_conf, cipher_suites, CONF_OPTIONAL, CONF_NO_INITIAL, "of TLS 1.3, likewise; none: AES-128-GCM, AES-256-GCM, ChaCha20"),
	CONF_STRING(struct listener_tls_conf, groups, CONF_OPTIONAL, CONF_NO_INITIAL, "key exchange groups in order of preference; default: `X25519:P-256:P-384`, after `X25519MLKEM768` if OpenSSL has it (3.5 and later)"),
	CONF_BOOL  (struct listener_tls_conf, strict_sni, "false", "refuse who asks for a name that no certificate has, or for none"),
	CONF_BOOL  (struct listener_tls_conf, ocsp_stapling, "true", "ask the responder that a certificate names whether it was revoked, and give the answer to clients (its issuer must stand behind it in the file)"),
	CONF_SECTION_OPTIONAL(struct listener_tls_conf, client_certificate, &client_certificate_section, "certificates of clients"),
	CONF_END
};
static const struct conf_section listener_tls_section = {
	.name = "listeners[].tls", .struct_size = sizeof(struct listener_tls_conf), .keys = listener_tls_keys,
	.help = "With it, the listener speaks TLS.",
};

static const struct conf_choice listener_https[] = { { "both", LISTENER_HTTP_BOTH }, { "http1", LISTENER_HTTP1 }, { "http2", LISTENER_HTTP2 }, { NULL, 0 } };
static const struct conf_key proxy_protocol_keys[] = {
	CONF_LIST_OF(struct proxy_protocol_conf, trusted, n_trusted, CONF_TYPE_PREFIX, CONF_REQUIRED, "prefixes of the proxies in front of us: each of their connections must begin with a PROXY header, version 1 or 2; those of others have none"),
	CONF_END
};
static const struct conf_section proxy_protocol_section = {
	.name = "listeners[].proxy_protocol", .struct_size = sizeof(struct proxy_protocol_conf), .keys = proxy_protocol_keys,
	.help = "The client's address as a proxy of layer 4 tells it.",
};

static const struct conf_key listener_keys[] = {
	CONF_STRING(struct listener_section, name, CONF_REQUIRED, CONF_NO_INITIAL, "for logs"),
	CONF_SCALAR(struct listener_section, CONF_TYPE_LISTEN, address, CONF_REQUIRED, "where clients connect. `:443` is all IPv4 and IPv6 addresses, `0.0.0.0:443` only IPv4, and `[::]:443` only IPv6"),
	CONF_CHOICE(struct listener_section, http, listener_https, "both", "which versions of HTTP: `http1`, `http2` or `both`: by ALPN with TLS, without it by how the client begins"),
	CONF_LIST_OF(struct listener_section, guards, n_guards, CONF_TYPE_STRING, CONF_OPTIONAL, "names of `guards` that are asked when somebody connects, before TLS; by address and country alone"),
	CONF_BOOL  (struct listener_section, measure_latency, "true", "in a cluster, GTMs hear how far its clients are. Turn it off behind a balancer that ends TCP and keeps the client's address; trusted proxies are never measured"),
	CONF_BOOL  (struct listener_section, probe, "true", "in a cluster, other regions probe this port, and an address at which it stops answering leaves DNS. Turn it off for a port that clients do not use. See docs/probes.md"),
	CONF_COUNT (struct listener_section, public_port, 1, 65535, CONF_NO_INITIAL, "the port that is probed, when NAT or a load balancer forwards another port to this listener; default: the port of `address`"),
	CONF_SECTION_OPTIONAL(struct listener_section, proxy_protocol, &proxy_protocol_section, "a PROXY header before all else"),
	CONF_SECTION_OPTIONAL(struct listener_section, tls, &listener_tls_section, "TLS to clients"),
	CONF_SECTION_OPTIONAL(struct listener_section, tcp, &tcp_section, "pass connections on as they are, and speak no HTTP"),
	CONF_BOOL  (struct listener_section, rescue, "false", "not for clients: here other edges of the cluster bring what they cannot serve, by TLS with the members' own keys; and with it this edge takes its own to them. One at most; others learn of a change at a restart"),
	CONF_SCALAR(struct listener_section, CONF_TYPE_ADDRESS, advertise, CONF_OPTIONAL, "with `rescue`: where others reach it; not given: at `address`, or for a wildcard at the IP address of our gossip"),
	CONF_END
};
const struct conf_section listener_section = {
	.name = "listeners[]", .struct_size = sizeof(struct listener_section), .keys = listener_keys,
	.help = "Where clients connect.",
};

static const struct conf_key tls_keys[] = {
	CONF_DURATION(struct tls_section_conf, "session_timeout", session_timeout_ms, 1 * S, 7 * DAY_MS, "2h", "how long a session may be resumed"),
	CONF_DURATION(struct tls_section_conf, "ticket_rotation", ticket_rotation_ms, 1 * S, 7 * DAY_MS, "8h", "how often the key of session tickets is replaced; the two before still open what they sealed"),
	CONF_PATH    (struct tls_section_conf, key_log, CONF_OPTIONAL, CONF_NO_INITIAL, "for debugging alone: the keys of all connections are written to this file, and who reads it reads the traffic. A change needs a restart"),
	CONF_END
};
const struct conf_section tls_section = {
	.name = "tls", .struct_size = sizeof(struct tls_section_conf), .keys = tls_keys,
	.help = "What is the same for all listeners that speak TLS.",
};
