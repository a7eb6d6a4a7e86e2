/* SPDX-License-Identifier: Apache-2.0
 *
 * client_hello: reads the server name (SNI) and protocols (ALPN) from a TLS ClientHello (RFC 8446
 * 4.1.2), for TLS passthrough. The origin receives the same bytes. Pure.
 */
#pragma once

#include "core/base/span.h"

enum { TLS_HELLO_MAX_BYTES = 16 * 1024 }; /* record headers included */

enum tls_hello_outcome {
	TLS_HELLO_PARSED = 0,
	TLS_HELLO_NEED_MORE = 1, /* valid so far */
	TLS_HELLO_NONE = 2,      /* not TLS */
	TLS_HELLO_MALFORMED = 3, /* TLS, but an invalid, ambiguous or oversized ClientHello */
};

struct tls_hello {
	struct span server_name;              /* as received; empty: none */
	struct span alpn;                     /* wire format, for tls_alpn_next(); empty: none */
	uint8_t message[TLS_HELLO_MAX_BYTES]; /* reassembled; both spans point into it */
};

/* `bytes` is all the input so far. With TLS_HELLO_PARSED, both spans are set. */
int tls_hello_parse(struct span bytes, struct tls_hello *hello);

/* Removes the next length-prefixed protocol from a list. Returns false at the end. */
bool tls_alpn_next(struct span *rest, struct span *ret_protocol);
