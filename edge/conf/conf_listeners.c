/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_listeners: `listeners` and what they share of TLS.
 */
#include "edge/conf/conf_priv.h"
#include "edge/listen/listener.h"

/* clang-format off */
const struct conf_choice tls_versions[] = { { "1.2", 0x0303 }, { "1.3", 0x0304 }, { "TLSv1.2", 0x0303 }, { "TLSv1.3", 0x0304 }, { NULL, 0 } };

static const struct conf_key certificate_keys[] = {
	CONF_PATH(struct certificate_conf, certificate, CONF_OPTIONAL, CONF_NO_INITIAL, "PEM file with the server certificate, followed by its intermediate certificates (the chain)."),
	CONF_PATH(struct certificate_conf, key,         CONF_OPTIONAL, CONF_NO_INITIAL, "PEM file with the private key. Without this key, the private key is read from the `certificate` file."),
	CONF_STRING(struct certificate_conf, acme,      CONF_OPTIONAL, CONF_NO_INITIAL, "Name of an entry in `acme.certificates` to serve instead of certificate files."),
	CONF_END
};
static const struct conf_section certificate_section = {
	.name = "listeners[].tls.certificates[]", .struct_size = sizeof(struct certificate_conf), .keys = certificate_keys,
	.help = "A server certificate, selected by SNI. An ECDSA and an RSA certificate may have the same names. Changed files are loaded automatically. See docs/guides/proxy/tls.md.",
};

static const struct conf_choice client_verifies[] = { { "required", CLIENT_VERIFY_REQUIRED }, { "optional", CLIENT_VERIFY_OPTIONAL }, { NULL, 0 } };
static const struct conf_key client_certificate_keys[] = {
	CONF_PATH  (struct client_certificate_conf, ca, CONF_REQUIRED, CONF_NO_INITIAL, "PEM file with the CAs that client certificates must be issued by."),
	CONF_CHOICE(struct client_certificate_conf, verify, client_verifies, "required", "Whether a client certificate is mandatory. `optional` admits clients without one, and `$tls_client_verify` tells them apart. An invalid certificate is always refused."),
	CONF_PATH  (struct client_certificate_conf, crl, CONF_OPTIONAL, CONF_NO_INITIAL, "PEM file with certificate revocation lists (CRLs), one for each CA."),
	CONF_COUNT (struct client_certificate_conf, depth, 0, 100, "0", "Maximum number of intermediate certificates in a client's chain. 0 uses OpenSSL's default."),
	CONF_END
};
static const struct conf_section client_certificate_section = {
	.name = "listeners[].tls.client_certificate", .struct_size = sizeof(struct client_certificate_conf), .keys = client_certificate_keys,
	.help = "Mutual TLS (mTLS): the listener requests and verifies client certificates.",
};

static const struct conf_key listener_tls_keys[] = {
	CONF_LIST  (struct listener_tls_conf, certificates, n_certificates, &certificate_section, CONF_REQUIRED, "The server certificates, at least one. The first is the default for clients that send no SNI name or an unknown one."),
	CONF_CHOICE(struct listener_tls_conf, min_version, tls_versions, "1.2", "Oldest TLS version that clients may use."),
	CONF_CHOICE(struct listener_tls_conf, max_version, tls_versions, "1.3", "Newest TLS version that clients may use."),
	CONF_STRING(struct listener_tls_conf, ciphers, CONF_OPTIONAL, CONF_NO_INITIAL, "TLS 1.2 ciphers in OpenSSL syntax, in order of preference. The default is Mozilla's intermediate list. ChaCha20 is selected for a client that prefers it."),
	CONF_STRING(struct listener_tls_conf, cipher_suites, CONF_OPTIONAL, CONF_NO_INITIAL, "TLS 1.3 cipher suites in OpenSSL syntax, in order of preference. The default is AES-128-GCM, AES-256-GCM, ChaCha20."),
	CONF_STRING(struct listener_tls_conf, groups, CONF_OPTIONAL, CONF_NO_INITIAL, "Key exchange groups in order of preference. The default is `X25519:P-256:P-384`, preceded by the post-quantum `X25519MLKEM768` with OpenSSL 3.5 and later."),
	CONF_BOOL  (struct listener_tls_conf, strict_sni, "false", "Refuses the handshake of a client that sends no SNI name, or a name that no certificate covers."),
	CONF_BOOL  (struct listener_tls_conf, ocsp_stapling, "true", "Fetches and staples the OCSP response of each certificate that names a responder. The certificate file must also hold the issuer's certificate, after the server's."),
	CONF_SECTION_OPTIONAL(struct listener_tls_conf, client_certificate, &client_certificate_section, "Requests and verifies client certificates (mTLS)."),
	CONF_END
};
static const struct conf_section listener_tls_section = {
	.name = "listeners[].tls", .struct_size = sizeof(struct listener_tls_conf), .keys = listener_tls_keys,
	.help = "TLS termination on this listener. See docs/guides/proxy/tls.md.",
};

