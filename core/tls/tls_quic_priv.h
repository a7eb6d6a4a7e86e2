/* SPDX-License-Identifier: Apache-2.0
 *
 * tls_quic_priv: the interface between tls_quic.c and its two back ends. tls_quic_native.c uses the
 * QUIC interface of OpenSSL 3.5. tls_quic_records.c emulates it on older versions.
 */
#pragma once

#include "core/tls/tls_priv.h"
#include "core/tls/tls_quic.h"

#define TLS_QUIC_KIND   OBJ_KIND('t', 'l', 's', 'q')
#define TLS_QUIC_NATIVE (OPENSSL_VERSION_NUMBER >= 0x30500000L)

enum { TLS_QUIC_MAX_PARAMS_BYTES = 256 };

struct tls_quic {
	uint32_t kind;
	SSL *ssl; /* owned */
	const struct tls_quic_events *events;
	void *arg;
	enum tls_quic_level read_level, write_level;
	const char *failure; /* NULL: none */
	uint8_t alert;       /* 0: none */
	bool has_peer_params;
	char *covered_host; /* for tls_ssl_covers_host() */
	size_t params_len;
	uint8_t params[TLS_QUIC_MAX_PARAMS_BYTES];
#if TLS_QUIC_NATIVE
	struct span input; /* borrowed during tls_quic_feed() */
#else
	/* Encrypts the client's handshake messages into records. Owned; NULL at the initial level.
	 */
	struct aead *record_key;
	uint8_t record_iv[CRYPTO_NONCE_BYTES];
	uint64_t n_records;
#endif
};

/* tls_quic.c, for the back end. Each returns false after it has recorded a failure. */
bool tls_quic_fail(struct tls_quic *quic, uint8_t alert, const char *why);
bool tls_quic_on_secret(struct tls_quic *quic, enum tls_quic_level level, bool is_write,
			struct span secret);
bool tls_quic_on_output(struct tls_quic *quic, struct span bytes);
bool tls_quic_on_peer_params(struct tls_quic *quic, struct span params);
const struct tls13_suite *tls_quic_suite(const struct tls_quic *quic); /* NULL: not supported */

/* The back end. */
struct tls_quic_backend {
	bool (*prepare_context)(SSL_CTX *ctx); /* may be NULL, like `detach` */
	bool (*attach)(struct tls_quic *quic);
	/* Makes the bytes available to the next SSL_do_handshake(). */
	bool (*push)(struct tls_quic *quic, struct span bytes);
	/* Frees what only the handshake needs. It may be called twice. */
	void (*detach)(struct tls_quic *quic);
};
extern const struct tls_quic_backend tls_quic_backend;
