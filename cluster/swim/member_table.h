/* SPDX-License-Identifier: Apache-2.0
 *
 * member_table: the state kept for each member, and the table of members. Only member_set_state()
 * changes a state, following docs/internals/fsm/member.dot. One thread at a time.
 */
#pragma once

#include "cluster/swim/fact_table.h"
#include "cluster/swim/message.h"
#include "core/base/clock.h"
#include "core/base/hash_table.h"

enum { MEMBER_MAX_ACCUSERS = 4 };

struct member {
	/* Public, for views. */
	struct member_id id;
	enum member_state state;
	uint64_t incarnation;    /* to which `state` belongs */
	struct swim_claim alive; /* the latest; its certificate points to `certificate` */
	/* SUSPECT: the accusations, oldest first. DEAD, LEFT: the claim, after any witness. */
	struct swim_claim against[MEMBER_MAX_ACCUSERS];
	size_t n_against;
	bool was_refused; /* DEAD: an accuser's TCP connection was refused */
	struct facts facts;
	mono_t since; /* in this state */
	/* When it was revived and, if as a new process, its facts' generation until then. */
	mono_t revived_at;
	uint64_t past_generation;
	bool is_self;
	uint32_t srtt_us; /* of pings, at most 10 s; 0: not measured */

	/* Private to cluster/swim. */
	uint8_t certificate[SWIM_MAX_CERTIFICATE_BYTES];
	void *key;     /* from swim_env.key_open(); owned */
	uint64_t hash; /* its contribution to its bucket's hash */
	uint32_t rttvar_us;
	uint32_t sync_stamp;
	uint64_t met_in_step;
	mono_t suspect_until;   /* SUSPECT: the suspicion timeout */
	mono_t last_contact_at; /* the last message from it */
	/* No probe, direct or indirect, has been answered since this member accused it at this
	 * time. MONO_NEVER: one has. */
	mono_t unanswered_since;
	mono_t missed_at;        /* the last failure of a ping relayed to it */
	mono_t distrusted_until; /* until then, its confirmations are ignored */
	mono_t away_until;       /* until then, its accusations may date from a partition */
	mono_t alive_at;         /* when `alive` arrived */
	mono_t answer_at;        /* earliest time to correct the next stale claim about it */
	struct broadcast item;
	size_t at_all, at_live; /* indexes in the table's arrays; SIZE_MAX: absent */
	LIST_ENTRY(member) by_state, by_bucket;
	UT_hash_handle hh;
};
LIST_HEAD(member_list, member);

bool member_transition_ok(enum member_state from, enum member_state to);

struct members {
	struct member **all;  /* owned; dense */
	struct member **live; /* alive or suspect, except this member; in probe order */
	size_t n_all, n_live, cap;
	struct member_list suspects, gone; /* gone: dead or left, the most recent first */
	struct member_list buckets[SWIM_BUCKETS];
	struct member *table;
};

void members_init(struct members *members);
/* All keys must have been closed. */
void members_fini(struct members *members);
struct member *members_find(const struct members *members, const struct member_id *id);

/* The new member is MEMBER_LEFT until member_set_state(). NULL: table full or out of memory. */
struct member *members_add(struct members *members, const struct member_id *id);
/* frees it; its key is closed */
void members_remove(struct members *members, struct member *member);

/* Changes the state and updates the lists. `since` may be in the past, if other members knew
 * earlier. Setting the current state changes nothing. */
void member_set_state(struct members *members, struct member *member, enum member_state to,
		      mono_t since);
/* Swaps two live members in the probe order. */
void members_swap_live(struct members *members, size_t a, size_t b);
