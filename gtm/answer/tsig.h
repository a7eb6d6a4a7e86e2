/* SPDX-License-Identifier: Apache-2.0
 *
 * tsig: packets signed with a secret that two servers share (RFC 8945): who asks for a zone, and
 * who is told that it has changed. Any thread; a session is one thread's at a time.
 */
#pragma once

#include "core/base/buf.h"
#include "core/base/crypto.h"

enum {
	TSIG_MAX_NAME = 255,
	TSIG_BADSIG = 16, /* RFC 8945 3 */
	TSIG_BADKEY = 17,
	TSIG_BADTIME = 18,
	TSIG_BADTRUNC = 22,
};

struct tsig_algorithm {
	const char *word; /* "hmac-sha256" */
	struct span name; /* in wire form */
	const char *digest;
};
extern const struct tsig_algorithm tsig_algorithms[]; /* ends with .word NULL */

struct tsig_key {
	struct span name; /* wire form, lower case */
	const struct tsig_algorithm *algorithm;
	struct span secret;
};
struct tsig_keys {
	const struct tsig_key *keys;
	size_t n;
};
const struct tsig_key *tsig_key_find(const struct tsig_keys *keys, struct span name);

/* Two sides that have begun to talk. */
struct tsig_session {
	const struct tsig_key *key; /* borrowed; NULL: the other side's is not ours */
	uint16_t error;             /* what its packet had, which the answer says; 0: nothing */
	bool has_begun;             /* the answer's first message is out */
	uint64_t their_time_s;
	size_t mac_len; /* of the last message */
	uint8_t mac[CRYPTO_MAX_MAC_BYTES];
	uint8_t name[TSIG_MAX_NAME]; /* of the key as it came, for when it is none */
	size_t name_len;
	struct span algorithm; /* borrowed from the packet, or the key's own */
};

/* What a signed query says. `signature_at`: where its TSIG record begins; its frame was read
 * (query.c). False: the record is no TSIG, or its MAC has a length that none can have (FORMERR).
 * Else ret_session->error says whether the packet is good. */
bool tsig_open(const struct tsig_keys *keys, struct span packet, size_t signature_at, int64_t now_s,
	       struct tsig_session *ret_session);
/* Bytes that a signature takes at most. */
size_t tsig_room(const struct tsig_session *session);
/* Signs a whole message of len bytes, in place, and counts the record; its new length. 0: OpenSSL
 * refuses. The next one of the same answer is signed with what this one's was (RFC 8945 5.3.1). */
size_t tsig_sign(struct tsig_session *session, uint8_t *message, size_t len, int64_t now_s);

/* Signs a query of ours; the session then knows it, for the answer. */
size_t tsig_ask(struct tsig_session *session, const struct tsig_key *key, uint8_t *message,
		size_t len, int64_t now_s);
/* One message of the answer, in their order; the first and the last are signed. `unsigned_before`
 * keeps those that are not until the next one that is. */
bool tsig_check_answer(struct tsig_session *session, struct span message,
		       struct buf *unsigned_before, int64_t now_s);
