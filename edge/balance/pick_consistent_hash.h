/* SPDX-License-Identifier: Apache-2.0
 *
 * pick_consistent_hash: maps a key's hash to one of n members. The mapping is the same in every
 * worker and edge, and few keys move when a member is added or removed.
 *
 * A ketama-style ring has up to 256 points per member, by weight; removing a member moves only its
 * keys. A Maglev table is more even and faster, but moves a few more keys. Both are immutable.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct chash;

enum chash_kind { CHASH_RING, CHASH_MAGLEV };

struct chash_member {
	uint64_t id;
	uint32_t weight; /* > 0 */
};

/* `members` must be non-empty and sorted by id, so that all edges build the same table. Errors:
 * -ENOMEM. */
int chash_new(enum chash_kind kind, const struct chash_member *members, size_t n_members,
	      struct chash **ret_table);
void chash_free(struct chash *table); /* accepts NULL */
/* Returns an index into `members`. */
uint32_t chash_find(const struct chash *table, uint64_t hash);
