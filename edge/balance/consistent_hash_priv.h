/* SPDX-License-Identifier: Apache-2.0
 *
 * consistent_hash_priv: the two kinds, each in a file of its own.
 */
#pragma once

#include "edge/balance/consistent_hash.h"

struct key_ring {
	uint64_t *points; /* in order: the high half is where, the low half is whose */
	size_t n_points;
	uint32_t *starts; /* for the high bits of a hash: the first point that may follow it */
	unsigned shift;   /* of a 32-bit hash, to get these bits */
};
int key_ring_init(struct key_ring *ring, const struct key_table_member *members, size_t n_members);
void key_ring_fini(struct key_ring *ring);
uint32_t key_ring_find(const struct key_ring *ring, uint64_t hash);

struct key_maglev {
	uint32_t *slots;
	size_t n_slots;
};
int key_maglev_init(struct key_maglev *maglev, const struct key_table_member *members,
		    size_t n_members);
void key_maglev_fini(struct key_maglev *maglev);
uint32_t key_maglev_find(const struct key_maglev *maglev, uint64_t hash);

/* The n-th number that a member draws. */
uint64_t key_draw(const struct key_table_member *member, uint64_t n);
uint32_t key_max_weight(const struct key_table_member *members, size_t n_members);
