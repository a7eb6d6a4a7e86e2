/* SPDX-License-Identifier: Apache-2.0
 *
 * udp_session_priv: the tables from inside, for udp_session.c (ours: links and greetings) and
 * udp_session_accept.c (what strangers ask of us).
 */
#pragma once

#include "cluster/transport/udp_session.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"

#define LINKS_KIND OBJ_KIND('l', 'n', 'k', 's')

enum {
	ADDR_KEY_BYTES = 18,
	RESET_PLAIN_BYTES = SEAL_SESSION_BYTES + 6, /* the session and a packet's counter */
	RESET_BYTES = SEAL_OVERHEAD_BYTES + RESET_PLAIN_BYTES,
};

struct queued {
	STAILQ_ENTRY(queued) entry;
	mono_t at;
	size_t len;
	uint8_t bytes[];
};

struct greeting {
	UT_hash_handle hh; /* by key */
	uint8_t key[ADDR_KEY_BYTES];
	struct addr addr;
	struct member_id expected;
	bool expects;
	bool told; /* `refused` was called, which happens only once */
	struct handshake handshake;
	size_t nth_secret; /* the secret that the HELLO uses */
	unsigned n_tries;
	mono_t next_at;
	STAILQ_HEAD(, queued) queue;
	unsigned n_queued;
};

struct pending {
	TAILQ_ENTRY(pending) entry; /* oldest first */
	struct session session;
	struct proven_member other;
	uint8_t welcome[HANDSHAKE_BYTES];
	mono_t until;
};

struct link {
	UT_hash_handle hh; /* by id */
	struct member_id id;
	struct addr addr;           /* of the last send or handshake */
	struct session now, before; /* `previous` is zeroed if there is none */
	int64_t not_after_s;
	mono_t used_at;
	struct addr heard_from; /* the last packet's source and session */
	uint8_t heard_in[SEAL_SESSION_BYTES];
	unsigned n_moves; /* times that both changed together */
};

struct links {
	uint32_t kind;
	const struct handshake_self *self;
	const struct links_out *out;
	void *arg;
	struct link *links;
	struct greeting *greetings;
	TAILQ_HEAD(, pending) pending;
	size_t n_pending;
	uint8_t reset_session[SEAL_SESSION_BYTES]; /* random per process; selects the RESET key */
	uint64_t reset_counter;
	struct greeted greeted;
	int64_t answers_ns, resets_ns, hints_ns; /* state of limit_rate_take() */
};

static inline void links_reject(struct links *links, const struct addr *from, enum reject why)
{
	links->out->rejected(links->arg, from, why);
}

/* Answers an untrusted HELLO with a WELCOME, a hint or nothing. */
void links_answer_hello(struct links *links, mono_t now, int64_t wall_s, const struct addr *from,
			const struct seal_header *header, struct span packet);
/* Reports an unknown session to a peer, which may have it from before this member's restart. */
void links_answer_reset(struct links *links, mono_t now, const struct addr *to,
			const struct seal_header *refused, size_t refused_len);
struct pending *links_pending_find(struct links *links, const struct seal_header *header);
void links_pending_drop(struct links *links, struct pending *pending);
