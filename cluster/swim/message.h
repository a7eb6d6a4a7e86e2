/* SPDX-License-Identifier: Apache-2.0
 *
 * message: the gossip messages as plain structs. cluster/codec encodes and decodes them, so the
 * state machine (cluster/swim/swim.h) never sees bytes.
 *
 * A message is one packet: a main part (`kind` and its fields), and piggybacked claims (liveness)
 * and facts (state). Any kind may carry both. They are signed by their author and forwarded byte
 * for byte, so a forwarder cannot alter them. Claims are applied first, then facts, then the main
 * part.
 */
#pragma once

#include "cluster/model/view.h"

enum {
	SWIM_SIGNATURE_BYTES = 64,
	SWIM_MAX_CERTIFICATE_BYTES = 320,
	SWIM_MAX_FACT_BYTES = 32768,
	SWIM_MAX_FACTS = 64, /* per member */
	SWIM_MAX_MEMBERS = 16384,
	SWIM_BUCKETS = 256, /* the first byte of a member's id selects its bucket */

	/* The encoded size before encryption: 1,232 bytes less 44 for the envelope. */
	SWIM_MAX_DATAGRAM_BYTES = 1188,
	SWIM_MAX_STREAM_BYTES = 256 * 1024,
	SWIM_MAX_PIGGYBACK = 4096, /* claims, and as many facts; the decoder rejects more */

	/* Upper bounds on encoded sizes, by which packets are filled. A unit test of cluster/codec
	 * checks them. */
	SWIM_HEAD_BYTES = 96,        /* the main part of all kinds except SYNC_OPEN */
	SWIM_OPEN_BYTES = 2560,      /* of SYNC_OPEN */
	SWIM_ALIVE_BYTES = 160,      /* plus its certificate */
	SWIM_ACCUSATION_BYTES = 128, /* SUSPECT, DEAD */
	SWIM_LEFT_BYTES = 112,
	SWIM_FACT_BYTES = 128, /* plus its payload */
};

enum swim_claim_kind {
	SWIM_ALIVE = 0,   /* signed by its subject */
	SWIM_SUSPECT = 1, /* signed by an accuser */
	SWIM_DEAD = 2,    /* signed by an accuser */
	SWIM_LEFT = 3,    /* signed by its subject */
};

/* A statement about one member's liveness. The higher (incarnation, kind) wins. */
struct swim_claim {
	enum swim_claim_kind kind;
	struct member_id subject;
	uint64_t incarnation; /* of the subject; at least 1 */

	/* The accuser for SUSPECT and DEAD, and the subject for ALIVE and LEFT. */
	struct member_id signer;
	/* SUSPECT: the subject's address refused the signer's TCP connection. */
	bool refused;

	/* ALIVE. The address is IPv4 or IPv6. */
	struct addr addr;
	uint8_t protocol_min, protocol_max; /* versions that the subject supports */
	struct span certificate;            /* opaque here; 1 to SWIM_MAX_CERTIFICATE_BYTES */

	uint8_t signature[SWIM_SIGNATURE_BYTES]; /* over claim_signed_bytes() */

	/* DEAD, LEFT: how long the sender has known. It is an unsigned hint for tombstones. */
	uint32_t age_s;
};

/* A record that a member publishes about itself. For one owner and key, the higher (generation,
 * version) wins. */
struct swim_fact {
	struct member_id owner;
	uint32_t key;
	uint64_t generation; /* the incarnation at which the owner started or re-signed */
	uint64_t version;    /* at least 1; counts up within a generation */
	struct span bytes;   /* opaque here; 0 to SWIM_MAX_FACT_BYTES */
	uint8_t signature[SWIM_SIGNATURE_BYTES]; /* over fact_signed_bytes() */
};

enum swim_kind {
	SWIM_PING = 1,      /* answered with ACK over the same transport */
	SWIM_PING_REQ = 2,  /* requests an indirect ping of `target`; answered with ACK or NACK */
	SWIM_ACK = 3,       /* with the seq of the PING or PING_REQ */
	SWIM_NACK = 4,      /* to a PING_REQ: the helper has no answer from the target yet */
	SWIM_GOSSIP = 5,    /* only piggybacked claims and facts */
	SWIM_SYNC_OPEN = 6, /* the sender's hash of each bucket; by TCP */
	SWIM_SYNC_DATA = 7, /* the sender's state in `buckets`; by TCP */
	/* Handled by cluster/groups. These carry no piggybacked data and reach no group. */
	SWIM_REDIRECT = 8, /* to a SYNC_OPEN: join `group` at `addr` instead */
	SWIM_LOAD = 9,     /* an edge's load, sent to its region's reporter */
	SWIM_TOTAL = 10,   /* a region's load; `addr`, if set, is a member of the WAN group */
};

enum { SWIM_WAN = 0 }; /* any other group is a region's, identified by a hash */

struct swim_message {
	enum swim_kind kind;
	uint32_t group;
	uint32_t seq;            /* PING, PING_REQ, ACK, NACK */
	struct member_id target; /* PING: the only member that may answer; PING_REQ */
	/* SYNC_OPEN: SWIM_BUCKETS hashes, borrowed. 0: the bucket is empty. */
	const uint64_t *hashes;
	/* SYNC_DATA: bit b % 8 of byte b / 8 is set if bucket b differs and is included. All zero
	 * in a reply to SYNC_OPEN: nothing differs. */
	uint8_t buckets[SWIM_BUCKETS / 8];
	bool reply_wanted; /* SYNC_DATA: the recipient returns its state in these buckets */
	bool is_newcomer;  /* SYNC_OPEN: the sender accepts a redirect to its regional group */
	struct addr addr;  /* REDIRECT, TOTAL */
	struct span load;  /* LOAD, TOTAL: opaque here */

	const struct swim_claim *claims; /* piggybacked; borrowed */
	size_t n_claims;
	const struct swim_fact *facts;
	size_t n_facts;
};

/* Splits a large message into pieces, so that verifying many signatures does not delay probes. The
 * claims about one member stay together. Start with a zeroed `rest`. True: more pieces follow. */
struct swim_piece_cursor {
	size_t next_claim, next_fact;
};
bool swim_message_piece(const struct swim_message *message, struct swim_piece_cursor *rest,
			struct swim_message *ret_piece);

/* Upper bounds on the encoded size. */
size_t swim_claim_bytes(const struct swim_claim *claim);
size_t swim_fact_bytes(const struct swim_fact *fact);

/* Checks the limits above. The decoder calls this before the state machine sees a message. */
bool swim_message_ok(const struct swim_message *message);

enum {
	SWIM_SIGNED_CLAIM_MAX = 512,
	SWIM_SIGNED_FACT_MAX = 64 + SWIM_MAX_FACT_BYTES,
};
/* These write the bytes that are signed and return their length. The format is independent of the
 * machine and the encoding, and never changes. A prefix separates claims, facts and other uses of
 * the key, and `group` makes a signature invalid in other groups. The input must be within its
 * limits. */
size_t claim_signed_bytes(const struct swim_claim *claim, uint32_t group,
			  uint8_t at[SWIM_SIGNED_CLAIM_MAX]);
size_t fact_signed_bytes(const struct swim_fact *fact, uint32_t group,
			 uint8_t at[SWIM_SIGNED_FACT_MAX]);
