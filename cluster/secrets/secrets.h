/* SPDX-License-Identifier: Apache-2.0
 *
 * secrets: rotates the keys that all members of one role share, for the TLS session
 * tickets of edges and the DNS cookies of GTMs. One member generates them. They spread only within
 * the role, over sessions that only the two members can decrypt.
 *
 * Only the newest ring of keys counts. A key is distributed one rotation before its use, and kept
 * for one rotation after it. A pure state machine, like cluster/swim. One thread at a time.
 */
#pragma once

#include "cluster/model/view.h"
#include "core/base/clock.h"

enum { SECRETS_KEYS = 3, SECRETS_KEY_BYTES = 32 };

enum secrets_key { SECRETS_CURRENT, SECRETS_NEXT, SECRETS_PREVIOUS };

/* The greater ring by (version, generator, keys) wins, because a restarted member may generate a
 * different ring with the same version. */
struct secrets_ring {
	uint64_t version; /* 0: none; at most INT64_MAX */
	struct member_id generator;
	uint8_t keys[SECRETS_KEYS][SECRETS_KEY_BYTES]; /* by enum secrets_key */
};

struct secrets_conf {
	struct member_id self;
	int64_t rotation_ms;
	int (*random)(void *at, size_t len); /* cryptographically secure. Errors: <0 */
};

struct secrets;

/* Errors: -ENOMEM. */
int secrets_new(const struct secrets_conf *conf, uint64_t seed, struct secrets **ret_secrets);
void secrets_free(struct secrets *secrets); /* wiped; NULL is fine */

struct secrets_member {
	struct member_id id;
	struct addr addr;
	bool is_local_member; /* gossips only in this region (cluster/groups) */
};

enum secrets_event_kind {
	SECRETS_TICK,
	SECRETS_RECEIVED, /* a ring, from a member of the same role */
	SECRETS_MEMBERS,  /* the other live members of the role; replaces the previous list */
	SECRETS_EVICTED,  /* a member that may have the keys was evicted: replace them all soon */
};

struct secrets_event {
	enum secrets_event_kind kind;
	struct secrets_member from;           /* RECEIVED */
	const struct secrets_ring *ring;      /* RECEIVED */
	const struct secrets_member *members; /* MEMBERS */
	size_t n_members;
	enum gossip_role role; /* MEMBERS: this member's */
};

enum { SECRETS_MAX_SENDS = 4096 };

struct secrets_actions {
	mono_t next_at;
	const struct secrets_member
		*sends; /* the recipients of the ring; borrowed until the next step */
	size_t n_sends;
	bool changed; /* the ring has changed */
};

void secrets_step(struct secrets *secrets, mono_t now, const struct secrets_event *event,
		  struct secrets_actions *ret_actions);
/* Borrowed. */
const struct secrets_ring *secrets_ring(const struct secrets *secrets);
