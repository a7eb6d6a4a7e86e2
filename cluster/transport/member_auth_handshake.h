/* SPDX-License-Identifier: Apache-2.0
 *
 * member_auth_handshake: mutual authentication of two members, and agreement on session keys.
 *
 *     initiator  HELLO    certificate, ephemeral X25519 key, signature over both and the header
 *     responder  WELCOME  the same, with a signature that also covers the entire HELLO
 *     both                keys from X25519, the group secret and the transcript (both packets)
 *     initiator  DATA     the confirmation: a signature over the transcript
 *
 * A HELLO may be a replay, so the responder trusts the session only after the confirmation. A HELLO
 * is as long as a WELCOME, so a spoofed source address gives no amplification. One thread at a
 * time.
 */
#pragma once

#include "cluster/identity/eviction_list_format.h"
#include "cluster/identity/identity.h"
#include "cluster/identity/key_pins.h"
#include "cluster/transport/envelope_encryption.h"
#include "core/base/gcra.h"

enum {
	/* Both packets are padded to this length. */
	HANDSHAKE_BYTES = 640,
};

/* Borrowed by every call. */
struct handshake_self {
	const struct keyring *keyring;
	const struct identity *identity;
	const struct evictions *evictions; /* NULL: no evictions */
	struct key_pins pins;
};

/* When the certificate in a new HELLO or WELCOME expires. Each renewal raises it. */
static inline int64_t handshake_self_until_s(const struct handshake_self *self)
{
	return self->identity->certificate.not_after_s;
}

/* The initiator's state while it waits for the WELCOME. */
struct handshake {
	uint8_t session[ENVELOPE_SESSION_BYTES];
	uint8_t key_id;
	uint8_t private_key[CRYPTO_KEY_BYTES];
	uint8_t hello[HANDSHAKE_BYTES]; /* kept for retransmission */
};

/* Limits the HELLOs that are answered: each costs four curve operations, about 0.3 ms. */
extern const struct gcra_rate handshake_rate;

enum handshake_outcome {
	HANDSHAKE_OK = 0,
	HANDSHAKE_OTHER_GROUP = 1, /* the peer's keyring is another cluster's */
	HANDSHAKE_NO_SECRET = 2,   /* the peer uses an unknown group secret */
	HANDSHAKE_MALFORMED = 3,
	HANDSHAKE_CERTIFICATE = 4,   /* not issued by this CA, expired or not valid yet */
	HANDSHAKE_FORGED = 5,        /* the signature or sender does not match the certificate */
	HANDSHAKE_SELF = 6,          /* this member's identity: its own address, or a clone */
	HANDSHAKE_OTHER_SESSION = 7, /* a WELCOME that answers another HELLO */
	HANDSHAKE_EVICTED = 8,
	HANDSHAKE_OTHER_VERSION = 9, /* the peer's release is too old or too new */
};
/* The authenticated peer of a session. */
struct verified_member {
	struct certificate certificate;
	uint8_t certificate_bytes[CERTIFICATE_MAX_BYTES];
	size_t certificate_len;
};

/* Builds the HELLO under keyring_nth(nth): 0 first, and the next after a refusal. Errors: -EIO,
 * -ENOMEM. */
int handshake_begin(const struct handshake_self *self, size_t nth, struct handshake *ret_handshake);
/* Checks that the HELLO decrypts under a group secret. This costs 1% of an answer, so senders
 * without a secret cannot use up handshake_rate. Errors: -EIO, -ENOMEM. */
int handshake_precheck(const struct handshake_self *self, struct span hello);
/* Recently answered sessions, in slots indexed by session ID, so that a replayed HELLO is not
 * answered again. A zeroed cache is empty. */
enum { HELLO_CACHE_SLOTS = 4096 };
struct hello_cache {
	uint8_t sessions[HELLO_CACHE_SLOTS][ENVELOPE_SESSION_BYTES];
};
bool hello_cache_has(const struct hello_cache *cache,
		     const uint8_t session[ENVELOPE_SESSION_BYTES]);
void hello_cache_add(struct hello_cache *cache, const uint8_t session[ENVELOPE_SESSION_BYTES]);

/* Answers a HELLO with a WELCOME. On HANDSHAKE_OK the caller owns the session. */
int handshake_answer(const struct handshake_self *self, struct span hello, int64_t wall_s,
		     uint8_t ret_welcome[HANDSHAKE_BYTES], struct cluster_session *ret_session,
		     struct verified_member *ret_peer);
void handshake_write_hint(const struct handshake_self *self, const struct envelope_header *hello,
			  enum envelope_hint hint, uint8_t ret_packet[ENVELOPE_HEADER_BYTES]);
/* Verifies the WELCOME. On HANDSHAKE_OK the caller owns the session. */
int handshake_finish(const struct handshake_self *self, const struct handshake *handshake,
		     struct span welcome, int64_t wall_s, struct cluster_session *ret_session,
		     struct verified_member *ret_peer);
/* The content of the initiator's first DATA packet. */
struct span handshake_confirmation(const struct cluster_session *session);
/* Whether decrypted DATA is a transcript signature, valid or not, and so not a message. */
bool handshake_is_signature(struct span plain);
/* Whether the responder may accept the session after this decrypted DATA. */
bool handshake_confirms(const struct handshake_self *self, const struct cluster_session *session,
			const struct certificate *peer, struct span plain);
void handshake_wipe(struct handshake *handshake);
