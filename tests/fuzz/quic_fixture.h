/* SPDX-License-Identifier: Apache-2.0
 *
 * quic_fixture: a QUIC server with a certificate, and a client that protects arbitrary frames. It
 * replaces sendmmsg() and the monotonic clock, so no datagram is sent and no run
 * waits.
 */
#pragma once

#include "core/base/buf.h"
#include "core/tls/tls_quic_keys.h"
#include "edge/quic/quic_priv.h"

/* The client's first destination, and its Initial secret: those of RFC 9001 A.1. */
#define FIXTURE_FIRST_ID SPAN_LIT("\x83\x94\xc8\xf0\x3e\x51\x57\x08")
#define FIXTURE_INITIAL_SECRET                                                                     \
	SPAN_LIT("\xc0\x0c\xf1\x51\xca\x5b\xe0\x75\xed\x0e\xbf\xb5\xc8\x03\x23\xc4"                \
		 "\x2d\x6b\x7d\xb6\x78\x81\x28\x9a\xf4\x00\x8f\x1f\x6c\x35\x7a\xea")

enum { FIXTURE_BLOCKS = 256, FIXTURE_MAX_FRAMES_BYTES = 1950 };

extern struct quic_fixture {
	struct loop *loop;
	struct slab *slab;
	struct metric_block *metrics;
	struct quic_server *server;
	union quic_addr addr;
	bool denies, is_full; /* quic_owner.permits() and admit() return false */
	void (*on_sent)(struct span datagram, uint8_t client);
} fixture;

void fixture_init(void); /* may be called again */
void fixture_open(const struct quic_protocol *protocol, void *arg,
		  const struct quic_limits *limits);
void fixture_close(void);             /* checks that all blocks and admissions were returned */
struct quic_conn *fixture_conn(void); /* the oldest, or NULL */
/* Ends the batch of packets, advances the clock, and runs one loop iteration. */
void fixture_turn(int64_t elapsed_ms);
/* Passes a datagram from 198.51.100.`client` to quic_receive(). */
void fixture_receive(struct span bytes, uint8_t client, bool is_forwarded);

struct fixture_key { /* AES-128-GCM; lives until the process ends */
	struct aead *aead;
	struct header_key *header;
	uint8_t iv[CRYPTO_NONCE_BYTES];
};
void fixture_key_init(struct fixture_key *key, struct span secret); /* may be called again */

struct fixture_packet {
	enum tls_quic_level level;
	const struct fixture_key *key;
	uint32_t number;
	struct span destination, token, frames;
};
/* An Initial is padded to 1200 bytes. The result is valid until the next call. */
struct span fixture_protect(const struct fixture_packet *packet);
