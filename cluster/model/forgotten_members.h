/* SPDX-License-Identifier: Apache-2.0
 *
 * forgotten_members: lists of the dead and departed members that views leave out, and their
 * encoding as RECORD_FORGOTTEN. An entry never applies to a live member, or to a later incarnation.
 * See docs/internals/gossip.md. One thread at a time.
 */
#pragma once

#include "cluster/model/view.h"
#include "core/base/buf.h"
#include "core/base/clock.h"

enum { FORGOTTEN_RECORD_MAX_ENTRIES = 1600, FORGOTTEN_MAX_ENTRIES = 65536 };

enum forget_cause {
	FORGET_BY_OPERATOR = 1,
	FORGET_DEPARTED = 2, /* it has left, or a member of the same name has replaced it */
	FORGET_EXPIRED = 4,  /* its region has outlived it by its certificate's forget_after_s */
};

struct forgotten_entry {
	struct member_id id;
	uint64_t incarnation; /* the last one to which the entry applies */
	uint32_t at_s;        /* FORGET_BY_OPERATOR: the wall time of the command or adoption */
	enum forget_cause cause;
};

/* An array of entries. If an addition does not fit, it and all later ones are dropped. */
struct forgotten {
	struct buf bytes;
};

void forgotten_init(struct forgotten *list);
void forgotten_fini(struct forgotten *list);
/* Borrowed until the next addition. */
struct forgotten_entry *forgotten_entries(const struct forgotten *list, size_t *ret_n);
void forgotten_add(struct forgotten *list, const struct forgotten_entry *entry);
/* Sorts by id, and keeps only the highest incarnation for each id and cause. */
void forgotten_sort(struct forgotten *list);
/* Returns the causes, as bits, for a member that is not live. The list must be sorted. */
unsigned forgotten_causes(const struct forgotten *list, const struct member_id *id,
			  uint64_t incarnation);
/* The lowest incarnation to which no operator's entry applies. The list must be sorted. */
uint64_t forgotten_next_incarnation(const struct forgotten *list, const struct member_id *id);

/* Appends the record of the last FORGOTTEN_RECORD_MAX_ENTRIES entries. No entries give no bytes. */
void forgotten_pack(const struct forgotten *list, struct buf *out);
/* Adds a record's entries, as FORGET_BY_OPERATOR. False: it is invalid, and nothing was added. */
bool forgotten_unpack(struct span record, struct forgotten *list);

/* Steering must see a member leave, or it takes its absence for a partition. */
enum { EXPIRY_LEFT_MS = 5000 };

struct expiry_member {
	struct member_id id;
	const char *name, *region;
	unsigned roles;
	uint32_t forget_after_s; /* 0: never */
	enum member_state state;
	mono_t since; /* in this state */
	uint64_t incarnation;
	bool is_self;
};

/* Adds to `list` the members that are forgotten automatically, because their certificate has a
 * forget_after_s. The result depends only on the member table, so a restart does not change it.
 * Reorders `members`. */
void member_expiry_collect(struct expiry_member *members, size_t n, mono_t now,
			   struct forgotten *list);
