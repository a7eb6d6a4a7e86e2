/* SPDX-License-Identifier: Apache-2.0
 *
 * shared_secrets: keys that all members of one role have, so that what one has sealed another can
 * open: session tickets of edges, cookies of GTMs. One member makes them; the others have them from
 * him or from each other, over sessions that only the two can read, and nobody else ever sees them.
 *
 * Only the newest *ring* counts. It overlaps the one before: a key is known everywhere for a whole
 * rotation before it is used, and for another one behind that. A pure core, as cluster/swim:
 * events and the time go in, actions come out. One thread at a time.
 */
#pragma once

#include "cluster/model/view.h"
#include "core/base/clock.h"

enum { SECRETS_KEYS = 3, SECRETS_KEY_BYTES = 32 };

enum secrets_key { SECRETS_NOW, SECRETS_NEXT, SECRETS_BEFORE };

/* Of two the later in the order (version, maker, keys) counts: one who was restarted may make
 * another with his own number. */
struct secrets_ring {
	uint64_t version; /* 0: none; at most INT64_MAX */
	struct member_id maker;
	uint8_t keys[SECRETS_KEYS][SECRETS_KEY_BYTES]; /* by enum secrets_key */
};

struct secrets_conf {
	struct member_id self;
	int64_t rotation_ms;
	int (*random)(void *at, size_t len); /* good ones. Errors: <0 */
};

struct secrets;

/* Errors: -ENOMEM. */
int secrets_new(const struct secrets_conf *conf, uint64_t seed, struct secrets **ret_secrets);
void secrets_free(struct secrets *secrets); /* wiped; NULL is fine */

struct secrets_member {
	struct member_id id;
	struct addr addr;
	bool is_ward; /* known in our region alone (cluster/groups) */
};

enum secrets_event_kind {
	SECRETS_TICK,
	SECRETS_RECEIVED, /* a ring, from a member in our role */
	SECRETS_MEMBERS,  /* who lives in our role, without us: replaces what was there */
	SECRETS_BETRAYED, /* one who has them was thrown out: soon all keys are others */
};

struct secrets_event {
	enum secrets_event_kind kind;
	struct secrets_member from;           /* RECEIVED */
	const struct secrets_ring *ring;      /* RECEIVED */
	const struct secrets_member *members; /* MEMBERS */
	size_t n_members;
	enum member_post post; /* MEMBERS: ours */
};

enum { SECRETS_MAX_SENDS = 4096 };

struct secrets_actions {
	mono_t next_at;
	const struct secrets_member
		*sends; /* they are to get our ring; borrowed until the next step */
	size_t n_sends;
	bool changed; /* our ring is another */
};

void secrets_step(struct secrets *secrets, mono_t now, const struct secrets_event *event,
		  struct secrets_actions *ret_actions);
/* Borrowed. */
const struct secrets_ring *secrets_ring(const struct secrets *secrets);
