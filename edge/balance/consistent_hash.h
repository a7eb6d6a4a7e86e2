/* SPDX-License-Identifier: Apache-2.0
 *
 * consistent_hash: from the hash of a key to one of n members, so that the same key finds the same
 * member in every worker and on every edge, and few keys move when a member comes or goes.
 *
 * Two kinds. A ring (as ketama's): up to 256 points a member by its weight; when one leaves, its
 * keys alone move. Maglev's table: the most even shares and the cheapest look, and a few more keys
 * that move. Immutable once made.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct key_table;

enum key_table_kind { KEY_TABLE_RING, KEY_TABLE_MAGLEV };

struct key_table_member {
	uint64_t id;
	uint32_t weight; /* > 0 */
};

/* At least one member, ordered by id: the order matters, and all are to make the same table.
 * Errors: -ENOMEM. */
int key_table_new(enum key_table_kind kind, const struct key_table_member *members,
		  size_t n_members, struct key_table **ret_table);
void key_table_free(struct key_table *table); /* NULL is fine */
/* The place of a member. */
uint32_t key_table_find(const struct key_table *table, uint64_t hash);