static const struct conf_choice listener_https[] = { { "both", LISTENER_HTTP_BOTH }, { "http1", LISTENER_HTTP1 }, { "http2", LISTENER_HTTP2 }, { NULL, 0 } };
static const struct conf_key proxy_protocol_keys[] = {
	CONF_LIST_OF(struct proxy_protocol_conf, trusted, n_trusted, CONF_TYPE_PREFIX, CONF_REQUIRED, "Addresses (CIDR) of load balancers whose connections must begin with a PROXY protocol header, version 1 or 2. No such header is read from other addresses."),
	CONF_END
};
static const struct conf_section proxy_protocol_section = {
	.name = "listeners[].proxy_protocol", .struct_size = sizeof(struct proxy_protocol_conf), .keys = proxy_protocol_keys,
	.help = "Reads the real client IP address from a layer 4 load balancer's PROXY protocol header.",
};

static const struct conf_key listener_keys[] = {
	CONF_STRING(struct listener_section, name, CONF_REQUIRED, CONF_NO_INITIAL, "Unique name of the listener, used in logs."),
	CONF_SCALAR(struct listener_section, CONF_TYPE_LISTEN, address, CONF_REQUIRED, "Address and port to listen on. `:443` is all IPv4 and IPv6 addresses, `0.0.0.0:443` only IPv4, and `[::]:443` only IPv6."),
	CONF_CHOICE(struct listener_section, http, listener_https, "both", "HTTP versions that clients may use. With `both`, ALPN selects the version over TLS, and the HTTP/2 preface selects it without TLS (h2c)."),
	CONF_LIST_OF(struct listener_section, guards, n_guards, CONF_TYPE_STRING, CONF_OPTIONAL, "Names of `guards` that check each new connection before the TLS handshake, by client address and country only."),
	CONF_BOOL  (struct listener_section, measure_latency, "true", "Reports the round-trip times of clients to GTMs. Turn it off behind a load balancer that terminates TCP but preserves client addresses, because the times would be the load balancer's. Trusted proxies are never measured."),
	CONF_BOOL  (struct listener_section, probe, "true", "Lets other regions probe this port. An address that stops answering is removed from DNS answers. Turn it off for a port that clients do not use. See docs/guides/dns/probes.md."),
	CONF_COUNT (struct listener_section, public_port, 1, 65535, CONF_NO_INITIAL, "Port that other regions probe, when NAT or a load balancer forwards a different port to this listener. The default is the port of `address`."),
	CONF_SECTION_OPTIONAL(struct listener_section, proxy_protocol, &proxy_protocol_section, "Accepts the PROXY protocol from trusted load balancers."),
	CONF_SECTION_OPTIONAL(struct listener_section, tls, &listener_tls_section, "Terminates TLS from clients on this listener."),
	CONF_SECTION_OPTIONAL(struct listener_section, tcp, &tcp_section, "Proxies TCP connections at layer 4 instead of serving HTTP."),
	CONF_BOOL  (struct listener_section, rescue, "false", "Reserves this listener for rescue (cross-region request forwarding) between edges, and lets this edge forward requests to other regions. Only one listener may set this. Other edges learn a changed address after a restart."),
	CONF_SCALAR(struct listener_section, CONF_TYPE_ADDRESS, advertise, CONF_OPTIONAL, "Address at which other edges reach the `rescue` listener. The default is `address`, with a wildcard replaced by the gossip IP address."),
	CONF_END
};
const struct conf_section listener_section = {
	.name = "listeners[]", .struct_size = sizeof(struct listener_section), .keys = listener_keys,
	.help = "An address and port on which the edge accepts connections.",
};

static const struct conf_key tls_keys[] = {
	CONF_DURATION(struct tls_section_conf, "session_timeout", session_timeout_ms, 1 * S, 7 * DAY_MS, "2h", "How long a client may resume a TLS session without a full handshake."),
	CONF_DURATION(struct tls_section_conf, "ticket_rotation", ticket_rotation_ms, 1 * S, 7 * DAY_MS, "8h", "Interval at which the session ticket key is replaced. Tickets of the previous key are still accepted. A change needs a restart."),
	CONF_PATH    (struct tls_section_conf, key_log, CONF_OPTIONAL, CONF_NO_INITIAL, "File that receives the TLS secrets of all connections, for debugging with Wireshark (SSLKEYLOGFILE format). Any reader can decrypt the traffic, so never set it in production. A change needs a restart."),
	CONF_END
};
const struct conf_section tls_section = {
	.name = "tls", .struct_size = sizeof(struct tls_section_conf), .keys = tls_keys,
	.help = "TLS settings that all listeners share.",
};
