/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_protocol: what a vantage point and an edge exchange in a client probe. It is not an HTTP
 * request, so a server that does not know it cannot route it to an origin.
 */
#pragma once

/* With TLS, the probe offers only this ALPN protocol, and sends no data. */
#define PROBE_ALPN      "meridian-probe"
#define PROBE_ALPN_WIRE "\x0e" PROBE_ALPN
/* Without TLS, it sends this in one segment: the HTTP/2 preface, and an invalid first frame. */
#define PROBE_CLEARTEXT_REQUEST "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" PROBE_ALPN

enum {
	/* The edge sends this many dots, and closes. They fill three packets of 1,500 bytes. */
	PROBE_RESPONSE_BYTES = 4400,
	PROBE_RESPONSE_FILL = '.',
	/* Of the form that is reserved to force Version Negotiation (RFC 9000 15). */
	PROBE_QUIC_VERSION = 0x4a5a6a7a,
	/* A bit beside those of public_ports.h: the port resets some clients on purpose, by a guard
	 * or a limit for each client. A reset of a probe is then inconclusive. */
	OFFER_MAY_REFUSE = 16,
};
