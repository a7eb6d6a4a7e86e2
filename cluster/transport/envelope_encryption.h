/* SPDX-License-Identifier: Apache-2.0
 *
 * envelope_encryption: the encryption of all traffic between members: packet header and session
 * keys.
 *
 *     version and kind 1 · key id 1 · group tag 4 · sender 8 · session 8 · counter 6 · … · tag 16
 *
 * The 28-byte header is authenticated with the content. Keys are derived per sender and session,
 * so the counter alone is the nonce and never repeats under a key. See
 * docs/internals/cluster-security.md for the design. One thread at a time.
 */
#pragma once

#include "cluster/identity/keyring_format.h"
#include "cluster/model/view.h"
#include "cluster/transport/replay_window.h"
#include "core/base/clock.h"

enum {
	ENVELOPE_VERSION = 1,
	ENVELOPE_HEADER_BYTES = 28,
	ENVELOPE_OVERHEAD_BYTES = ENVELOPE_HEADER_BYTES + CRYPTO_TAG_BYTES,
	ENVELOPE_SESSION_BYTES = 8,
	ENVELOPE_MAX_DATAGRAM_BYTES = 1232, /* IPv6's minimum MTU less headers: no fragments */
	ENVELOPE_MAX_PLAIN_BYTES = ENVELOPE_MAX_DATAGRAM_BYTES - ENVELOPE_OVERHEAD_BYTES,
};
#define ENVELOPE_MAX_COUNTER ((UINT64_C(1) << 48) - 1)

enum envelope_kind {
	ENVELOPE_HELLO = 1,   /* a certificate and an ephemeral key, under the group secret */
	ENVELOPE_WELCOME = 2, /* the same, in reply */
	ENVELOPE_DATA = 3,    /* under the session keys */
	ENVELOPE_RESET = 4,   /* "unknown session, send a HELLO", under the group secret */
	ENVELOPE_HINT = 5,    /* a bare, unauthenticated header: why a HELLO was refused */
};

struct envelope_header {
	enum envelope_kind kind;
	uint8_t key_id; /* a secret's ID in the keyring; in a hint, enum envelope_hint */
	uint8_t group_tag[KEYRING_TAG_BYTES];
	struct member_id sender;
	uint8_t session[ENVELOPE_SESSION_BYTES];
	uint64_t counter; /* 48 bits */
};

enum envelope_hint {
	ENVELOPE_HINT_GROUP = 1,
	ENVELOPE_HINT_SECRET = 2,
	ENVELOPE_HINT_CERTIFICATE = 3,
	ENVELOPE_HINT_VERSION = 4,
	ENVELOPE_HINT_LAST = ENVELOPE_HINT_VERSION,
};

enum envelope_outcome {
	ENVELOPE_OK = 0,
	ENVELOPE_MALFORMED = 1, /* too short, or an unknown kind */
	ENVELOPE_OTHER_VERSION = 2,
	ENVELOPE_OTHER_GROUP = 3, /* from another cluster */
	ENVELOPE_NO_SECRET = 4,   /* the key ID is not in the keyring */
	ENVELOPE_BROKEN = 5,      /* decryption failed: another secret, or tampering */
	ENVELOPE_REPLAYED = 6,    /* already seen, or older than the replay window */
};
/* Returns ENVELOPE_OK, MALFORMED or OTHER_VERSION. */
int envelope_read_header(struct span packet, struct envelope_header *ret_header);
void envelope_write_header(const struct envelope_header *header, uint8_t at[ENVELOPE_HEADER_BYTES]);

/* Encrypts under the group secret, for packets outside a session. Writes ENVELOPE_OVERHEAD_BYTES +
 * plain.len bytes to `at`, which must not overlap `plain`. Never reuse a (key ID, sender, session,
 * kind, counter). Errors: -EIO, -ENOMEM. */
int envelope_encrypt(const struct keyring *keyring, const struct envelope_header *header,
		     struct span plain, uint8_t *at);
/* Writes packet.len - ENVELOPE_OVERHEAD_BYTES bytes. Returns OK, OTHER_GROUP, NO_SECRET or BROKEN.
 */
int envelope_decrypt(const struct keyring *keyring, const struct envelope_header *header,
		     struct span packet, uint8_t *ret_plain);

enum {
	SESSION_REKEY_MS = 60 * 60 * 1000,
	SESSION_REKEY_PACKETS = 1 << 22, /* in one direction */
	SESSION_CONFIRMATION_BYTES = 4 + CRYPTO_SIGNATURE_BYTES,
};

/* A session between two members, with one key per direction. */
struct cluster_session {
	struct member_id self, peer;
	uint8_t id[ENVELOPE_SESSION_BYTES];
	uint8_t group_tag[KEYRING_TAG_BYTES];
	uint8_t key_id;
	struct aead *send, *receive; /* owned */
	uint64_t next_counter;
	struct replay_window window;
	mono_t started_at; /* set by the transport */

	/* Set by the handshake. */
	bool is_initiator;
	uint8_t transcript[CRYPTO_HASH_BYTES];
	uint8_t confirmation[SESSION_CONFIRMATION_BYTES]; /* see handshake_confirmation() */
};

/* Whether a new handshake is due, because of the keys' age or packet count. */
bool session_needs_rekey(const struct cluster_session *session, mono_t now);
/* Whether the keys have reached twice those limits, so that the session must end. */
bool session_is_expired(const struct cluster_session *session, mono_t now);

struct session_secret {
	uint8_t bytes[CRYPTO_KEY_BYTES]; /* wiped by cluster_session_init() */
	struct member_id initiator, responder;
};
/* The caller sets id, group_tag and key_id first. Errors: -EIO, -ENOMEM. */
int cluster_session_init(struct cluster_session *session, struct session_secret *secret,
			 const struct member_id *self);
void cluster_session_fini(struct cluster_session *session); /* accepts a zeroed session */
/* Writes ENVELOPE_OVERHEAD_BYTES + plain.len bytes to `at`, which must not overlap `plain`. Errors:
 * -EIO; -EOVERFLOW (after 2^48 packets; start a new session). */
int session_encrypt(struct cluster_session *session, struct span plain, uint8_t *at);
/* Decrypts and advances the replay window. Returns ENVELOPE_OK, BROKEN or REPLAYED. */
int session_decrypt(struct cluster_session *session, const struct envelope_header *header,
		    struct span packet, uint8_t *ret_plain);
