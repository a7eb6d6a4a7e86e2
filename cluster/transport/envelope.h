/* SPDX-License-Identifier: Apache-2.0
 *
 * envelope: the encryption of all traffic between members: packet header, session keys and replay
 * protection.
 *
 *     version and kind 1 · key id 1 · group tag 4 · sender 8 · session 8 · counter 6 · … · tag 16
 *
 * The 28-byte header is authenticated with the content. Keys are derived per sender and session,
 * so the counter alone is the nonce and never repeats under a key. See
 * docs/internals/cluster-security.md for the design. One thread at a time.
 */
#pragma once

#include "cluster/identity/keyring.h"
#include "cluster/model/view.h"

enum {
	SEAL_VERSION = 1,
	SEAL_HEADER_BYTES = 28,
	SEAL_OVERHEAD_BYTES = SEAL_HEADER_BYTES + CRYPTO_TAG_BYTES,
	SEAL_SESSION_BYTES = 8,
	SEAL_MAX_DATAGRAM_BYTES = 1232, /* IPv6's minimum MTU less headers: no fragments */
	SEAL_MAX_PLAIN_BYTES = SEAL_MAX_DATAGRAM_BYTES - SEAL_OVERHEAD_BYTES,
	SEAL_REPLAY_WINDOW = 1024,
};
#define SEAL_MAX_COUNTER ((UINT64_C(1) << 48) - 1)

enum seal_kind {
	SEAL_HELLO = 1,   /* a certificate and an ephemeral key, under the group secret */
	SEAL_WELCOME = 2, /* the same, in reply */
	SEAL_DATA = 3,    /* under the session keys */
	SEAL_RESET = 4,   /* "unknown session, send a HELLO", under the group secret */
	SEAL_HINT = 5,    /* a bare, unauthenticated header: why a HELLO was refused */
};

struct seal_header {
	enum seal_kind kind;
	uint8_t key_id; /* a secret's ID in the keyring; in a hint, enum envelope_hint */
	uint8_t group_tag[KEYRING_TAG_BYTES];
	struct member_id sender;
	uint8_t session[SEAL_SESSION_BYTES];
	uint64_t counter; /* 48 bits */
};

enum seal_hint {
	SEAL_HINT_GROUP = 1,
	SEAL_HINT_SECRET = 2,
	SEAL_HINT_CERTIFICATE = 3,
	SEAL_HINT_VERSION = 4,
	SEAL_HINT_LAST = SEAL_HINT_VERSION,
};

enum seal_outcome {
	SEAL_OK = 0,
	SEAL_MALFORMED = 1, /* too short, or an unknown kind */
	SEAL_OTHER_VERSION = 2,
	SEAL_OTHER_GROUP = 3, /* from another cluster */
	SEAL_NO_SECRET = 4,   /* the key ID is not in the keyring */
	SEAL_BROKEN = 5,      /* decryption failed: another secret, or tampering */
	SEAL_REPLAYED = 6,    /* already seen, or older than the replay window */
};
/* Returns ENVELOPE_OK, MALFORMED or OTHER_VERSION. */
int seal_read_header(struct span packet, struct seal_header *ret_header);
void seal_write_header(const struct seal_header *header, uint8_t at[SEAL_HEADER_BYTES]);

/* Encrypts under the group secret, for packets outside a session. Writes ENVELOPE_OVERHEAD_BYTES +
 * plain.len bytes to `at`, which must not overlap `plain`. Never reuse a (key ID, sender, session,
 * kind, counter). Errors: -EIO, -ENOMEM. */
int seal_for_group(const struct keyring *keyring, const struct seal_header *header,
		   struct span plain, uint8_t *at);
/* Writes packet.len - ENVELOPE_OVERHEAD_BYTES bytes. Returns OK, OTHER_GROUP, NO_SECRET or BROKEN.
 */
int seal_open_for_group(const struct keyring *keyring, const struct seal_header *header,
			struct span packet, uint8_t *ret_plain);

struct replay_window {
	uint64_t next; /* the highest counter seen, plus 1 */
	uint64_t bits[SEAL_REPLAY_WINDOW / 64];
};
/* True if the counter was already seen, or is older than the window. */
bool replay_window_has(const struct replay_window *window, uint64_t counter);
void replay_window_mark(struct replay_window *window, uint64_t counter);

/* A session between two members, with one key per direction. */
struct session {
	struct member_id self, other;
	uint8_t id[SEAL_SESSION_BYTES];
	uint8_t group_tag[KEYRING_TAG_BYTES];
	uint8_t key_id;
	struct aead *send, *receive; /* owned */
	uint64_t next_counter;
	struct replay_window window;
};

struct session_secret {
	uint8_t bytes[CRYPTO_KEY_BYTES]; /* wiped by cluster_session_init() */
	struct member_id initiator, responder;
};
/* The caller sets id, group_tag and key_id first. Errors: -EIO, -ENOMEM. */
int session_init(struct session *session, struct session_secret *secret,
		 const struct member_id *self);
void session_fini(struct session *session); /* accepts a zeroed session */
/* Writes ENVELOPE_OVERHEAD_BYTES + plain.len bytes to `at`, which must not overlap `plain`. Errors:
 * -EIO; -EOVERFLOW (after 2^48 packets; start a new session). */
int session_seal(struct session *session, struct span plain, uint8_t *at);
/* Decrypts and advances the replay window. Returns ENVELOPE_OK, BROKEN or REPLAYED. */
int session_open(struct session *session, const struct seal_header *header, struct span packet,
		 uint8_t *ret_plain);
