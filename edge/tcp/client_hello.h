/* SPDX-License-Identifier: Apache-2.0
 *
 * client_hello: whom a client of TLS asks for, read in passing from its ClientHello (RFC
 * 8446 4.1.2): the server's name (SNI) and the protocols (ALPN). Nothing is answered and nothing
 * changed: who stands behind reads the same bytes. Pure.
 */
#pragma once

#include "core/base/span.h"

enum { TLS_HELLO_MAX_BYTES = 16 * 1024 }; /* headers of its records included */

enum tls_hello_outcome {
	TLS_HELLO_PARSED = 0,
	TLS_HELLO_NEED_MORE = 1, /* so far it is one */
	TLS_HELLO_NONE = 2,      /* another protocol's bytes */
	TLS_HELLO_MALFORMED = 3, /* TLS, but no ClientHello that we could be sure of, or too long */
};

struct tls_hello {
	struct span server_name;              /* as it came; empty: none was asked for */
	struct span alpn;                     /* as it came: tls_alpn_next(); empty: none */
	uint8_t message[TLS_HELLO_MAX_BYTES]; /* without its records' headers: they lie in it */
};

/* What stands at the beginning of `bytes`, all that has come so far. Both spans are set when it is
 * parsed. */
int tls_hello_parse(struct span bytes, struct tls_hello *hello);

/* Cuts the next protocol off a list in which each has its length before it; false at the end. */
bool tls_alpn_next(struct span *rest, struct span *ret_protocol);
